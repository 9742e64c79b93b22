package imports

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/persistent"
	"github.com/federator/federator/test/support/testcatalog"
)

var udp = catalog.Port{Name: "dns", Protocol: catalog.UDP, Number: 53}

// networked is a store in which us-east and eu-central are in other networks than us-west.
type networked struct {
	*store
	lanes map[catalog.LaneTarget]uint16
	// balancers is the number of balancing lanes for each port. With 0, the gateways do not support them.
	balancers int
}

func newNetworked(t testing.TB, backends ...catalog.Backend) *networked {
	n := &networked{store: newImportingCluster(t), lanes: map[catalog.LaneTarget]uint16{}}
	n.setGateways("192.0.2.1", "192.0.2.2")
	n.setExports(t, backends...)
	return n
}

// setGateways replaces the local gateways. Those given are ready, and reach both remote regions.
func (n *networked) setGateways(addresses ...string) {
	t := catalog.Topology{
		Region: "us-west", Networks: map[string]string{"us-west": "west", "us-east": "east", "eu-central": "eu"},
		Pools: map[string]*catalog.GatewayPool{}, Health: map[string]catalog.GatewayHealth{},
	}
	for _, region := range []string{"us-east", "eu-central"} {
		t.Pools[region] = &catalog.GatewayPool{
			Region:   region,
			Gateways: []catalog.Gateway{{Name: "remote", Advertise: []string{region + ".example:7445"}}},
		}
	}
	for _, a := range addresses {
		if t.Pools["us-west"] == nil {
			t.Pools["us-west"] = &catalog.GatewayPool{Region: "us-west"}
		}
		t.Pools["us-west"].Gateways = append(t.Pools["us-west"].Gateways, catalog.Gateway{Name: a, Address: netip.MustParseAddr(a)})
		t.Health[a] = catalog.GatewayHealth{State: catalog.GatewayReady, Reaches: map[string]bool{"us-east": true, "eu-central": true}}
	}
	n.in.Conditions.Topology = t.WithPaths()
}

func (n *networked) change(f func(*catalog.Topology)) {
	f(n.in.Conditions.Topology)
	n.in.Conditions.Topology = n.in.Conditions.Topology.WithPaths()
}

func (n *networked) cutPathTo(region string) {
	n.change(func(t *catalog.Topology) {
		for _, health := range t.Health {
			delete(health.Reaches, region)
		}
	})
}

func (n *networked) setExports(t testing.TB, backends ...catalog.Backend) {
	n.store.setExports(t, backends...)
	n.openLanes(n.in.Service)
}

// openLanes gives the remote endpoints slots, and opens their lanes.
func (n *networked) openLanes(s *catalog.Service) {
	for i := range s.Backends {
		b := &s.Backends[i]
		var lanes []catalog.Lane
		var slots []uint8
		for j := 0; b.Region != "us-west" && !b.Set.Headless && j < len(b.Set.Endpoints); j++ {
			b.Set.Endpoints[j].Slot = uint8(j%catalog.MaxSlots + 1)
			slots = append(slots, b.Set.Endpoints[j].Slot)
			if j < n.balancers {
				slots = append(slots, uint8(catalog.MaxSlots+1+j))
			}
		}
		for _, slot := range slots {
			for _, p := range b.Set.Ports {
				target := catalog.LaneTarget{SetKey: catalog.SetKey{Cluster: b.Set.Cluster, Service: s.Name}, Port: p.Number, Slot: slot}
				if p.Protocol != catalog.TCP {
					continue
				}
				if n.lanes[target] == 0 {
					n.lanes[target] = uint16(catalog.FirstLanePort + 2*len(n.lanes))
				}
				lanes = append(lanes, catalog.Lane{Number: n.lanes[target], LaneTarget: target, State: catalog.LaneOpen})
			}
		}
		b.Lanes = catalog.IndexLanes(lanes)[catalog.SetKey{Cluster: b.Set.Cluster, Service: s.Name}]
	}
}

// destination is where an address in a slice leads. Service, Cluster and Port are set for a lane.
type destination struct {
	Local            bool // a pod in this network
	Service, Cluster string
	Port             uint16
	Balancing        bool   // the lane leads to all pods of the cluster
	Broken           string // why the address leads nowhere
}

type targetCounts map[destination]int

// reached counts kube-proxy's distinct targets for a port name by their destination.
func (n *networked) reached(port string) targetCounts {
	seen, counts := map[netip.AddrPort]bool{}, targetCounts{}
	for _, s := range n.in.Facts.Slices {
		for _, p := range s.Ports {
			for _, e := range s.Endpoints {
				if at := netip.AddrPortFrom(addressOf(&e), uint16(*p.Port)); *p.Name == port && *e.Conditions.Ready && !seen[at] {
					seen[at] = true
					counts[n.destination(at)]++
				}
			}
		}
	}
	return counts
}

func (n *networked) destination(at netip.AddrPort) destination {
	if _, isGateway := n.in.Conditions.Topology.Health[at.Addr().String()]; !isGateway && at.Port() < catalog.FirstLanePort {
		return destination{Local: true}
	} else if !isGateway {
		return destination{Broken: "dead gateway"}
	}
	for target, number := range n.lanes {
		if number == at.Port() || number+1 == at.Port() && target.Balances() {
			return destination{Service: target.Service.Name, Cluster: target.Cluster, Port: target.Port, Balancing: target.Balances()}
		}
	}
	return destination{Broken: "unknown lane"}
}

func (n *networked) expectTargets(t *testing.T, port string, want targetCounts) {
	t.Helper()
	n.settle(t)
	if diff := cmp.Diff(want, n.reached(port)); diff != "" {
		t.Errorf("port %s (-want +got):\n%s", port, diff)
	}
}

func (n *networked) setRegionWeights(weights map[string]uint32) {
	n.in.Conditions.Policies = persistent.Of(map[string]catalog.Policy{catalog.DefaultPolicy: {Weights: weights}})
}

func remotePods(n int) catalog.Backend { return backend("east-1@us-east/a", healthy(n)) }

// Three pods in another network are listed as three gateway ports (lanes) for each port of the service.
func TestRemoteEndpointsAreListedAsLanes(t *testing.T) {
	n := newNetworked(t, withPorts(remotePods(3), http, metrics))
	n.expectTargets(t, "http", targetCounts{{Service: "checkout", Cluster: "east-1", Port: 80}: 3})
	n.expectTargets(t, "metrics", targetCounts{{Service: "checkout", Cluster: "east-1", Port: 9090}: 3})
	// The slices list the addresses of gateways, to which the zones and host names of the pods do not apply.
	for _, s := range n.in.Facts.Slices {
		if e := s.Endpoints[0]; s.Labels[LabelSourceNetwork] != "east" || e.Zone != nil || e.Hostname != nil || e.Hints != nil {
			t.Errorf("expected the label of the network, and no zone, host name or hint, found %v", s)
		}
	}
	if c := findCondition(t, n.in.Facts.Import.Status.Conditions, conditionReachable); c.Status != metav1.ConditionTrue {
		t.Errorf("expected the import to be reachable, found %v", c)
	}
}

// Pods in two networks have the same IP addresses. The remote ones are listed as gateway ports, so they still count as separate
// targets.
func TestWeightsHoldAcrossNetworksWithTheSameAddresses(t *testing.T) {
	local, remote := backend(healthyPods(9)), remotePods(9)
	for i := range remote.Set.Endpoints {
		remote.Set.Endpoints[i].Address = local.Set.Endpoints[i].Address
	}
	n := newNetworked(t, local, remote)
	n.setRegionWeights(map[string]uint32{"us-west": 75, "us-east": 25})
	// kube-proxy treats all targets equally, so the slices get 9 local and only 3 remote ones, to give 75 % and 25 %.
	n.expectTargets(t, "http", targetCounts{{Service: "checkout", Cluster: "east-1", Port: 80}: 3, {Local: true}: 9})
}

// Two regions have the same number of pods and the same weight. kube-proxy treats all targets equally, so the EndpointSlices need
// about as many remote targets as local ones. A remote target is a port on one of the two local gateways. Each gateway has one port
// for each of the remote cluster's 32 slots, so many pods share a port.
func TestSharedSlotsKeepTheirWeight(t *testing.T) {
	for _, c := range []struct {
		pods int
		want targetCounts
	}{
		{50, targetCounts{{Service: "checkout", Cluster: "east-1", Port: 80}: 50, {Local: true}: 50}},
		// 32 slots on two gateways give 64 remote targets. 69 local ones are the most that stay within 2 % of an even split.
		{100, targetCounts{{Service: "checkout", Cluster: "east-1", Port: 80}: 64, {Local: true}: 69}},
	} {
		n := newNetworked(t, backend(healthyPods(c.pods)), remotePods(c.pods))
		n.setRegionWeights(map[string]uint32{"us-west": 50, "us-east": 50})
		n.expectTargets(t, "http", c.want)
	}
}

// A route splits traffic between two versions in another network. The slices list gateway ports (lanes) for both.
func TestSplitListsTheLanesOfEachVersion(t *testing.T) {
	n := newNetworked(t, remotePods(9))
	n.settle(t)
	n.split(allClusters, 25, exportSpec("east-1@us-east/a", healthy(5))) // 25 % to v2, which is 3 targets beside the 9 stable ones
	for _, version := range n.in.Service.Versions {
		n.openLanes(version)
	}
	n.expectTargets(t, "http", targetCounts{
		{Service: "checkout", Cluster: "east-1", Port: 80}: 9,
		{Service: "v2", Cluster: "east-1", Port: 80}:       3,
	})
}

// us-west is evacuated. TCP moves to the other network, but UDP stays, because gateways do not carry it.
func TestUDPFailsOverOnlyWithinTheNetwork(t *testing.T) {
	n := newNetworked(t, withPorts(backend("west-1@us-west/a", healthy(2)), http, udp), withPorts(remotePods(3), http, udp))
	n.in.Service.Evacuations = testcatalog.Evacuations("us-west")
	n.expectTargets(t, "http", targetCounts{{Service: "checkout", Cluster: "east-1", Port: 80}: 3})
	n.expectTargets(t, "dns", targetCounts{{Local: true}: 2})
}

// A service in another network gains a port, for which the local gateways have no forwarding port (lane) yet. Its existing port
// keeps its targets.
func TestPortWithoutALaneDoesNotHoldBackTheOthers(t *testing.T) {
	n := newNetworked(t, withPorts(remotePods(2), metrics))
	lanes := n.in.Service.Backends[0].Lanes
	n.setExports(t, withPorts(remotePods(2), http, metrics))
	n.in.Service.Backends[0].Lanes = lanes // the gateways have not opened ports for http yet
	n.expectTargets(t, "metrics", targetCounts{{Service: "checkout", Cluster: "east-1", Port: 9090}: 2})
	n.expectTargets(t, "http", targetCounts{})
}

// The remote pods have IPv6 addresses, but clients connect to the local gateways, which have IPv4 addresses. The import is
// therefore IPv4 only, even in a dual-stack cluster.
func TestFamilyOfALaneIsThatOfTheGateway(t *testing.T) {
	remote := remotePods(2)
	for i := range remote.Set.Endpoints {
		remote.Set.Endpoints[i].Address = ipv6Address(i)
	}
	n := newNetworked(t, remote)
	n.dualStack = true
	n.expectTargets(t, "http", targetCounts{{Service: "checkout", Cluster: "east-1", Port: 80}: 2})
	if ips := n.in.Facts.Import.Spec.IPs; len(ips) != 1 || !netip.MustParseAddr(ips[0]).Is4() {
		t.Errorf("expected only an IPv4 clusterset IP, found %v", ips)
	}
}

// Sixteen pods in us-east are reached through the gateways 192.0.2.1 and 192.0.2.2, with eu-central as the fallback. A change
// has the urgency Dead if no listed target works any more, Flipped if some fail, and otherwise Rest. No write may leave the
// slices empty.
func TestUrgencyOfChangesToGatewaysAndPaths(t *testing.T) {
	for _, c := range []struct {
		name    string
		change  func(*networked)
		urgency Urgency
		writes  bool
		want    targetCounts
	}{
		{
			name: "the tunnel generation rises, which concerns only xDS clients",
			change: func(n *networked) {
				n.change(func(t *catalog.Topology) {
					t.Pools["us-east"].Generation = catalog.TunnelGeneration{Gateways: 1, Clients: 1}
				})
			},
			urgency: Rest,
			want:    targetCounts{{Service: "checkout", Cluster: "east-1", Port: 80}: 16},
		},
		{
			name:    "a gateway is added",
			change:  func(n *networked) { n.setGateways("192.0.2.1", "192.0.2.2", "192.0.2.3") },
			urgency: Rest,
			writes:  true,
			want:    targetCounts{{Service: "checkout", Cluster: "east-1", Port: 80}: 16},
		},
		{
			name:    "a gateway is lost",
			change:  func(n *networked) { n.setGateways("192.0.2.1") },
			urgency: Flipped,
			writes:  true,
			want:    targetCounts{{Service: "checkout", Cluster: "east-1", Port: 80}: 16},
		},
		{
			name:    "all gateways are replaced",
			change:  func(n *networked) { n.setGateways("192.0.2.3") },
			urgency: Dead,
			writes:  true,
			want:    targetCounts{{Service: "checkout", Cluster: "east-1", Port: 80}: 16},
		},
		{
			name:    "the path is cut",
			change:  func(n *networked) { n.cutPathTo("us-east") },
			urgency: Dead,
			writes:  true,
			want:    targetCounts{{Service: "checkout", Cluster: "eu-1", Port: 80}: 2},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newNetworked(t, remotePods(16), backend("eu-1@eu-central/a", healthy(2)))
			n.settle(t)
			c.change(n)
			p := Make(n.in)
			if p.Urgency != c.urgency || c.writes != (len(p.Writes) > 0) {
				t.Errorf("expected urgency %d and writes=%t, found %d and %q", c.urgency, c.writes, p.Urgency, describeWrites(p.Writes))
			}
			sameCluster := c.want[destination{Service: "checkout", Cluster: "east-1", Port: 80}] > 0
			for _, w := range p.Writes {
				if w.Verb != Update && sameCluster {
					t.Errorf("expected the slices to be updated in place, found %q", describeWrites(p.Writes))
				}
				n.apply(t, w)
				if len(n.reached("http")) == 0 {
					t.Fatalf("no endpoint is left after %s", describeWrites([]Write{w}))
				}
			}
			n.expectTargets(t, "http", c.want)
		})
	}
}

// If gateways cannot carry traffic to an exporter in another network, the import's condition Reachable is false and says why.
// The condition is removed when no such exporter is left.
func TestImportSaysWhichClustersAreUnusable(t *testing.T) {
	for _, c := range []struct {
		name            string
		remote          catalog.Backend
		change          func(*networked)
		reason, message string
		want            targetCounts
	}{
		{
			name:    "headless",
			remote:  headless(remotePods(2)),
			reason:  "Headless",
			message: "cluster east-1: gateways cannot carry a headless service",
			want:    targetCounts{},
		},
		{name: "UDP", remote: withPorts(remotePods(2), udp), reason: "UnsupportedProtocol", message: "no TCP port", want: targetCounts{}},
		{
			name:    "no local gateway",
			remote:  remotePods(2),
			change:  func(n *networked) { n.setGateways( /* none */ ) },
			reason:  "NoGateway",
			message: "network west has no ready gateway",
			want:    targetCounts{},
		},
		{
			name:    "no remote gateway",
			remote:  remotePods(2),
			change:  func(n *networked) { n.change(func(t *catalog.Topology) { delete(t.Pools, "us-east") }) },
			reason:  "NoGateway",
			message: "network east has no gateway",
			want:    targetCounts{},
		},
		{
			name:    "no lane",
			remote:  remotePods(2),
			change:  func(n *networked) { n.in.Service.Backends[0].Lanes = nil },
			reason:  "NoLane",
			message: "no open lane",
			want:    targetCounts{},
		},
		{
			// No other cluster exports the service, so the two pods stay listed. The UDP port adds the second reason.
			name:    "a last resort without a path",
			remote:  withPorts(remotePods(2), http, udp),
			change:  func(n *networked) { n.cutPathTo("us-east") },
			reason:  "NoPath,UnsupportedProtocol",
			message: "not UDP or SCTP; cluster east-1: the gateways of network east do not answer",
			want:    targetCounts{{Service: "checkout", Cluster: "east-1", Port: 80}: 2},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newNetworked(t, c.remote)
			if c.change != nil {
				c.change(n)
			}
			n.expectTargets(t, "http", c.want)
			n.expectTargets(t, "dns", targetCounts{}) // the UDP port
			conditions := n.in.Facts.Import.Status.Conditions
			if got := findCondition(t, conditions, conditionReachable); got.Status != metav1.ConditionFalse || got.Reason != c.reason ||
				!strings.Contains(got.Message, c.message) {
				t.Errorf("expected the reason %s and %q, found %v", c.reason, c.message, got)
			}
			if ready := findCondition(t, conditions, "Ready"); ready.Status != metav1.ConditionTrue {
				t.Errorf("expected the import itself to be ready, found %v", ready)
			}
			n.setExports(t, backend(healthyPods(1))) // only the local cluster exports the service now
			n.settle(t)
			if got := meta.FindStatusCondition(n.in.Facts.Import.Status.Conditions, conditionReachable); got != nil {
				t.Errorf("expected no such condition without a remote cluster, found %v", got)
			}
		})
	}
}

// For random pods and gateways, the slices list only open ports of existing gateways. The plans must also converge when pods
// share a gateway port, which settle checks.
func TestPlansWithLanesSettleAndListOnlyWorkingGateways(t *testing.T) {
	// Each letter is a pod: h healthy, d degraded, u unhealthy, x draining.
	pods := rapid.Custom(func(t *rapid.T) string {
		return strings.Repeat(rapid.StringMatching("[hhhdux]{1,3}").Draw(t, "health"), rapid.IntRange(1, 14).Draw(t, "times"))
	})
	rapid.Check(t, func(rt *rapid.T) {
		n := newNetworked(t, remotePods(1))
		n.balancers = rapid.IntRange(0, catalog.MaxBalancingLanes).Draw(rt, "balancing lanes")
		n.setRegionWeights(map[string]uint32{"us-west": rapid.Uint32Range(1, 9).Draw(rt, "weight"), "us-east": 5})
		for range 2 {
			n.setGateways([]string{"192.0.2.1", "192.0.2.2", "192.0.2.3"}[rapid.IntRange(0, 2).Draw(rt, "lost"):]...)
			// us-east is in another network, and has pods in the zones a and b.
			local, a, b := pods.Draw(rt, "local"), pods.Draw(rt, "a"), pods.Draw(rt, "b")
			n.setExports(t, backend("west-1@us-west/a", local), backend("east-1@us-east/a", a+" /b "+b))
			n.settle(t)
			got := n.reached("http") // counts the listed targets by where they lead
			anyServes := strings.Trim(local+a+b, "u") != ""
			if (len(got) > 0) != anyServes || got[destination{Broken: "dead gateway"}] > 0 || got[destination{Broken: "unknown lane"}] > 0 {
				rt.Fatalf("expected working targets, found %+v", got)
			}
		}
	})
}
