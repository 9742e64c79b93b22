package addresses

import (
	"testing"

	"github.com/federator/federator/test/support/leaks"
	"github.com/federator/federator/test/support/nameserver"
)

func TestMain(m *testing.M) {
	nameserver.Disconnect()
	leaks.Main(m)
}
