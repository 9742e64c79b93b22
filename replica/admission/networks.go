package admission

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
)

// The limits of what the first replica of a region is told about the clusters in its network.
const (
	maxNeighbors = 16
	maxSamples   = 3 // endpoints, and also prefixes, of one cluster
)

// describeNetwork helps the first replica of a new region to check its network. If other regions share that network, it adds
// their clusters ("neighbors") with sample endpoints to connect to. Otherwise it warns of the networks that lack a gateway.
func (a *Admission) describeNetwork(founder catalog.Replica, out *pb.EnrollResponse) {
	networks := a.Authority.Networks()
	delete(networks, founder.Region)
	if !slices.Contains(slices.Collect(maps.Values(networks)), founder.NetworkName()) {
		out.Warnings = append(out.Warnings, gatewayWarnings(networks, a.Members.Catalog.Conditions().Topology)...)
		return
	}
	peer, _ := netip.ParseAddrPort(founder.PeerAddress) // a host name is in no prefix
	for _, region := range slices.Sorted(maps.Keys(networks)) {
		if networks[region] != founder.NetworkName() {
			continue
		}
		a.Members.Catalog.Records(region, catalog.RecordCluster, func(r *catalog.Record) bool {
			if len(out.Neighbors) == maxNeighbors {
				return false
			}
			n := &pb.NeighborCluster{
				Region: region, Cluster: r.Cluster.Name, Prefixes: prefixesWith(r.Cluster.Prefixes, peer.Addr().Unmap()),
				Endpoints: sampleEndpoints(a.Members.Catalog.Published(region, r.Cluster.Name)),
			}
			if len(n.Prefixes)+len(n.Endpoints) > 0 {
				out.Neighbors = append(out.Neighbors, n)
			}
			return true
		})
	}
}

// gatewayWarnings explains how to add a gateway to each network that has none. networks holds the network of each region.
func gatewayWarnings(networks map[string]string, topology *catalog.Topology) (warnings []string) {
	seen := map[string]bool{"": true} // skips the regions whose network is not known yet
	for _, region := range slices.Sorted(maps.Keys(networks)) {
		network := networks[region]
		if !seen[network] && topology.PoolOf(region) == nil {
			warnings = append(warnings, fmt.Sprintf("network %s has no gateway, so its workloads and those of other networks cannot call each other; "+
				"add one to region %s: on Kubernetes run `federator install --context CONTEXT --network %[1]s`, and on machines see `federator gateway bootstrap --help`", network, region))
		}
		seen[network] = true
	}
	return warnings
}

// prefixesWith returns a few of the prefixes that contain an address. A loopback address is in none.
func prefixesWith(prefixes []catalog.ClientPrefix, address netip.Addr) (out []string) {
	for _, p := range prefixes {
		if address.IsGlobalUnicast() && p.Prefix.Contains(address) && len(out) < maxSamples {
			out = append(out, p.Prefix.String())
		}
	}
	return out
}

// sampleEndpoints returns a TCP port of a few endpoints with different addresses. It uses only those
// that a health check or Kubernetes has found healthy, because a failure to reach any other proves
// nothing. It skips loopback and link-local addresses, which differ from machine to machine.
func sampleEndpoints(backends []catalog.Backend) (out []string) {
	seen := map[netip.Addr]bool{}
	for _, b := range backends {
		port := slices.IndexFunc(b.Set.Ports, func(p catalog.Port) bool {
			checksOtherPort := b.Set.Check != nil && b.Set.Check.Port != "" && b.Set.Check.Port != p.Name
			return p.Protocol == catalog.TCP && !checksOtherPort
		})
		healthIsChecked := b.Set.Check != nil || b.Set.Source == "kube"
		if port < 0 || b.Stale || !healthIsChecked {
			continue
		}
		for i := range b.Set.Endpoints {
			e := &b.Set.Endpoints[i]
			if b.Health[i] != catalog.Healthy || !e.Address.IsGlobalUnicast() || seen[e.Address] {
				continue
			}
			seen[e.Address] = true
			out = append(out, netip.AddrPortFrom(e.Address, e.PortNumber(b.Set.Ports[port])).String())
			if len(out) == maxSamples {
				return out
			}
		}
	}
	return out
}
