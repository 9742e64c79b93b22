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
		{gossip.MemberAlive, true, true, "alive", "alive"},
		{gossip.MemberAlive, true, false, "alive", "suspect"},
		{gossip.MemberSilent, true, false, "suspect", "dead"},
		{gossip.MemberSilent, false, false, "dead", "dead"},
		{gossip.MemberUnknown, false, false, "unknown", "unknown"},
		{"", false, false, "unknown", "unknown"},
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
