package state

import (
	"testing"

	"github.com/federator/federator/catalog/raftprotocol"
)

// A region refuses a command with a field that one of its replicas is too old to read. An endpoint's Sidecar field, the name of a
// service account, came with raftprotocol.Sidecars. It is refused until the region's only replica is upgraded to that version. A value
// that is not the name of a service account is refused even then.
func TestSidecarsAreRefusedWithOlderReplica(t *testing.T) {
	// The command writes two sets: checkout, and then cart, whose second endpoint has the sidecar.
	putWithSidecar := func(account string) *PutSets {
		cmd := putSet("west-1", "kube", "checkout", "e1")
		// A slot requires raftprotocol.Networks, which is older than raftprotocol.Sidecars, and which the replica supports. It is here to catch
		// a check that stops at the first set with a requirement, and so misses the sidecar in the second set.
		cmd.Upserts[0].Endpoints[0].Slot = 1
		cmd.Upserts = append(cmd.Upserts, putSet("west-1", "kube", "cart", "e1", "e2").Upserts...)
		cmd.Upserts[1].Endpoints[1].Sidecar = account
		return cmd
	}
	f := newProtocol1Fixture(t)
	onlyReplica := replica("a", "west-1")
	onlyReplica.MaxProtocol = raftprotocol.Sidecars - 1
	f.mustApply(&UpdateReplica{onlyReplica})
	f.mustRefuse(putWithSidecar("cart"), ErrProtocol)
	f.mustApply(putWithSidecar(""))
	onlyReplica.MaxProtocol = raftprotocol.Sidecars
	f.mustApply(&UpdateReplica{onlyReplica})
	f.mustApply(putWithSidecar("cart"))
	if found := f.state.Set(putWithSidecar("").Upserts[1].SetKey).Endpoints[1].Sidecar; found != "cart" {
		t.Errorf("expected the account cart, found %q", found)
	}
	for _, account := range []string{"*", "bank/vault", "Cart"} {
		f.mustRefuse(putWithSidecar(account), ErrInvalid)
	}
}
