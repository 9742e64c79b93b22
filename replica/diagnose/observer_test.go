package diagnose

import (
	"testing"

	"github.com/federator/federator/federation/gossip"
)

// The same gossip state can mean a worse liveness within the own region, where heartbeats are more frequent.
func TestMemberState(t *testing.T) {
	for _, c := range []struct {
		state             gossip.MemberState
		gossiping         bool // memberlist still lists the replica
		answers           bool // it answers the faster heartbeats within a region
		wantInOtherRegion string
		wantInOwnRegion   string
	}{
		{state: gossip.MemberAlive, gossiping: true, answers: true, wantInOtherRegion: "alive", wantInOwnRegion: "alive"},
		{state: gossip.MemberAlive, gossiping: true, wantInOtherRegion: "alive", wantInOwnRegion: "suspect"},
		{state: gossip.MemberSilent, gossiping: true, wantInOtherRegion: "suspect", wantInOwnRegion: "dead"},
		{state: gossip.MemberSilent, wantInOtherRegion: "dead", wantInOwnRegion: "dead"},
		{state: gossip.MemberUnknown, wantInOtherRegion: "unknown", wantInOwnRegion: "unknown"},
		{state: "", wantInOtherRegion: "unknown", wantInOwnRegion: "unknown"},
	} {
		m := gossip.Member{State: c.state, Gossiping: c.gossiping}
		if got := remoteLiveness(m); got != c.wantInOtherRegion {
			t.Errorf("%+v: expected %s, found %s", c, c.wantInOtherRegion, got)
		}
		if got := siblingLiveness(m, c.answers); got != c.wantInOwnRegion {
			t.Errorf("%+v: expected %s, found %s", c, c.wantInOwnRegion, got)
		}
	}
}
