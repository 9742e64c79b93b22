package lanes

import (
	"fmt"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/publiczone"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
)

var (
	codeLanesMissing = problem.Networks.Declare("lanes-missing", problem.Warning|problem.Info, "Remote endpoints have no lane",
		problem.See("networks.md#lanes"), problem.Follows(problem.NoLeader))
	codeLanesExhausted = problem.Networks.Declare("lanes-exhausted", problem.Warning, "Region has run out of lanes",
		problem.See("limits.md#separate-networks"))
	codeServiceNotTunnelled = problem.Networks.Declare("service-not-tunnelled", problem.Info,
		"Gateways cannot carry a headless or UDP service", problem.See("limits.md#separate-networks"))
)

// openingGrace is how long a lane may be opening. It normally takes a second.
const openingGrace = 10 * time.Second

// Examine implements [feature.Snapshot].
func (s *Snapshot) Examine(f *feature.Facts) []feature.Problem {
	return slices.Concat(s.checkLanes(f), checkUntunnelled(f))
}

// checkLanes reports remote endpoints to which no lane leads.
func (s *Snapshot) checkLanes(f *feature.Facts) []feature.Problem {
	t := f.Conditions.Topology
	pool := t.PoolOf(f.Region)
	if pool == nil {
		return nil
	}
	services, overdue := s.servicesWithoutLanes(f)
	if len(services) == 0 {
		return nil
	}
	p := feature.Problem{Code: codeLanesMissing, Subject: "gateways of region " + pool.Region,
		Affects:  feature.OfRegion(pool.Region),
		Expected: "an open lane to every endpoint in another network",
		Found:    "endpoints of " + brief.List(services, feature.MaxListed) + " have no lane, and get no traffic from here"}
	switch own := pool.Region == f.Region; {
	case own && Exhausted(s.Lanes, f.Now):
		p.Code, p.Found = codeLanesExhausted, fmt.Sprintf("nearly all %d lanes are in use or were released in the last hour; %s", catalog.MaxLanes, p.Found)
		p.Action = "export fewer services or ports from the other networks; a lane that is no longer needed is free again after about an hour"
	case own && (overdue || !f.HasLeader || !feature.MayWrite(f.About)):
		p.Action = "only the region's Raft leader opens lanes: fix the other problems of region " + pool.Region + ", and read the leader's log"
	default: // a snapshot cannot tell for how long an endpoint has existed
		p.Severity = feature.Info
		p.Action = "wait a few seconds. If this persists, run federator check in region " + pool.Region + " and in the exporting regions, which each need a Raft leader"
	}
	return []feature.Problem{p}
}

// servicesWithoutLanes ignores the lanes that are just opening. overdue is true if one has been
// opening for too long.
func (s *Snapshot) servicesWithoutLanes(f *feature.Facts) (services []string, overdue bool) {
	opening := map[catalog.LaneTarget]time.Time{}
	for _, l := range s.Lanes {
		if l.State == catalog.LaneOpening {
			opening[l.LaneTarget] = l.Since
		}
	}
	var last catalog.ServiceName
	eachMissingLane(f, func(target catalog.LaneTarget) {
		since, allotted := opening[target]
		if allotted && f.Now.Sub(since) < openingGrace {
			return
		}
		overdue = overdue || allotted
		if target.Service != last {
			services = append(services, target.Service.String())
			last = target.Service
		}
	})
	return services, overdue
}

// checkUntunnelled lists the services of other networks that gateways cannot carry, wholly or in part.
func checkUntunnelled(f *feature.Facts) []feature.Problem {
	t := f.Conditions.Topology
	if !t.Separate() {
		return nil
	}
	var services []string
	for _, s := range f.Services {
		for _, b := range s.Backends {
			if why := whyUntunnelled(s, b.Set); why != "" && t.Remote(b.Region) {
				services = append(services, s.Name.String()+" ("+why+")")
				break
			}
		}
	}
	if len(services) == 0 {
		return nil
	}
	return []feature.Problem{{Code: codeServiceNotTunnelled, Subject: "network " + t.Network(),
		Expected: "services in other networks have only TCP ports, and are not headless",
		Found:    "gateways cannot carry " + brief.List(services, feature.MaxListed) + ", so clients here get only the endpoints of their own network for these",
		Action:   "ignore this if it is intended; otherwise run these services in this network too"}}
}

func whyUntunnelled(s *catalog.Service, set *catalog.EndpointSet) string {
	switch other := slices.IndexFunc(set.Ports, func(p catalog.Port) bool { return p.Protocol != catalog.TCP }); {
	case publiczone.IsPublic(s):
		return ""
	case s.Headless || set.Headless:
		return "headless"
	case len(set.Ports) == 0:
		return "no ports"
	case other >= 0:
		return fmt.Sprintf("%s port %d", set.Ports[other].Protocol, set.Ports[other].Number)
	}
	return ""
}

// eachMissingLane calls visit for each TCP port of a remote endpoint to which no open lane leads.
func eachMissingLane(f *feature.Facts, visit func(catalog.LaneTarget)) {
	for _, s := range f.Services {
		for i := range s.Backends {
			b := &s.Backends[i]
			if s.Headless || b.Set.Headless || !f.Conditions.Topology.Remote(b.Region) {
				continue
			}
			for _, p := range b.Set.Ports {
				for j := range b.Set.Endpoints {
					if slot := b.Set.Endpoints[j].Slot; p.Protocol == catalog.TCP && b.Lanes.Number(p.Number, slot) == 0 {
						visit(catalog.LaneTarget{SetKey: b.Set.SetKey, Port: p.Number, Slot: slot})
					}
				}
			}
		}
	}
}
