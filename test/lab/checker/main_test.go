//go:build e2e

package checker_test

import (
	"os"
	"testing"

	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/leaks"
	"github.com/federator/federator/test/support/parallel"
)

func TestMain(m *testing.M) {
	parallel.Limit(100) // what bounds the controls is turn
	os.Exit(leaks.Code(world.Main(m)))
}
