//go:build e2e

package upgrade

import (
	"testing"

	harness "github.com/federator/federator/test/internal/world"
)

func TestMain(m *testing.M) { harness.Main(m) }
