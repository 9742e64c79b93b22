package federation

import (
	"testing"

	"github.com/federator/federator/peering/port"
)

func TestRaftDialVerifiesReplicaName(t *testing.T) {
	t.Parallel()
	west := initialise(t, "us-west", "a", "")
	there := west.admit(t, "us-west", "b", "").info.Replica.PeerAddress
	for name, ok := range map[string]bool{"b": true, "c": false} {
		conn, err := west.peers.Reach(deadline(t, patience), port.Raft, "us-west", name, there)
		if (err == nil) != ok {
			t.Errorf("%s at the address of b: expected a connection: %v, found %v", name, ok, err)
		}
		if err == nil {
			_ = conn.Close()
		}
	}
}
