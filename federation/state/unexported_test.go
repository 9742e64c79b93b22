package state

import "testing"

func TestUnexportedSetIsRefusedWithOlderReplica(t *testing.T) {
	cmd := putSet("west-1", "kube", "checkout", "e1")
	cmd.Upserts[0].Identities = []string{"shop/checkout"} // requires an older protocol, but the newest one must win
	cmd.Upserts = append(cmd.Upserts, putSet("west-1", "kube", "canary", "e1").Upserts...)
	cmd.Upserts[1].Unexported = true
	r := newFoundedFixture(t)
	only := replica("a", "west-1")
	only.MaxProtocol = TrafficProtocol - 1
	r.accept(&UpdateReplica{only})
	r.refuse(cmd, ErrProtocol)
	only.MaxProtocol = TrafficProtocol
	r.accept(&UpdateReplica{only})
	r.accept(cmd)
	if !r.s.Set(cmd.Upserts[1].SetKey).Unexported {
		t.Error("the mark was lost")
	}
}
