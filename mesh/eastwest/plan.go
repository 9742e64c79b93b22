package eastwest

import (
	"cmp"
	"time"

	"github.com/federator/federator/catalog"
)

// The steps of a drain. Clients move at most 11 seconds after a gateway is withdrawn, which leaves
// them half of the 20 seconds that it drains.
const (
	// balancerDelay is how long load balancers and other regions take to drop or to add a gateway.
	balancerDelay = 4 * time.Second
	// mergeWindow is how much longer a drain waits, so that one change also covers a later drain.
	mergeWindow = 2 * time.Second
	// clientsDelay is how long the gateways of other networks get to apply a generation before their clients.
	clientsDelay = 2 * time.Second
	// clientsHold is how long a value of Clients lasts at least. A client that missed a value would
	// see the same port again, and keep its connections.
	clientsHold = 5 * time.Second
)

// How long a gateway must be unreachable before its object is deleted.
const (
	deleteDrainedAfter     = 10 * time.Second
	deleteUnreachableAfter = 10 * time.Minute
)

// observed is a gateway of the leader's own region.
type observed struct {
	catalog.Gateway
	version catalog.ObjectVersion
	health  health
}

// plan holds the writes that the leader should make now.
type plan struct {
	// toggle lists the gateways whose Withdrawn is wrong, and remove those that are gone.
	toggle, remove []observed
	// generation is nil if it stays.
	generation *catalog.TunnelGeneration
}

// planner is the leader's state machine. It keeps only the times at which it first saw something,
// so a write that fails is planned again. A new leader starts with the zero value, and at worst
// changes the generation once more than needed.
type planner struct {
	drainingSince   map[string]time.Time // by name; draining and withdrawn
	unansweredSince map[gatewayVersion]time.Time
	takeoverSince   time.Time // since when some gateway has been ready and advertised; zero if none is

	generation             catalog.TunnelGeneration
	gatewaysAt, clientsAt  time.Time // when each part of the generation last changed
	plannedAt, coveredUpTo time.Time // when Gateways was last planned to rise, and the same for a rise that happened
}

// gatewayVersion includes the version, because a replica that has a gateway's stream rewrites its object
// from time to time. The gateway then survives although the leader cannot reach it.
type gatewayVersion struct {
	name    string
	version catalog.ObjectVersion
}

func (p *planner) next(now time.Time, gateways []observed, generation catalog.TunnelGeneration) (out plan) {
	p.observeGateways(now, gateways)
	p.observeGeneration(now, generation)
	for _, g := range gateways {
		limit := deleteUnreachableAfter
		if g.health.drained {
			limit = deleteDrainedAfter
		}
		if since, isUnanswered := p.unansweredSince[gatewayVersion{g.Name, g.version}]; isUnanswered && now.Sub(since) >= limit {
			out.remove = append(out.remove, g)
		} else if g.health.state != "" && g.Withdrawn == (g.health.state == catalog.GatewayReady) {
			out.toggle = append(out.toggle, g)
		}
	}
	switch {
	case generation.Gateways != generation.Clients:
		if now.Sub(p.gatewaysAt) >= clientsDelay && now.Sub(p.clientsAt) >= clientsHold {
			out.generation = &catalog.TunnelGeneration{Gateways: generation.Gateways, Clients: generation.Gateways}
		}
	case p.drainDue(now) && now.Sub(p.clientsAt) >= clientsHold-clientsDelay:
		out.generation = &catalog.TunnelGeneration{Gateways: generation.Gateways + 1, Clients: generation.Clients}
		p.plannedAt = now
	}
	return out
}

func (p *planner) observeGateways(now time.Time, gateways []observed) {
	drainingSince := map[string]time.Time{}
	unansweredSince := map[gatewayVersion]time.Time{}
	takeover := false
	for _, g := range gateways {
		switch key := (gatewayVersion{g.Name, g.version}); g.health.state {
		case catalog.GatewayReady:
			takeover = takeover || !g.Withdrawn && len(g.Advertise) > 0
		case catalog.GatewayDraining:
			if g.Withdrawn {
				drainingSince[g.Name] = cmp.Or(p.drainingSince[g.Name], now)
			}
		case catalog.GatewayUnreachable:
			unansweredSince[key] = cmp.Or(p.unansweredSince[key], now)
		}
	}
	p.drainingSince = drainingSince
	p.unansweredSince = unansweredSince
	p.takeoverSince = cmp.Or(p.takeoverSince, now)
	if !takeover {
		p.takeoverSince = time.Time{}
	}
}

func (p *planner) observeGeneration(now time.Time, g catalog.TunnelGeneration) {
	if g.Gateways != p.generation.Gateways || p.gatewaysAt.IsZero() {
		p.gatewaysAt = now
		p.coveredUpTo = p.plannedAt
	}
	if g.Clients != p.generation.Clients || p.clientsAt.IsZero() {
		p.clientsAt = now
	}
	p.generation = g
}

// drainDue reports whether callers should now be moved off a draining gateway.
func (p *planner) drainDue(now time.Time) bool {
	if p.takeoverSince.IsZero() || now.Sub(p.takeoverSince) < balancerDelay {
		return false
	}
	due := false
	overdue := false
	later := false
	for _, since := range p.drainingSince {
		switch dropped := since.Add(balancerDelay); {
		case dropped.After(now):
			later = true
		case dropped.After(p.coveredUpTo):
			due, overdue = true, overdue || now.Sub(dropped) >= mergeWindow
		}
	}
	return overdue || due && !later
}
