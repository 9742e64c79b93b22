package state

import "testing"

func TestSidecarsAreRefusedWithOlderReplica(t *testing.T) {
	putWithSidecar := func(account string) *PutSets {
		cmd := putSet("west-1", "kube", "checkout", "e1")
		cmd.Upserts[0].Endpoints[0].Slot = 1 // requires an older protocol, but the newest one must win
		cmd.Upserts = append(cmd.Upserts, putSet("west-1", "kube", "cart", "e1", "e2").Upserts...)
		cmd.Upserts[1].Endpoints[1].Sidecar = account
		return cmd
	}
	f := newFoundedFixture(t)
	onlyReplica := replica("a", "west-1")
	onlyReplica.MaxProtocol = SidecarProtocol - 1
	f.accept(&UpdateReplica{onlyReplica})
	f.refuse(putWithSidecar("cart"), ErrProtocol)
	f.accept(putWithSidecar(""))
	onlyReplica.MaxProtocol = SidecarProtocol
	f.accept(&UpdateReplica{onlyReplica})
	f.accept(putWithSidecar("cart"))
	if found := f.s.Set(putWithSidecar("").Upserts[1].SetKey).Endpoints[1].Sidecar; found != "cart" {
		t.Errorf("expected the account cart, found %q", found)
	}
	for _, account := range []string{"*", "bank/vault", "Cart"} {
		f.refuse(putWithSidecar(account), ErrInvalid)
	}
}
