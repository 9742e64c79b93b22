package catalog

import (
	"testing"

	"github.com/federator/federator/catalog/raftprotocol"
)

// A replica that ignored the deadline would leave connections open that the operator believes to be closed.
func TestProtocolForADeadlineOfConnections(t *testing.T) {
	for _, kind := range []ObjectKind{KindEvacuation, KindScopedEvacuation, "maintenance"} {
		for spec, want := range map[string]int{
			`{"closeConnections":true}`:                       raftprotocol.KeptConnections,
			`{"closeConnections":true,"closeAllAfter":"30s"}`: raftprotocol.Draining,
		} {
			if got := kind.ProtocolFor([]byte(spec)); got != want {
				t.Errorf("%s %s: expected protocol %d, found %d", kind, spec, want, got)
			}
		}
	}
}
