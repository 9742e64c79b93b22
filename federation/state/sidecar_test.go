package state

import "testing"

// An endpoint's Sidecar field, the name of a service account, is refused until the region's only replica supports
// SidecarProtocol.
func TestSidecarsAreRefusedWithOlderReplica(t *testing.T) {
	putWithSidecar := func(account string) *PutSets {
		cmd := putSet("west-1", "kube", "checkout", "e1")
		cmd.Upserts[0].Endpoints[0].Slot = 1 // requires an older protocol, but the newest one must win
		cmd.Upserts = append(cmd.Upserts, putSet("west-1", "kube", "cart", "e1", "e2").Upserts...)
		cmd.Upserts[1].Endpoints[1].Sidecar = account
		return cmd
	}
	f := newProtocol1Fixture(t)
	onlyReplica := replica("a", "west-1")
	onlyReplica.MaxProtocol = SidecarProtocol - 1
	f.mustApply(&UpdateReplica{onlyReplica})
	f.mustRefuse(putWithSidecar("cart"), ErrProtocol)
	f.mustApply(putWithSidecar(""))
	onlyReplica.MaxProtocol = SidecarProtocol
	f.mustApply(&UpdateReplica{onlyReplica})
	f.mustApply(putWithSidecar("cart"))
	if found := f.state.Set(putWithSidecar("").Upserts[1].SetKey).Endpoints[1].Sidecar; found != "cart" {
		t.Errorf("expected the account cart, found %q", found)
	}
	for _, account := range []string{"*", "bank/vault", "Cart"} {
		f.mustRefuse(putWithSidecar(account), ErrInvalid)
	}
}
