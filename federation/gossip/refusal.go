package gossip

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// Missing replies may be packet loss, so failure detection waits two seconds. A refused TCP connection proves sooner that no process
// listens. When a region has not been heard from for dialAfter, each of its replicas is therefore dialed once.
const (
	dialAfter   = 500 * time.Millisecond
	dialTimeout = time.Second
)

type suspect struct {
	region    string
	addresses []string
}

// suspects returns the regions to dial now, and marks them as dialed until they are heard from again.
func (o *observer) suspects(now time.Duration) (list []suspect) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, r := range o.regions {
		lastHeard := o.lastHeard(r)
		// Do not dial a region that has never answered, because it may be about to start. Its lastHeard is still r.known.
		neverAnswered := lastHeard == r.known
		alreadyDialed := r.dialed > lastHeard
		if r.state.Silent || neverAnswered || now-lastHeard < dialAfter || alreadyDialed {
			continue
		}
		r.dialed = now
		s := suspect{region: r.name}
		for _, p := range r.peers {
			s.addresses = append(s.addresses, p.TCP)
		}
		list = append(list, s)
	}
	return list
}

// noteRefusal records that every replica of a region has refused a connection. begun is when the dials started.
func (o *observer) noteRefusal(region string, begun time.Duration) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if r := o.regions[region]; r != nil {
		r.refused = max(r.refused, begun)
	}
}

func (g *Gossip) dialSuspects(ctx context.Context, now time.Duration, dials *sync.WaitGroup) {
	if g.cfg.Refuses == nil || g.cfg.Shut() { // Shut is true during an isolation drill
		return
	}
	for _, s := range g.observer.suspects(now) {
		dials.Go(func() {
			if g.allRefuse(ctx, s.addresses) {
				g.observer.noteRefusal(s.region, now)
			}
		})
	}
}

func (g *Gossip) allRefuse(ctx context.Context, addresses []string) bool {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	var refusals atomic.Int32
	var dials sync.WaitGroup
	for _, address := range addresses {
		dials.Go(func() {
			if g.cfg.Refuses(ctx, address) {
				refusals.Add(1)
			}
		})
	}
	dials.Wait()
	return int(refusals.Load()) == len(addresses)
}
