package registry

import (
	"testing"

	"github.com/federator/federator/test/support/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }
