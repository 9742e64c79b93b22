package diagnose

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/peering/pb"
)

// Probe says since when a gateway or a path has been in its state, and why its last probe failed.
type Probe struct {
	Since time.Time
	Error string
}

// topologyStatus returns the networks, gateways and paths, or nil if the federation has none.
func (v *View) topologyStatus() *pb.TopologyStatus {
	t := v.Conditions.Topology
	if t == nil {
		return nil
	}
	out := &pb.TopologyStatus{Network: t.Network(), Lanes: v.laneStatus()}
	regions := regionsByNetwork(t)
	for _, name := range slices.Sorted(maps.Keys(regions)) {
		out.Networks = append(out.Networks, &pb.NetworkStatus{Name: name, Regions: regions[name]})
	}
	for _, region := range slices.Sorted(maps.Keys(t.Pools)) {
		for _, g := range t.Pools[region].Gateways {
			out.Gateways = append(out.Gateways, v.gatewayStatus(region, g))
		}
	}
	for _, region := range slices.Sorted(maps.Keys(t.Paths)) {
		out.Paths = append(out.Paths, v.pathStatus(region))
	}
	return out
}

// regionsByNetwork returns the sorted regions of each network.
func regionsByNetwork(t *catalog.Topology) map[string][]string {
	regions := map[string][]string{}
	for _, region := range slices.Sorted(maps.Keys(t.Networks)) {
		regions[t.Networks[region]] = append(regions[t.Networks[region]], region)
	}
	return regions
}

func (v *View) gatewayStatus(region string, g catalog.Gateway) *pb.GatewayStatus {
	t := v.Conditions.Topology
	out := &pb.GatewayStatus{
		Name: g.Name, Region: region, Cluster: g.Cluster, Network: t.NetworkOf(region),
		Address: g.Address.String(), Advertised: g.Advertise, State: "registered",
	}
	switch {
	case t.PoolOf(t.Region) == t.Pools[region]:
		out.State = cmp.Or(string(t.Health[g.Name].State), "unknown")
		out.Error, out.Since = v.GatewayProbes[g.Name].Error, timestampProto(v.GatewayProbes[g.Name].Since)
	case g.Withdrawn:
		out.State = "withdrawn"
	}
	return out
}

func (v *View) pathStatus(region string) *pb.PathStatus {
	t := v.Conditions.Topology
	out := &pb.PathStatus{
		Region: region, Network: t.NetworkOf(region), State: string(t.Paths[region].State),
		RemoteAddresses: t.PoolOf(region).Advertised(),
		Error:           v.PathProbes[region].Error, Since: timestampProto(v.PathProbes[region].Since),
	}
	if t.Paths[region].State != catalog.PathUp {
		return out
	}
	for _, g := range t.PoolOf(t.Region).Gateways {
		if health := t.Health[g.Name]; health.State == catalog.GatewayReady && health.Reaches[region] {
			out.Gateways = append(out.Gateways, g.Name)
		}
	}
	return out
}

func (v *View) laneStatus() *pb.LaneStatus {
	t := v.Conditions.Topology
	pool := t.PoolOf(t.Region)
	if pool == nil {
		return nil
	}
	out := &pb.LaneStatus{Region: pool.Region}
	v.eachMissingLane(func(catalog.LaneTarget) { out.Missing++ })
	if pool.Region != t.Region {
		return out
	}
	out.Limit = catalog.MaxLanes
	for _, l := range v.lanes() {
		switch l.State {
		case catalog.LaneOpen:
			out.Open++
		case catalog.LaneOpening:
			out.Opening++
		case catalog.LaneReleased:
			out.Released++
		}
	}
	return out
}

// lanes returns the lanes of this replica's own region.
func (v *View) lanes() []catalog.Lane {
	if v.Lanes == nil {
		return nil
	}
	return v.Lanes.Lanes
}

// eachMissingLane calls f for each TCP port of a remote endpoint to which no open lane leads.
func (v *View) eachMissingLane(f func(catalog.LaneTarget)) {
	for _, s := range v.Services {
		for i := range s.Backends {
			b := &s.Backends[i]
			if s.Headless || b.Set.Headless || !v.Conditions.Topology.Remote(b.Region) {
				continue
			}
			for _, p := range b.Set.Ports {
				for j := range b.Set.Endpoints {
					if slot := b.Set.Endpoints[j].Slot; p.Protocol == catalog.TCP && b.Lanes.Number(p.Number, slot) == 0 {
						f(catalog.LaneTarget{SetKey: b.Set.SetKey, Port: p.Number, Slot: slot})
					}
				}
			}
		}
	}
}

// pathState returns the state of the path to a region, or "" if the region is in this network.
func (v *View) pathState(region string) catalog.PathState {
	if t := v.Conditions.Topology; t != nil {
		return t.Paths[region].State
	}
	return ""
}
