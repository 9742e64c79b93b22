package replica

import (
	"testing"

	"github.com/federator/federator/peering/port"
)

// Replica b listens at the address, so a dial that expects replica c there must fail.
func TestRaftDialVerifiesReplicaName(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west := startFirstReplica(t, "us-west", "a", noServices)
		addressOfB := west.admit(t, "us-west", "b", noServices).info.Replica.PeerAddress
		for name, wantConnection := range map[string]bool{"b": true, "c": false} {
			conn, err := west.peers.Reach(timeoutContext(t, waitTimeout), port.Raft, "us-west", name, addressOfB)
			if (err == nil) != wantConnection {
				t.Errorf("%s at the address of b: expected a connection: %v, found %v", name, wantConnection, err)
			}
			if err == nil {
				_ = conn.Close()
			}
		}
	})
}
