//go:build e2e

package e2e

import (
	"runtime"
	"testing"

	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/parallel"
	"github.com/federator/federator/test/support/suite"
)

func TestMain(m *testing.M) {
	parallel.Limit(2*runtime.GOMAXPROCS(0) + 1)
	world.Main(m)
}

// newFleet returns a fleet of the binary under test, whose test runs beside the
// others.
func newFleet(t *testing.T) *fleet.Fleet {
	t.Helper()
	if testing.Short() {
		t.Skip("starts many processes; run without -short")
	}
	t.Parallel()
	return quickFleet(t)
}

// quickFleet is newFleet for the tests that run with -short, too. It does not call t.Parallel.
func quickFleet(t *testing.T) *fleet.Fleet {
	t.Helper()
	return fleet.New(t, fleet.Program(t))
}

// slowFleet is newFleet for the tests that wait for a minute or more, which
// require FULL=1.
func slowFleet(t *testing.T) *fleet.Fleet {
	t.Helper()
	suite.Full.Require(t)
	return newFleet(t)
}
