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
	r := newFoundedFixture(t)
	only := replica("a", "west-1")
	only.MaxProtocol = SidecarProtocol - 1
	r.accept(&UpdateReplica{only})
	r.refuse(marked("cart"), ErrProtocol)
	r.accept(marked(""))
	only.MaxProtocol = SidecarProtocol
	r.accept(&UpdateReplica{only})
	r.accept(marked("cart"))
	if found := r.s.Set(marked("").Upserts[1].SetKey).Endpoints[1].Sidecar; found != "cart" {
		t.Errorf("expected the account cart, found %q", found)
	}
	for _, account := range []string{"*", "bank/vault", "Cart"} {
		r.refuse(marked(account), ErrInvalid)
	}
}
