package gossip

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/federator/federator/federation/gossip/verdict"
)

// The region east, with the replicas a and b, last answers at 1.0 s and is dialed at 1.6 s. If both refuse the connection, it is
// unreachable at 2.0 s: after one second instead of the usual two.
func TestRefusedConnectionsSpeedUpDetection(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		refusing   []string
		lastReply  time.Duration
		wantSilent bool
	}{
		"all refuse":                    {refusing: []string{"a", "b"}, lastReply: 1000 * ms, wantSilent: true},
		"one listens":                   {refusing: []string{"a"}, lastReply: 1000 * ms},
		"the region has never answered": {refusing: []string{"a", "b"}, lastReply: verdict.Never},
	} {
		o := newObserver(NodeName{Region: "west", Name: "w"}, verdict.Standard(), randomNonce)
		o.setPeers(0, []target{
			{NodeName: NodeName{Region: "east", Name: "a"}, TCP: "a"},
			{NodeName: NodeName{Region: "east", Name: "b"}, TCP: "b"},
		})
		o.regions["east"].replied = c.lastReply
		g := &Gossip{observer: o, cfg: Config{
			Shut:    func() bool { return false },
			Refuses: func(_ context.Context, address string) bool { return slices.Contains(c.refusing, address) },
		}}
		var dials sync.WaitGroup
		g.dialSuspects(t.Context(), 1600*ms, &dials)
		dials.Wait()
		if again := o.suspects(1700 * ms); len(again) > 0 {
			t.Errorf("%s: the region would be dialed again, want one dial per outage", name)
		}
		noStream := func(string) (time.Duration, bool) { return verdict.Never, true }
		if early, _ := o.detectFailures(1900*ms, noStream); early.Silent["east"] {
			t.Errorf("%s: the region is silent within a second", name)
		}
		if reach, _ := o.detectFailures(2000*ms, noStream); reach.Silent["east"] != c.wantSilent {
			t.Errorf("%s: expected silent %t after a second", name, c.wantSilent)
		}
		o.regions["east"].replied = 2100 * ms
		if o.link(3500*ms, o.regions["east"]).Refuses {
			t.Errorf("%s: the refusal still applies after the region has answered again", name)
		}
	}
}
