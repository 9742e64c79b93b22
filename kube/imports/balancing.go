package imports

import (
	"maps"
	"math"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/locality"
)

// Many readers of EndpointSlices keep one port for each address, and so would use only one slot's lane on each gateway. The slices
// therefore list balancing lanes, behind which the remote gateway chooses the endpoint. Each listed port still stands for one
// endpoint, so that kube-proxy gives the cluster its share. The slots' lanes remain for the choices that a gateway cannot make.

// maxSkew is how much the shares of equal endpoints may differ behind a balancing lane. Overprovisioning alone causes a factor of
// up to 1.4, because a zone keeps its traffic when it loses a few endpoints.
const maxSkew = 1.45

// remoteSet holds the endpoints of one remote set that get traffic.
type remoteSet struct {
	serving []scored
	kinds   map[endpointKind]bool
	// least and most are the extremes of the endpoints' shares, each divided by its configured weight.
	least, most float64
}

// remoteTarget identifies a [remoteSet]. The backends of a split can lead to several ports of one set.
type remoteTarget struct {
	set  *catalog.EndpointSet
	port uint16
}

func remoteTargetOf(e *locality.Endpoint) remoteTarget {
	return remoteTarget{e.Remote.Backend().Set, e.Remote.ServicePort}
}

// remoteSets returns the sets in other networks that get traffic.
func (c *chooser) remoteSets() map[remoteTarget]*remoteSet {
	sets := map[remoteTarget]*remoteSet{}
	for loc := range c.localities {
		if loc.Weight == 0 || loc.Remote() == nil {
			continue
		}
		var total float64
		for i := range loc.Endpoints {
			total += float64(loc.Endpoints[i].Weight)
		}
		for i := range loc.Endpoints {
			e := &loc.Endpoints[i]
			if e.Weight == 0 {
				continue
			}
			set := sets[remoteTargetOf(e)]
			if set == nil {
				set = &remoteSet{kinds: map[endpointKind]bool{}, least: math.Inf(1)}
				sets[remoteTargetOf(e)] = set
			}
			share := float64(loc.Weight) * float64(e.Weight) / total / float64(max(1, e.Endpoint.Weight))
			set.serving = append(set.serving, scored{e, c.score(e)})
			set.kinds[kindOf(loc, e)] = true
			set.least, set.most = min(set.least, share), max(set.most, share)
		}
	}
	return sets
}

// gatewayAgrees reports whether the remote gateway would divide the traffic among the endpoints of b as the resolution does.
func (s *remoteSet) gatewayAgrees(b *catalog.Backend, port uint16) bool {
	if len(s.kinds) > 1 || s.most > s.least*maxSkew {
		return false
	}
	serves, servingZones := map[string]bool{}, map[string]bool{}
	for _, e := range s.serving {
		serves[e.ID] = true
		servingZones[e.Zone] = true
	}
	best := 0
	for i := range b.Set.Endpoints {
		best = max(best, b.Preference(i))
	}
	for i, e := range b.Set.Endpoints {
		chosen := b.Stale || b.Preference(i) == best // the gateways of a silent region may not know of a failure
		waitsForLane := b.Lanes.Number(port, e.Slot) == 0 && servingZones[e.Zone]
		if chosen != serves[e.ID] && !waitsForLane {
			return false
		}
	}
	return true
}

// useBalancingLanes replaces the entrances of each remote set for which the gateways can choose the endpoint.
func (c *chooser) useBalancingLanes(in *Input, targets *targetPorts) {
	if in.topology() == nil || in.hasAffinity() {
		return
	}
	for target, set := range c.remoteSets() {
		slices.SortFunc(set.serving, compareScored)
		first := set.serving[0].Endpoint
		b := first.Remote.Backend()
		_, gateways := c.firstLane(in, targets.class, first)
		ports := targets.balancingPorts(first)
		if len(gateways) == 0 || len(ports) == 0 ||
			!set.gatewayAgrees(b, in.remotePort(first, targets.class, targets.exposes[first.Cluster][0].index)) {
			continue
		}
		slices.SortFunc(gateways, netip.Addr.Compare)
		maps.DeleteFunc(c.entrances, func(e *locality.Endpoint, _ *entrance) bool { return remoteTargetOf(e) == target })
		for i, e := range set.serving {
			row := i / len(gateways)
			if in.onePort {
				row = 0
			}
			if row < len(ports) {
				targets.balancing[e.Endpoint] = ports[row]
				at := netip.AddrPortFrom(gateways[i%len(gateways)], ports[row][0])
				c.entrances[e.Endpoint] = &entrance{at: at, gateways: gateways, shared: true}
			}
		}
	}
}

// balancingPorts returns the possible results of [targetPorts.of] that lead to the balancing lanes of an endpoint's set.
func (t *targetPorts) balancingPorts(e *locality.Endpoint) (rows [][]uint16) {
	for i, x := range t.exposes[e.Cluster] {
		ports := e.Remote.Backend().Lanes.BalancingPorts(t.in.remotePort(e, t.class, x.index))
		if i == 0 {
			rows = make([][]uint16, len(ports))
		}
		rows = rows[:min(len(rows), len(ports))]
		for row := range rows {
			rows[row] = append(rows[row], ports[row])
		}
	}
	return rows
}

// hasAffinity reports whether the proxy keeps each client on one entry of the slices, which must then lead to one endpoint.
func (in *Input) hasAffinity() bool {
	if in.forKeptName {
		return in.Facts.Service.Spec.SessionAffinity == corev1.ServiceAffinityClientIP
	}
	return in.affinity() != 0
}
