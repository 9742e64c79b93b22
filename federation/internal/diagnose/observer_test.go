package diagnose

import (
	"testing"

	"github.com/federator/federator/federation/gossip"
)

func TestMemberState(t *testing.T) {
	for _, c := range []struct {
		state     gossip.MemberState
		gossiping bool
		answers   bool
		remote    string
		sibling   string
	}{
		{state: gossip.MemberAlive, gossiping: true, answers: true, remote: "alive", sibling: "alive"},
		{state: gossip.MemberAlive, gossiping: true, remote: "alive", sibling: "suspect"},
		{state: gossip.MemberSilent, gossiping: true, remote: "suspect", sibling: "dead"},
		{state: gossip.MemberSilent, remote: "dead", sibling: "dead"},
		{state: gossip.MemberUnknown, remote: "unknown", sibling: "unknown"},
		{state: "", remote: "unknown", sibling: "unknown"},
	} {
		m := gossip.Member{State: c.state, Gossiping: c.gossiping}
		if got := stateOf(m); got != c.remote {
			t.Errorf("%+v: expected %s, found %s", c, c.remote, got)
		}
		if got := regionReplicaState(m, c.answers); got != c.sibling {
			t.Errorf("%+v: expected %s, found %s", c, c.sibling, got)
		}
	}
}
