// Package lanes allots the ports on which a region's gateways accept connections to the services of
// other networks. The region's leader stores them in Raft, so that every replica and every gateway
// uses the same ones. needs.go and allot.go are pure functions, and runner.go applies them.
package lanes

import "github.com/federator/federator/catalog"

// urgency decides which lanes are allotted when few are left.
type urgency uint8

const (
	first     urgency = iota // without it, no endpoint of the set is reachable on that port
	further                  // an endpoint is in its slot
	spare                    // no endpoint is in its slot yet
	balancing                // without it, EndpointSlices list the lanes of the slots
)

// need is a lane that a service should have.
type need struct {
	catalog.LaneTarget
	urgency urgency
}

// needsOf returns the lanes for a service and its versions. The service may be nil. A target can
// appear more than once.
func needsOf(s *catalog.Service, t *catalog.Topology) (needs []need) {
	if s == nil {
		return nil
	}
	for _, b := range s.Backends {
		if t.Remote(b.Region) && !b.Set.Headless {
			needs = appendNeeds(needs, b.Set, balancingGateways(t, b.Region))
		}
	}
	for _, version := range s.Versions {
		needs = append(needs, needsOf(version, t)...)
	}
	return needs
}

// balancingGateways returns the number of local gateways that offer balancing lanes to a region.
func balancingGateways(t *catalog.Topology, region string) int {
	if len(t.Paths[region].Gateways) == 0 { // one of the two ends has no gateway
		return 0
	}
	return len(t.PoolOf(t.Region).Gateways)
}

// appendNeeds adds a lane for each TCP port and each slot up to the one after the highest in use. A
// new endpoint takes a low slot, so its lane is usually open before the endpoint exists.
//
// It also adds enough balancing lanes that so many gateways have a port for each endpoint. A single endpoint needs none.
func appendNeeds(needs []need, set *catalog.EndpointSet, gateways int) []need {
	balancers := 0
	if gateways > 0 && len(set.Endpoints) > 1 {
		balancers = min((len(set.Endpoints)-1)/(2*gateways)+1, catalog.MaxBalancingLanes)
	}
	var used [catalog.MaxSlots + 1]bool
	lowest, highest := uint8(catalog.MaxSlots), uint8(0)
	for i := range set.Endpoints {
		if slot := set.Endpoints[i].Slot; slot >= 1 && slot <= catalog.MaxSlots {
			used[slot] = true
			lowest = min(lowest, slot)
			highest = max(highest, slot)
		}
	}
	for _, p := range set.Ports {
		if p.Protocol != catalog.TCP {
			continue
		}
		for slot := uint8(1); slot <= min(highest+1, catalog.MaxSlots); slot++ {
			n := need{catalog.LaneTarget{SetKey: set.SetKey, Port: p.Number, Slot: slot}, further}
			if !used[slot] {
				n.urgency = spare
			} else if slot == lowest {
				n.urgency = first
			}
			needs = append(needs, n)
		}
		for i := range uint8(balancers) {
			needs = append(needs, need{catalog.LaneTarget{SetKey: set.SetKey, Port: p.Number, Slot: catalog.MaxSlots + 1 + i}, balancing})
		}
	}
	return needs
}
