//go:build e2e

package verdicts_test

import (
	"fmt"
	"os"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/federator/federator/test/internal/world"
)

func TestMain(m *testing.M) { os.Exit(clean(world.Main(m))) }

// probesEnd is how long memberlist's last probes may take: it waits for them to
// time out also after it was shut down, with its WAN defaults and on a bad network
// for up to 40 s.
const probesEnd = time.Minute

// clean fails what passed and left goroutines behind.
func clean(code int) int {
	for deadline := time.Now().Add(probesEnd); code == 0; {
		err := goleak.Find()
		if err == nil {
			break
		}
		if time.Now().After(deadline) {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
	}
	return code
}
