package gossip

import (
	"testing"
	"time"

	"github.com/federator/federator/federation/gossip/verdict"
)

// East last answers at 1 s. A refusal after that makes it unreachable after one second instead of two.
func TestRefusedConnectionsSpeedUpDetection(t *testing.T) {
	const ms = time.Millisecond
	for refused, wantSilent := range map[time.Duration]bool{900 * ms: false, 1100 * ms: true} {
		o := newObserver(NodeName{Region: "west", Name: "w"}, verdict.Standard(), randomNonce)
		o.setPeers(0, []target{{NodeName: NodeName{Region: "east", Name: "a"}}})
		o.regions["east"].replied = 1000 * ms
		o.regions["east"].refused = refused
		noStream := func(string) (time.Duration, bool) { return verdict.Never, true }
		if early, _ := o.detectFailures(1900*ms, 1900*ms, noStream); early.Silent["east"] {
			t.Errorf("refused at %v: the region is silent within a second", refused)
		}
		if reach, _ := o.detectFailures(2000*ms, 100*ms, noStream); reach.Silent["east"] != wantSilent {
			t.Errorf("refused at %v: expected silent %t after a second", refused, wantSilent)
		}
	}
}
