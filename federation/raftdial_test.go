package federation

import (
	"testing"

	"github.com/federator/federator/peering/port"
)

// Replica b listens at the address, so a dial that expects replica c there must fail.
func TestRaftDialVerifiesReplicaName(t *testing.T) {
	t.Parallel()
	west := startFirstReplica(t, "us-west", "a", "")
	there := west.admit(t, "us-west", "b", "").info.Replica.PeerAddress
	for name, ok := range map[string]bool{"b": true, "c": false} {
		conn, err := west.peers.Reach(timeoutContext(t, patience), port.Raft, "us-west", name, there)
		if (err == nil) != ok {
			t.Errorf("%s at the address of b: expected a connection: %v, found %v", name, ok, err)
		}
		if err == nil {
			_ = conn.Close()
		}
	}
}
