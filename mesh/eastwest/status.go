package eastwest

import (
	"cmp"
	"maps"
	"slices"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
)

// WriteStatus adds the networks, gateways and paths, if the federation has any.
func (s *Snapshot) WriteStatus(f *feature.Facts, status *pb.StatusResponse) {
	t := f.Conditions.Topology
	if t == nil {
		return
	}
	out := &pb.TopologyStatus{Network: t.Network()}
	regions := regionsByNetwork(t)
	for _, name := range slices.Sorted(maps.Keys(regions)) {
		out.Networks = append(out.Networks, &pb.NetworkStatus{Name: name, Regions: regions[name]})
	}
	for _, region := range slices.Sorted(maps.Keys(t.Pools)) {
		for _, g := range t.Pools[region].Gateways {
			out.Gateways = append(out.Gateways, s.gatewayStatus(f, region, g))
		}
	}
	for _, region := range slices.Sorted(maps.Keys(t.Paths)) {
		out.Paths = append(out.Paths, s.pathStatus(f, region))
	}
	status.Topology = out
}

// regionsByNetwork returns the sorted regions of each network.
func regionsByNetwork(t *catalog.Topology) map[string][]string {
	regions := map[string][]string{}
	for _, region := range slices.Sorted(maps.Keys(t.Networks)) {
		regions[t.Networks[region]] = append(regions[t.Networks[region]], region)
	}
	return regions
}

func (s *Snapshot) gatewayStatus(f *feature.Facts, region string, g catalog.Gateway) *pb.GatewayStatus {
	t := f.Conditions.Topology
	out := &pb.GatewayStatus{
		Name: g.Name, Region: region, Cluster: g.Cluster, Network: t.NetworkOf(region),
		Address: g.Address.String(), Advertised: g.Advertise, State: "registered",
	}
	switch {
	case t.PoolOf(t.Region) == t.Pools[region]:
		out.State = cmp.Or(string(t.Health[g.Name].State), "unknown")
		out.Error, out.Since = s.Gateways[g.Name].Error, s.Gateways[g.Name].sinceProto()
	case g.Withdrawn:
		out.State = "withdrawn"
	}
	return out
}

func (s *Snapshot) pathStatus(f *feature.Facts, region string) *pb.PathStatus {
	t := f.Conditions.Topology
	out := &pb.PathStatus{
		Region: region, Network: t.NetworkOf(region), State: string(t.Paths[region].State),
		RemoteAddresses: t.PoolOf(region).Advertised(),
		Error:           s.Paths[region].Error, Since: s.Paths[region].sinceProto(),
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

func (p Probe) sinceProto() *timestamppb.Timestamp {
	if p.Since.IsZero() {
		return nil
	}
	return timestamppb.New(p.Since)
}
