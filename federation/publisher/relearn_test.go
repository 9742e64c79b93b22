package publisher

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source/probe"
)

// A new owner's first write of health to Raft (a fold) makes all replicas drop the gossip of earlier owners. Here e0 is down,
// but Raft has it as healthy. The fold for e1 must wait until the probes have found that out, but at most for maxFirstFoldDelay.
func TestFirstFoldWaitsForTheProbes(t *testing.T) {
	for _, c := range []struct {
		name          string
		checkInterval time.Duration
		wantE0InFold  bool
	}{
		{name: "the fold has the failure", checkInterval: 2 * time.Second, wantE0InFold: true},
		{name: "a slow check does not prevent the fold", checkInterval: time.Hour},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ledger := &fakeLedger{}
				previous, _ := publisherOf(t, clusterSize{services: 1, endpoints: 2}, ledger)
				config := previous.Config
				config.Feeds = nil
				p := New(config, func(context.Context, probe.Target) error { return errors.New("connection refused") }, nil)
				p.updateOwner()
				e0 := probe.Target{Key: probe.Key{Set: p.key(firstService), Endpoint: "e0"}}
				e0.Check.Interval = c.checkInterval
				e0.Check.UnhealthyThreshold = 3
				p.prober.Update(nil, []probe.Target{e0}, func(probe.Key) catalog.Health { return catalog.Healthy })
				go func() { _ = p.prober.Run(t.Context()) }()
				p.emit(healthChange("e1", catalog.Unhealthy))

				for began := time.Now(); len(ledger.folded) == 0; time.Sleep(time.Second) {
					if time.Since(began) > maxFirstFoldDelay {
						t.Fatalf("no fold within %s", maxFirstFoldDelay)
					}
					p.fold(t.Context())
				}
				if _, got := ledger.folded["e0"]; got != c.wantE0InFold {
					t.Errorf("the first fold has the failure of e0: %t, want %t", got, c.wantE0InFold)
				}
			})
		})
	}
}
