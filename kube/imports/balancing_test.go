package imports

import (
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/proxyrules"
)

var (
	toAllPods = destination{Service: "checkout", Cluster: "east-1", Port: 80, Balancing: true}
	toOnePod  = destination{Service: "checkout", Cluster: "east-1", Port: 80}
)

// newBalancing is like [newNetworked], with so many balancing lanes for each port.
func newBalancing(t testing.TB, lanes int, backends ...catalog.Backend) *networked {
	n := newNetworked(t, backends...)
	n.balancers = lanes
	n.setGateways("192.0.2.1", "192.0.2.2")
	n.setExports(t, backends...)
	return n
}

func TestProxiesWithOnePortPerAddressReachAllRemotePods(t *testing.T) {
	n := newBalancing(t, 2, backend("west-1@us-west/a", unhealthy(2)), withPorts(remotePods(8), http))
	n.settle(t)
	for _, rule := range []proxyrules.Rule{proxyrules.Traefik(), proxyrules.OVN11(), proxyrules.OVN13(), proxyrules.Cilium117()} {
		for _, used := range rule.Backends(n.in.Facts.Slices, "http") {
			if len(used) != 2 || n.destination(used[0]) != toAllPods || n.destination(used[1]) != toAllPods {
				t.Errorf("%s uses %v, want a balancing lane on both gateways", rule.Name, used)
				break
			}
		}
	}
}

func TestBalancingLanesAreListedOnlyWhereTheGatewayChoosesAsTheResolutionDoes(t *testing.T) {
	twoZones := func() catalog.Backend { return backend("east-1@us-east/a", "hhhh /b hhhh") }
	for name, c := range map[string]struct {
		change func(*testing.T, *networked)
		want   targetCounts
	}{
		"all pods serve": {func(*testing.T, *networked) {}, targetCounts{toAllPods: 8}},
		"a pod has failed": {func(t *testing.T, n *networked) {
			n.setExports(t, backend("east-1@us-east/a", "hhhh /b hhhu"))
		}, targetCounts{toAllPods: 6}}, // both zones keep their share, so they list equally many
		"weights divide the traffic between the networks": {func(t *testing.T, n *networked) {
			n.setExports(t, backend(healthyPods(12)), twoZones())
			n.setRegionWeights(map[string]uint32{"us-west": 75, "us-east": 25})
		}, targetCounts{toAllPods: 4, {Local: true}: 12}},
		"a gateway is lost, and the weights still hold": {func(t *testing.T, n *networked) {
			n.setExports(t, backend(healthyPods(8)), twoZones())
			n.setRegionWeights(map[string]uint32{"us-west": 50, "us-east": 50})
			n.setGateways("192.0.2.1")
		}, targetCounts{toAllPods: 4, {Local: true}: 4}},
		"the proxy supports one target port": {func(_ *testing.T, n *networked) { n.in.onePort = true }, targetCounts{toAllPods: 2}},
		"the Service has session affinity": {func(_ *testing.T, n *networked) {
			n.in.Service.Backends[0].Set.AffinitySeconds = 60
		}, targetCounts{toOnePod: 8}},
		"the remote zones have weights": {func(_ *testing.T, n *networked) {
			n.setRegionWeights(map[string]uint32{"us-east/a": 4, "us-east/b": 1})
		}, targetCounts{toOnePod: 5}},
		"a remote zone is evacuated": {func(_ *testing.T, n *networked) {
			e := &catalog.ActiveEvacuation{Share: unit, Phase: catalog.PhaseHold}
			e.ScopedEvacuation = catalog.ScopedEvacuation{Scope: catalog.Scope{Region: "us-east", Zone: "b"}, Target: unit}
			e.Object = &catalog.Object{ObjectKey: e.Scope.Key(catalog.KindScopedEvacuation)}
			n.in.Service.Evacuations = []*catalog.ActiveEvacuation{e}
		}, targetCounts{toOnePod: 4}},
		"a pod has failed, which the gateways of a silent region cannot know": {func(t *testing.T, n *networked) {
			n.setExports(t, backend("east-1@us-east/a", "hhhhhhhu"))
			n.in.Service.Backends[0].Stale = true
		}, targetCounts{toOnePod: 7}},
	} {
		t.Run(name, func(t *testing.T) {
			n := newBalancing(t, 2, twoZones())
			c.change(t, n)
			n.expectTargets(t, "http", c.want)
		})
	}
}

func TestSwitchToBalancingLanesAndBackNeverEmptiesTheSlices(t *testing.T) {
	n := newBalancing(t, 2, remotePods(8))
	for _, balances := range []bool{false, true, false} {
		hadTargets := len(n.reached("http")) > 0
		n.in.Service.Backends[0].Set.AffinitySeconds = map[bool]uint32{false: 60}[balances]
		for _, w := range Make(n.in).Writes {
			n.apply(t, w)
			if hadTargets && len(n.reached("http")) == 0 {
				t.Fatalf("no endpoint is left after %s", describeWrites([]Write{w}))
			}
		}
		n.expectTargets(t, "http", map[bool]targetCounts{false: {toOnePod: 8}, true: {toAllPods: 8}}[balances])
	}
}

func TestBalancingLanesStayWhileANewPodWaitsForItsLane(t *testing.T) {
	n := newBalancing(t, 2, remotePods(4))
	lanes := n.in.Service.Backends[0].Lanes
	n.setExports(t, remotePods(8))
	n.in.Service.Backends[0].Lanes = lanes
	n.expectTargets(t, "http", targetCounts{toAllPods: 4})
}

func TestEachPortOfAServiceGetsItsOwnBalancingLanes(t *testing.T) {
	n := newBalancing(t, 2, withPorts(remotePods(5), http, metrics))
	n.expectTargets(t, "http", targetCounts{toAllPods: 5})
	n.expectTargets(t, "metrics", targetCounts{{Service: "checkout", Cluster: "east-1", Port: 9090, Balancing: true}: 5})
}
