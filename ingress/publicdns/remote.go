package publicdns

import (
	"context"
	"maps"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/publiczone"
	"github.com/federator/federator/internal/wait"
)

const (
	// watchEvery is how often the states of the regions are read.
	watchEvery = 200 * time.Millisecond
	// listEvery is how often the services of the unreachable ones are searched for host names.
	listEvery = time.Second
	// remoteTimeout allows for a connection and a handshake with another continent, or for one lost packet nearby.
	remoteTimeout = 1500 * time.Millisecond
	// handOverTime is how long the probes go on when a region is reachable again. Its replicas may just have
	// started, and first publish what they knew before.
	handOverTime = 5 * time.Second
)

// Remote probes the gateways of the regions whose replicas are unreachable. Nothing else can tell whether they work:
// a region's backends may outlive its gateways, and its gateways may serve from the backends of other regions.
type Remote struct {
	Zone    string
	Catalog *catalog.Catalog
}

// Run probes until ctx ends.
func (r Remote) Run(ctx context.Context) error {
	gateways := &prober{probe: probeListener, timeout: remoteTimeout}
	lastUnreachable := map[string]time.Time{}
	var reported map[catalog.SetKey]map[string]catalog.Health
	var sets []*catalog.EndpointSet
	var listedAt time.Time
	for wait.Poll(ctx, watchEvery) {
		conditions := r.Catalog.Conditions()
		for region, reach := range conditions.Reach {
			if reach != catalog.Reachable {
				lastUnreachable[region] = time.Now()
			}
		}
		maps.DeleteFunc(lastUnreachable, func(_ string, last time.Time) bool { return time.Since(last) > handOverTime })
		if len(lastUnreachable)+len(reported) == 0 {
			continue
		}
		if time.Since(listedAt) >= listEvery {
			sets = r.setsOf(lastUnreachable)
			listedAt = time.Now()
		}
		next := r.probe(ctx, gateways, sets, conditions.CutOff != "")
		if ctx.Err() != nil {
			break
		}
		for key := range reported {
			if next[key] == nil {
				r.Catalog.SetProbed(key, nil)
			}
		}
		for key, health := range next {
			r.Catalog.SetProbed(key, health)
		}
		reported = next
	}
	return nil
}

func (r Remote) setsOf(regions map[string]time.Time) (sets []*catalog.EndpointSet) {
	for region := range regions {
		for _, cluster := range r.Catalog.Exporting(region) {
			for _, b := range r.Catalog.Backends(region, cluster) {
				if b.Set.Service.Namespace == publiczone.Namespace && b.Set.Source == publiczone.Source {
					sets = append(sets, b.Set)
				}
			}
		}
	}
	return sets
}

// probe runs one round, and returns the health by endpoint. A region that a drill has cut off sends nothing, and
// finds every gateway unreachable.
func (r Remote) probe(
	ctx context.Context, gateways *prober, sets []*catalog.EndpointSet, cutOff bool,
) map[catalog.SetKey]map[string]catalog.Health {
	each := func(visit func(set *catalog.EndpointSet, id, host string, t target)) {
		for _, set := range sets {
			host := publiczone.HostOf(set.Service, r.Zone)
			for i := range set.Endpoints {
				if t, ok := publicTarget(&set.Endpoints[i], host); ok {
					visit(set, set.Endpoints[i].ID, host, t)
				}
			}
		}
	}
	targets := map[target]bool{}
	if !cutOff {
		each(func(_ *catalog.EndpointSet, _, _ string, t target) { targets[t] = true })
	}
	gateways.setTargets(targets)
	gateways.update(ctx, time.Now())
	all := map[catalog.SetKey]map[string]catalog.Health{}
	for _, set := range sets {
		all[set.SetKey] = map[string]catalog.Health{}
	}
	each(func(set *catalog.EndpointSet, id, host string, t target) {
		found := gateways.states[t].result
		if cutOff {
			found.verdict = unreachable
		}
		if health, ok := publicHealth(t, found, host); ok {
			all[set.SetKey][id] = health
		}
	})
	return all
}
