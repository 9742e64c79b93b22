package reachability

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/federator/federator/source/probe"
)

const (
	// connectTimeout limits the wait for a connection. The response gets the health check's own timeout, which is meant for nearby
	// probes. Three round trips are added to both, for the connection, TLS and the response.
	// A round trip counts as unknownTravelTime if it was never measured. The addition is
	// at most maxTravelTime.
	connectTimeout    = time.Second
	trips             = 3
	unknownTravelTime = 250 * time.Millisecond
	maxTravelTime     = time.Second
)

// prober probes the endpoints of one region, on the route and with the time that its distance requires.
type prober struct {
	*Observer
	region string
	// remote is set if the region lies in another network, and own if it is this replica's.
	remote, own bool
	// localError is set when a probe fails for a reason on this machine.
	localError atomic.Bool
}

// probeAll probes the targets until ctx ends, and calls report concurrently with each result. A local error is not a result.
//
// Targets with the same address and check share one probe. Hundreds of connections a second to one port would use up the source ports.
func (q *prober) probeAll(ctx context.Context, via *route, targets []probe.Target, report func(probe.Target, error)) {
	var wg sync.WaitGroup
	defer wg.Wait()
	slots := make(chan struct{}, sweepWidth)
	extra := q.extraTimeout()
	withoutKey := func(t probe.Target) probe.Target {
		t.Key = probe.Key{}
		return t
	}
	sharing := map[probe.Target][]probe.Target{}
	for _, t := range targets {
		sharing[withoutKey(t)] = append(sharing[withoutKey(t)], t)
	}
	for _, t := range targets {
		same := sharing[withoutKey(t)]
		if t.Key != same[0].Key {
			continue
		}
		select {
		case <-ctx.Done():
			return
		case slots <- struct{}{}:
		}
		wg.Go(func() {
			defer func() { <-slots }()
			switch err := via.once(ctx, withExtraTime(t, extra)); {
			case ctx.Err() != nil:
			case probe.IsInconclusive(err):
				q.localError.Store(true)
				q.warn.Do(func() {
					q.log.Error("the endpoints of an unreachable region cannot be checked because of a problem on this machine; they keep their last state", "peer", q.region, "error", err)
				})
			default:
				for _, each := range same {
					report(each, err)
				}
			}
		})
	}
}

func withExtraTime(t probe.Target, extra time.Duration) probe.Target {
	t.ConnectTimeout = min(t.Check.Timeout, connectTimeout) + extra
	t.Check.Timeout += extra
	return t
}

// extraTimeout returns the additional time that a probe of the region may take. A replica that started while
// the region was unreachable has no measurement, and uses the latency that its region published.
func (q *prober) extraTimeout() time.Duration {
	if q.own {
		return 0
	}
	known := q.catalog.Conditions()
	published, _ := known.DistancesFrom(known.Region)
	return min(trips*cmp.Or(q.gossip.RTTs()[q.region], published[q.region], unknownTravelTime), maxTravelTime)
}
