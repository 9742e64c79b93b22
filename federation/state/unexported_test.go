package state

import (
	"testing"

	"github.com/federator/federator/catalog/raftprotocol"
)

// The Unexported field came with raftprotocol.Traffic. A command that sets it in any set is refused until the only replica is
// upgraded.
func TestUnexportedSetIsRefusedWithOlderReplica(t *testing.T) {
	cmd := putSet("west-1", "kube", "checkout", "e1")
	// Identities require raftprotocol.Identities, which is older than raftprotocol.Traffic, and which the replica supports. They are here to
	// catch a check that stops at the first set with a requirement, and so misses Unexported in the second set.
	cmd.Upserts[0].Identities = []string{"shop/checkout"}
	cmd.Upserts = append(cmd.Upserts, putSet("west-1", "kube", "canary", "e1").Upserts...)
	cmd.Upserts[1].Unexported = true
	f := newProtocol1Fixture(t)
	onlyReplica := replica("a", "west-1")
	onlyReplica.MaxProtocol = raftprotocol.Traffic - 1
	f.mustApply(&UpdateReplica{onlyReplica})
	f.mustRefuse(cmd, ErrProtocol)
	onlyReplica.MaxProtocol = raftprotocol.Traffic
	f.mustApply(&UpdateReplica{onlyReplica})
	f.mustApply(cmd)
	if !f.state.Set(cmd.Upserts[1].SetKey).Unexported {
		t.Error("the stored set is not marked as Unexported")
	}
}
