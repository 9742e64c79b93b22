package addresses

import (
	"testing"

	"github.com/federator/federator/internal/test/leaks"
	"github.com/federator/federator/internal/test/nameserver"
)

func TestMain(m *testing.M) {
	nameserver.Disconnect()
	leaks.Main(m)
}
