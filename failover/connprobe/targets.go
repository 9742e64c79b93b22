package connprobe

import (
	"cmp"
	"math/rand/v2"
	"net/netip"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/connprobepb"
	"github.com/federator/federator/locality"
)

// lastRank is that of endpoints which are left out only for now, as in an evacuation.
const lastRank = 1000

// target is one port of one endpoint.
type target struct {
	address netip.AddrPort
	path    *connprobepb.Path
	// turn is its place among the endpoints of its path and port.
	turn int
	// request is the test request of the service, if that is for this port.
	service catalog.ServiceName
	request *catalog.TestRequest
}

// vantage is the replica that connects.
type vantage struct {
	catalog.Replica
	conditions *catalog.Conditions
}

// mayDial leaves out the addresses that mean something else on each machine, unless the whole federation runs on this one.
func (v vantage) mayDial(a netip.Addr) bool {
	if a = a.Unmap(); a.IsLoopback() {
		own, _ := netip.ParseAddrPort(v.PeerAddress)
		return own.Addr().IsLoopback()
	}
	return a.IsGlobalUnicast()
}

func (v vantage) skips(name catalog.ServiceName) bool {
	policy, _ := v.conditions.Policy(name)
	return policy.SkipsProbes()
}

// targets returns every TCP port to which the region's plain clients can be sent, in the order in which to try them: a random
// endpoint of each port in each zone and cluster, then a second one of each, and so on.
func (v vantage) targets(services []*catalog.Service) (all []target) {
	for _, s := range services {
		if !v.skips(s.Name) {
			all = append(all, v.targetsOf(s)...)
		}
	}
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	slices.SortStableFunc(all, func(a, b target) int {
		return cmp.Or(cmp.Compare(a.turn, b.turn), cmp.Compare(a.path.Rank, b.path.Rank))
	})
	return all
}

func (v vantage) targetsOf(s *catalog.Service) (targets []target) {
	policy, _ := v.conditions.Policy(s.Name)
	res := locality.Resolve(locality.Input{Service: s, Conditions: v.conditions, Client: catalog.Locality{Region: v.Region}, DirectOnly: true})
	for _, b := range locality.InOwnNetwork(locality.AllBackends(s), v.conditions.Topology) {
		isAllowed := policy.Allows(b.Region)
		if b.Set == nil || !isAllowed || v.conditions.Reach[b.Region] == catalog.Out || v.skips(b.Set.Service) {
			continue
		}
		paths := map[string]*connprobepb.Path{} // by zone
		turns := map[string]int{}
		for _, i := range rand.Perm(len(b.Health)) {
			e := &b.Set.Endpoints[i]
			// A sidecar accepts every connection, and would report this one as a caller in plaintext.
			if !b.Health[i].Available() || e.Sidecar != "" || !v.mayDial(e.Address) {
				continue
			}
			if paths[e.Zone] == nil {
				path := &connprobepb.Path{
					Service: s.Name.String(), From: v.Region, Replica: v.Name, Region: b.Region, Zone: e.Zone, Cluster: b.Set.Cluster,
				}
				path.Rank, path.InUse = placeOf(&res, catalog.Locality{Region: b.Region, Zone: e.Zone})
				paths[e.Zone] = path
			}
			for _, p := range b.Set.Ports {
				if p.Protocol != catalog.TCP {
					continue
				}
				t := target{address: netip.AddrPortFrom(e.Address, e.PortNumber(p)), path: paths[e.Zone], turn: turns[e.Zone], service: s.Name}
				if r := policy.TestRequest; r != nil && uint16(r.Port) == p.Number {
					t.request = r
				}
				targets = append(targets, t)
			}
			turns[e.Zone]++
		}
	}
	return targets
}

// placeOf returns the priority of a locality, and whether it gets traffic now.
func placeOf(res *locality.Resolution, at catalog.Locality) (rank uint32, inUse bool) {
	for i, p := range res.Priorities {
		for _, l := range p.Localities {
			if l.Locality == at {
				return uint32(i), l.Weight > 0
			}
		}
	}
	return lastRank, false
}

// nameServers returns the replicas whose DNS address clients in this network could use, those of the own region first.
func (v vantage) nameServers(replicas []catalog.Replica, onlyOwn bool) (servers []catalog.Replica) {
	for _, isOwn := range []bool{true, false} {
		for _, r := range replicas {
			address, err := netip.ParseAddrPort(r.DNSAddress)
			isUsable := isOwn || !onlyOwn && !v.conditions.Topology.Remote(r.Region) && v.conditions.Reach[r.Region] == catalog.Reachable
			isSelf := isOwn && r.Name == v.Name
			if (r.Region == v.Region) == isOwn && isUsable && err == nil && (isSelf || v.mayDial(address.Addr())) {
				servers = append(servers, r)
			}
		}
	}
	return servers
}
