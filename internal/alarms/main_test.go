package alarms

import (
	"testing"

	"github.com/federator/federator/internal/test/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }
