package diagnose

import (
	"fmt"
	"slices"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/internal/lanes"
	"github.com/federator/federator/internal/brief"
)

// openingGrace is how long a lane may be opening. It normally takes a second.
const openingGrace = 10 * time.Second

// checkLanes reports remote endpoints to which no lane leads.
func (v *View) checkLanes() []problem {
	t := v.Conditions.Topology
	pool := t.PoolOf(v.Self.Region)
	if pool == nil {
		return nil
	}
	services, overdue := v.servicesWithoutLanes()
	if len(services) == 0 {
		return nil
	}
	p := problem{severity: warning, code: "lanes-missing", subject: "gateways of region " + pool.Region,
		expected: "an open lane to every endpoint in another network",
		found:    "endpoints of " + brief.List(services, maxSuggested) + " have no lane, and get no traffic from here"}
	switch own := pool.Region == v.Self.Region; {
	case own && lanes.Exhausted(v.lanes(), v.Now):
		p.code, p.found = "lanes-exhausted", fmt.Sprintf("nearly all %d lanes are in use or were released in the last hour; %s", catalog.MaxLanes, p.found)
		p.action = "export fewer services or ports from the other networks; a lane that is no longer needed is free again after about an hour"
	case own && (overdue || v.Stats.Leader == "" || v.About.ObjectsSuspect):
		p.action = "only the region's Raft leader opens lanes: fix the other problems of region " + pool.Region + ", and read the leader's log"
	default: // the view cannot tell for how long an endpoint has existed
		p.severity = info
		p.action = "wait a few seconds. If this persists, run federator check in region " + pool.Region + " and in the exporting regions, which each need a Raft leader"
	}
	return []problem{p}
}

// servicesWithoutLanes ignores the lanes that are just opening. overdue is true if one has been
// opening for too long.
func (v *View) servicesWithoutLanes() (services []string, overdue bool) {
	opening := map[catalog.LaneTarget]time.Time{}
	for _, l := range v.lanes() {
		if l.State == catalog.LaneOpening {
			opening[l.LaneTarget] = l.Since
		}
	}
	var last catalog.ServiceName
	v.eachMissingLane(func(target catalog.LaneTarget) {
		since, allotted := opening[target]
		if allotted && v.Now.Sub(since) < openingGrace {
			return
		}
		if overdue = overdue || allotted; target.Service != last {
			services, last = append(services, target.Service.String()), target.Service
		}
	})
	return services, overdue
}

// checkUntunnelled lists the services of other networks that gateways cannot carry, wholly or in part.
func (v *View) checkUntunnelled() []problem {
	t := v.Conditions.Topology
	if !t.Separate() {
		return nil
	}
	var services []string
	for _, s := range v.Services {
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
	return []problem{{severity: info, code: "service-not-tunnelled", subject: "network " + t.Network(),
		expected: "services in other networks have only TCP ports, and are not headless",
		found:    "gateways cannot carry " + brief.List(services, maxSuggested) + ", so clients here get only the endpoints of their own network for these",
		action:   "ignore this if it is intended; otherwise run these services in this network too"}}
}

func whyUntunnelled(s *catalog.Service, set *catalog.EndpointSet) string {
	switch other := slices.IndexFunc(set.Ports, func(p catalog.Port) bool { return p.Protocol != catalog.TCP }); {
	case s.Headless || set.Headless:
		return "headless"
	case len(set.Ports) == 0:
		return "no ports"
	case other >= 0:
		return fmt.Sprintf("%s port %d", set.Ports[other].Protocol, set.Ports[other].Number)
	}
	return ""
}
