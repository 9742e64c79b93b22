package reachability

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source/probe"
)

// The addresses of a region in another network may belong to unrelated local machines, so they are
// never dialed. Its endpoints are probed through a local gateway.

// Tunnel leads to the endpoints of one region in another network.
type Tunnel interface {
	Dial(context.Context, catalog.LaneTarget) (net.Conn, error)
	// Check returns an error unless the region's gateways answer through the tunnel now.
	Check(context.Context) error
}

// Tunnels returns a tunnel to a region, or nil if there is no path. blocked then says whether a
// working local gateway has found the region's gateways unreachable, or the region has none.
type Tunnels func(region string) (tunnel Tunnel, blocked bool)

// route is how one round of probes reaches a region's endpoints.
type route struct {
	once func(context.Context, probe.Target) error // runs one probe
	// stillWorks reports whether the route still works, so that failed probes are the fault of the endpoints.
	stillWorks func(context.Context) bool
}

func always(context.Context) bool { return true }

// chooseRoute returns the route for the next round. The second result matters only if there is no route. It is
// then the verdict: [catalog.Out], or [catalog.Silent] if nothing can be concluded.
func (q *prober) chooseRoute() (*route, catalog.Reach) {
	cond := q.catalog.Conditions()
	q.remote = q.remote || cond.Topology.Remote(q.region) // stays set even if the region is removed and the topology forgets it
	q.own = q.region == cond.Region
	switch {
	case q.own:
		return &route{q.InOwnRegion, always}, catalog.Silent
	case !q.remote:
		return &route{q.once, always}, catalog.Silent
	case cond.CutOff != "": // a drill isolates this region, so every probe must fail
		return &route{func(context.Context, probe.Target) error { return errCutOff }, always}, catalog.Silent
	case q.Tunnels == nil:
		return nil, catalog.Silent
	}
	switch tunnel, blocked := q.Tunnels(q.region); {
	case tunnel != nil:
		return &route{
			once:       func(ctx context.Context, t probe.Target) error { return q.probeThrough(ctx, tunnel, t) },
			stillWorks: func(ctx context.Context) bool { return tunnel.Check(ctx) == nil },
		}, catalog.Silent
	case blocked:
		return nil, catalog.Out
	}
	return nil, catalog.Silent
}

// Probe probes one endpoint of another region, on the route and with the time that its distance requires.
func (o *Observer) Probe(ctx context.Context, region string, t probe.Target) error {
	q := &prober{Observer: o, region: region}
	via, _ := q.chooseRoute()
	if via == nil {
		return fmt.Errorf("no route leads to region %s", region)
	}
	return via.once(ctx, withExtraTime(t, q.extraTimeout()))
}

var errCutOff = errors.New("a drill cuts this region off")

// probeThrough runs a target's health check through a tunnel. Gateways address an endpoint by its slot, a number within its set.
func (q *prober) probeThrough(ctx context.Context, tunnel Tunnel, t probe.Target) error {
	to, checkable := laneTarget(q.catalog.Set(q.region, t.Set), t)
	if to.Slot == 0 || to.Port == 0 {
		return fmt.Errorf("no tunnel leads to endpoint %s of %s", t.Endpoint, t.Set.Service)
	}
	if !checkable {
		t.Check = catalog.Check{Kind: catalog.CheckTCP, Timeout: t.Check.Timeout}
	}
	checker := probe.Checker{Dial: func(ctx context.Context, _, _ string) (net.Conn, error) { return tunnel.Dial(ctx, to) }}
	return checker.Once(ctx, t)
}

// laneTarget returns where the tunnel for a probe leads. checkable is false if the check names a port
// that tunnels do not carry, and the result is the first TCP port instead. set may be nil.
func laneTarget(set *catalog.EndpointSet, t probe.Target) (to catalog.LaneTarget, checkable bool) {
	if set == nil {
		return to, false
	}
	to.SetKey = set.SetKey
	if i := slices.IndexFunc(set.Endpoints, func(e catalog.Endpoint) bool { return e.ID == t.Endpoint }); i >= 0 {
		to.Slot = set.Endpoints[i].Slot
	}
	for _, p := range set.Ports {
		switch {
		case p.Protocol != catalog.TCP:
		case t.Check.Port == "" || t.Check.Port == p.Name:
			to.Port = p.Number
			return to, true
		case to.Port == 0:
			to.Port = p.Number
		}
	}
	return to, false
}

// backends returns the sets of a cluster that probes can reach. Tunnels do not lead to sets without
// slots, which are the headless ones and those with only UDP ports.
func (q *prober) backends(cluster string) []catalog.Backend {
	all := q.catalog.Backends(q.region, cluster)
	if !q.remote {
		return all
	}
	return slices.DeleteFunc(all, func(b catalog.Backend) bool { return len(b.Set.Endpoints) == 0 || b.Set.Endpoints[0].Slot == 0 })
}

// mayBeAlive reports whether an unreachable region in another network has no verdict, which lasts for as
// long as this network has no working gateway. A dead gateway must not make this region isolated.
func mayBeAlive(cond *catalog.Conditions, verdicts map[string]catalog.Reach) bool {
	if cond.Topology == nil || cond.CutOff != "" {
		return false
	}
	for region, reach := range verdicts {
		if reach == catalog.Silent && cond.Topology.Remote(region) {
			return true
		}
	}
	return false
}
