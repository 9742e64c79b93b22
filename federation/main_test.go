package federation

import (
	"testing"

	"github.com/federator/federator/internal/test/leaks"
	"github.com/federator/federator/internal/test/nameserver"
	"github.com/federator/federator/internal/test/parallel"
)

func TestMain(m *testing.M) {
	parallel.Limit(12) // the tests mostly wait, and use little CPU
	nameserver.Disconnect()
	leaks.Main(m)
}
