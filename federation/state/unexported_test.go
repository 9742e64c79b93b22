package state

import "testing"

func TestUnexportedSetIsRefusedWithOlderReplica(t *testing.T) {
	cmd := putSet("west-1", "kube", "checkout", "e1")
	cmd.Upserts[0].Identities = []string{"shop/checkout"} // requires an older protocol, but the newest one must win
	cmd.Upserts = append(cmd.Upserts, putSet("west-1", "kube", "canary", "e1").Upserts...)
	cmd.Upserts[1].Unexported = true
	f := newFoundedFixture(t)
	only := replica("a", "west-1")
	only.MaxProtocol = TrafficProtocol - 1
	f.accept(&UpdateReplica{only})
	f.refuse(cmd, ErrProtocol)
	only.MaxProtocol = TrafficProtocol
	f.accept(&UpdateReplica{only})
	f.accept(cmd)
	if !f.s.Set(cmd.Upserts[1].SetKey).Unexported {
		t.Error("the mark was lost")
	}
}
