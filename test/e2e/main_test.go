//go:build e2e

package e2e

import (
	"fmt"
	"os"
	"runtime"
	"testing"

	"github.com/federator/federator/internal/test/fleet"
	"github.com/federator/federator/internal/test/parallel"
	"github.com/federator/federator/internal/test/suite"
)

func TestMain(m *testing.M) {
	os.Exit(run(m))
}

// run builds the binary once and tells the tests where it is.
func run(m *testing.M) int {
	dir, err := os.MkdirTemp("", "federator-e2e-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	binary, err := fleet.Binary("../..", dir)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	if err := os.Setenv(fleet.BinaryVariable, binary); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	parallel.Limit(2*runtime.GOMAXPROCS(0) + 1)
	return m.Run()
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

// quickFleet is newFleet for the tests that run with -short, too.
func quickFleet(t *testing.T) *fleet.Fleet {
	t.Helper()
	return fleet.New(t, os.Getenv(fleet.BinaryVariable))
}

// slowFleet is newFleet for the tests that wait for a minute or more, which the
// suite e2e-slow selects.
func slowFleet(t *testing.T) *fleet.Fleet {
	t.Helper()
	suite.Full.Require(t)
	return newFleet(t)
}
