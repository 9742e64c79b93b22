package replica

import (
	"os"
	"runtime/debug"
	"testing"

	"github.com/federator/federator/test/support/leaks"
	"github.com/federator/federator/test/support/nameserver"
	"github.com/federator/federator/test/support/parallel"
)

func TestMain(m *testing.M) {
	parallel.Limit(6) // tests in virtual time compute while those in real time wait
	if os.Getenv("GOGC") == "" {
		// The variable keeps each replica from adjusting the collector of this process. Fewer collections save CPU time.
		_ = os.Setenv("GOGC", "300")
		debug.SetGCPercent(300)
	}
	nameserver.Disconnect()
	leaks.Main(m)
}
