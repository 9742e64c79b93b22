//go:build e2e

package checker_test

import (
	"fmt"
	"os"
	"testing"

	"github.com/federator/federator/internal/test/fleet"
	"github.com/federator/federator/internal/test/leaks"
	"github.com/federator/federator/internal/test/parallel"
	"github.com/federator/federator/test/internal/reap"
)

func TestMain(m *testing.M) {
	if reap.Child() {
		return
	}
	os.Exit(run(m))
}

// run builds the true federator once, if the controls are to run.
func run(m *testing.M) int {
	dir, end, err := reap.Files()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer end.Close()
	binary, err := fleet.Binary(root, dir)
	if err == nil {
		err = os.Setenv(fleet.BinaryVariable, binary)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	parallel.Limit(100) // what bounds the controls is turn
	return leaks.Code(m.Run())
}
