package state

import "testing"

func TestSidecarsAreRefusedWithOlderReplica(t *testing.T) {
	marked := func(account string) *PutSets {
		cmd := putSet("west-1", "kube", "checkout", "e1")
		cmd.Upserts[0].Endpoints[0].Slot = 1 // requires an older protocol, but the newest one must win
		cmd.Upserts = append(cmd.Upserts, putSet("west-1", "kube", "cart", "e1", "e2").Upserts...)
		cmd.Upserts[1].Endpoints[1].Sidecar = account
		return cmd
	}
	f := newFoundedFixture(t)
	only := replica("a", "west-1")
	only.MaxProtocol = SidecarProtocol - 1
	f.accept(&UpdateReplica{only})
	f.refuse(marked("cart"), ErrProtocol)
	f.accept(marked(""))
	only.MaxProtocol = SidecarProtocol
	f.accept(&UpdateReplica{only})
	f.accept(marked("cart"))
	if found := f.s.Set(marked("").Upserts[1].SetKey).Endpoints[1].Sidecar; found != "cart" {
		t.Errorf("expected the account cart, found %q", found)
	}
	for _, account := range []string{"*", "bank/vault", "Cart"} {
		f.refuse(marked(account), ErrInvalid)
	}
}
