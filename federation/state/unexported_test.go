package state

import "testing"

func TestUnexportedSetIsRefusedWithOlderReplica(t *testing.T) {
	cmd := putSet("west-1", "kube", "checkout", "e1")
	cmd.Upserts[0].Identities = []string{"shop/checkout"} // requires an older protocol, but the newest one must win
	cmd.Upserts = append(cmd.Upserts, putSet("west-1", "kube", "canary", "e1").Upserts...)
	cmd.Upserts[1].Unexported = true
	f := newFoundedFixture(t)
	onlyReplica := replica("a", "west-1")
	onlyReplica.MaxProtocol = TrafficProtocol - 1
	f.accept(&UpdateReplica{onlyReplica})
	f.refuse(cmd, ErrProtocol)
	onlyReplica.MaxProtocol = TrafficProtocol
	f.accept(&UpdateReplica{onlyReplica})
	f.accept(cmd)
	if !f.s.Set(cmd.Upserts[1].SetKey).Unexported {
		t.Error("the stored set is not marked as Unexported")
	}
}
