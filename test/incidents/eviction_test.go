//go:build e2e

package incidents

import (
	"fmt"
	"os"

	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/envoy"
	"github.com/federator/federator/test/support/must"
)

// Every minute an Envoy evicts its unused series, and can miss a request that is the first or the last of its series at that
// moment; see signals/DESIGN.md. The rows of incidents expect exact counts, so the Envoys that count for them get this
// addition to their bootstrap. The interval is longer than any test.
const noEviction = "{stats_eviction_interval: 7200s}"

// envoyWithoutEviction returns a program for "federator run --envoy".
func envoyWithoutEviction(w *world.World) string {
	w.Helper()
	program, script := w.Path("envoy"), w.Path("envoy.sh")
	// A sidecar's user may be unable to enter the directory of the installed program.
	w.Must(os.WriteFile(program, must.Get(os.ReadFile(envoy.Program(w))), 0o755))
	w.Must(os.WriteFile(script, fmt.Appendf(nil, "#!/bin/sh\nexec '%s' \"$@\" --config-yaml '%s'\n", program, noEviction), 0o755))
	return script
}
