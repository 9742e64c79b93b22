package gossip

import (
	"time"

	"github.com/federator/federator/federation/gossip/verdict"
)

// Beat sends one more heartbeat to a region, for a replica that watches it closely. [Config.OnReply] gets the reply.
func (g *Gossip) Beat(region string) {
	now, wallNanos := g.readClocks()
	if d, known := g.observer.beat(now, wallNanos, region); known {
		g.send(d)
	}
}

func (o *observer) beat(now time.Duration, wallNanos int64, region string) (d dispatch, known bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	r := o.regions[region]
	if r == nil {
		return d, false
	}
	o.beaten = now
	return o.dispatch(now, wallNanos, r.pick(now, o.lastHeard(r))), true
}

// Refused notes that an endpoint in use in the region has refused a connection. That brings the verdict on a silent region forward.
func (g *Gossip) Refused(region string) {
	now, _ := g.readClocks()
	g.observer.mu.Lock()
	defer g.observer.mu.Unlock()
	if r := g.observer.regions[region]; r != nil {
		r.refused = now
	}
}

// HasReplied reports whether a replica has answered a heartbeat since this one started.
func (g *Gossip) HasReplied(replica NodeName) bool {
	g.observer.mu.Lock()
	defer g.observer.mu.Unlock()
	p := g.observer.peerLocked(replica)
	return p != nil && p.lastHeard != verdict.Never
}

// Unheard returns for how long no replica of the local region has heard from each other region.
func (g *Gossip) Unheard() map[string]time.Duration {
	now, _ := g.readClocks()
	o := g.observer
	o.mu.Lock()
	defer o.mu.Unlock()
	ages := make(map[string]time.Duration, len(o.regions))
	for name, r := range o.regions {
		ages[name] = now - o.lastHeard(r)
	}
	return ages
}
