//go:build e2e

package checker_test

import (
	"os"
	"testing"

	"github.com/federator/federator/internal/test/leaks"
	"github.com/federator/federator/internal/test/parallel"
	"github.com/federator/federator/test/internal/world"
)

func TestMain(m *testing.M) {
	parallel.Limit(100) // what bounds the controls is turn
	os.Exit(leaks.Code(world.Main(m)))
}
