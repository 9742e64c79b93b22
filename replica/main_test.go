package replica

import (
	"testing"

	"github.com/federator/federator/test/support/leaks"
	"github.com/federator/federator/test/support/nameserver"
	"github.com/federator/federator/test/support/parallel"
)

func TestMain(m *testing.M) {
	parallel.Limit(12) // the tests mostly wait, and use little CPU
	nameserver.Disconnect()
	leaks.Main(m)
}
