package imports

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"pgregory.net/rapid"

	"github.com/federator/federator/federation/catalog"
)

var udp = catalog.Port{Name: "dns", Protocol: catalog.UDP, Number: 53}

// networked is a store in which us-east and eu-central are in other networks than us-west.
type networked struct {
	*store
	lanes map[catalog.LaneTarget]uint16
}

func newNetworked(t testing.TB, backends ...catalog.Backend) *networked {
	n := &networked{store: newStore(t), lanes: map[catalog.LaneTarget]uint16{}}
	n.gateways("192.0.2.1", "192.0.2.2")
	n.exported(t, backends...)
	return n
}

// gateways sets the local gateways, which are ready and reach both remote regions.
func (n *networked) gateways(addresses ...string) {
	t := catalog.Topology{
		Region: "us-west", Networks: map[string]string{"us-west": "west", "us-east": "east", "eu-central": "eu"},
		Pools: map[string]*catalog.GatewayPool{}, Health: map[string]catalog.GatewayHealth{},
	}
	for _, region := range []string{"us-east", "eu-central"} {
		t.Pools[region] = &catalog.GatewayPool{Region: region, Gateways: []catalog.Gateway{{Name: "remote", Advertise: []string{region + ".example:7445"}}}}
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

func (n *networked) cut(region string) {
	n.change(func(t *catalog.Topology) {
		for _, health := range t.Health {
			delete(health.Reaches, region)
		}
	})
}

func (n *networked) exported(t testing.TB, backends ...catalog.Backend) {
	n.store.exported(t, backends...)
	n.openLanes(n.in.Service)
}

// openLanes gives the remote endpoints slots, and opens their lanes.
func (n *networked) openLanes(s *catalog.Service) {
	for i := range s.Backends {
		b := &s.Backends[i]
		var lanes []catalog.Lane
		for j := 0; b.Region != "us-west" && !b.Set.Headless && j < len(b.Set.Endpoints); j++ {
			b.Set.Endpoints[j].Slot = uint8(j%catalog.MaxSlots + 1)
			for _, p := range b.Set.Ports {
				target := catalog.LaneTarget{SetKey: catalog.SetKey{Cluster: b.Set.Cluster, Service: s.Name}, Port: p.Number, Slot: b.Set.Endpoints[j].Slot}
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

// reached counts kube-proxy's distinct targets for a port name by where they lead: "local" for a pod,
// or SERVICE@CLUSTER:PORT for a lane.
func (n *networked) reached(port string) string {
	seen, counts := map[netip.AddrPort]bool{}, map[string]int{}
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
	var words []string
	for _, to := range slices.Sorted(maps.Keys(counts)) {
		words = append(words, fmt.Sprint(counts[to], " ", to))
	}
	return strings.Join(words, ", ")
}

func (n *networked) destination(at netip.AddrPort) string {
	if _, isGateway := n.in.Conditions.Topology.Health[at.Addr().String()]; !isGateway && at.Port() < catalog.FirstLanePort {
		return "local"
	} else if !isGateway {
		return "dead gateway"
	}
	for target, number := range n.lanes {
		if number == at.Port() {
			return fmt.Sprintf("%s@%s:%d", target.Service.Name, target.Cluster, target.Port)
		}
	}
	return "unknown lane"
}

func (n *networked) expect(t *testing.T, port, want string) {
	t.Helper()
	n.settle(t)
	if got := n.reached(port); got != want {
		t.Errorf("port %s: expected %q, found %q", port, want, got)
	}
}

func (n *networked) weigh(weights map[string]uint32) {
	n.in.Conditions.Policies = map[string]catalog.Policy{catalog.DefaultPolicy: {Weights: weights}}
}

func remotePods(n int) catalog.Backend { return backend("east-1@us-east/a " + strings.Repeat("h", n)) }

func TestRemoteEndpointsAreListedAsLanes(t *testing.T) {
	n := newNetworked(t, withPorts(remotePods(3), http, metrics))
	n.expect(t, "http", "3 checkout@east-1:80")
	n.expect(t, "metrics", "3 checkout@east-1:9090")
	for _, s := range n.in.Facts.Slices {
		if e := s.Endpoints[0]; s.Labels[LabelSourceNetwork] != "east" || e.Zone != nil || e.Hostname != nil || e.Hints != nil {
			t.Errorf("expected the label of the network, and no zone, host name or hint, found %v", s)
		}
	}
	if c := find(t, n.in.Facts.Import.Status.Conditions, conditionReachable); c.Status != metav1.ConditionTrue {
		t.Errorf("expected the import to be reachable, found %v", c)
	}
}

func TestWeightsHoldAcrossNetworksWithTheSameAddresses(t *testing.T) {
	local, remote := backend(healthyPods(9)), remotePods(9)
	for i := range remote.Set.Endpoints {
		remote.Set.Endpoints[i].Address = local.Set.Endpoints[i].Address
	}
	n := newNetworked(t, local, remote)
	n.weigh(map[string]uint32{"us-west": 75, "us-east": 25})
	n.expect(t, "http", "3 checkout@east-1:80, 9 local")
}

func TestSharedSlotsKeepTheirWeight(t *testing.T) {
	for _, c := range []struct {
		pods int
		want string
	}{
		{50, "50 checkout@east-1:80, 50 local"},
		{100, "64 checkout@east-1:80, 69 local"}, // 32 slots on two gateways, and an error below 2 %
	} {
		n := newNetworked(t, backend(healthyPods(c.pods)), remotePods(c.pods))
		n.weigh(map[string]uint32{"us-west": 50, "us-east": 50})
		n.expect(t, "http", c.want)
	}
}

func TestSplitListsTheLanesOfEachVersion(t *testing.T) {
	n := newNetworked(t, remotePods(9))
	n.settle(t)
	n.split("", 25, "east-1@us-east/a hhhhh")
	for _, version := range n.in.Service.Versions {
		n.openLanes(version)
	}
	n.expect(t, "http", "9 checkout@east-1:80, 3 v2@east-1:80")
}

func TestUDPFailsOverOnlyWithinTheNetwork(t *testing.T) {
	n := newNetworked(t, withPorts(backend("west-1@us-west/a hh"), http, udp), withPorts(remotePods(3), http, udp))
	n.in.Conditions.Evacuations = map[string]catalog.Evacuation{"us-west": {Region: "us-west"}}
	n.expect(t, "http", "3 checkout@east-1:80")
	n.expect(t, "dns", "2 local")
}

func TestPortWithoutALaneDoesNotHoldBackTheOthers(t *testing.T) {
	n := newNetworked(t, withPorts(remotePods(2), metrics))
	lanes := n.in.Service.Backends[0].Lanes
	n.exported(t, withPorts(remotePods(2), http, metrics))
	n.in.Service.Backends[0].Lanes = lanes
	n.expect(t, "metrics", "2 checkout@east-1:9090")
	n.expect(t, "http", "")
}

func TestFamilyOfALaneIsThatOfTheGateway(t *testing.T) {
	remote := remotePods(2)
	for i := range remote.Set.Endpoints {
		remote.Set.Endpoints[i].Address = ipv6Address(i)
	}
	n := newNetworked(t, remote)
	n.dual = true
	n.expect(t, "http", "2 checkout@east-1:80")
	if ips := n.in.Facts.Import.Spec.IPs; len(ips) != 1 || !netip.MustParseAddr(ips[0]).Is4() {
		t.Errorf("expected only an IPv4 clusterset IP, found %v", ips)
	}
}

func TestUrgencyOfChangesToGatewaysAndPaths(t *testing.T) {
	for _, c := range []struct {
		name    string
		change  func(*networked)
		urgency Urgency
		writes  bool
		want    string
	}{
		{"the generation rises", func(n *networked) {
			n.change(func(t *catalog.Topology) {
				t.Pools["us-east"].Generation = catalog.TunnelGeneration{Gateways: 1, Clients: 1}
			})
		}, Rest, false, "16 checkout@east-1:80"},
		{"a gateway is added", func(n *networked) { n.gateways("192.0.2.1", "192.0.2.2", "192.0.2.3") }, Rest, true, "16 checkout@east-1:80"},
		{"a gateway is lost", func(n *networked) { n.gateways("192.0.2.1") }, Flipped, true, "16 checkout@east-1:80"},
		{"all gateways are replaced", func(n *networked) { n.gateways("192.0.2.3") }, Dead, true, "16 checkout@east-1:80"},
		{"the path is cut", func(n *networked) { n.cut("us-east") }, Dead, true, "2 checkout@eu-1:80"},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newNetworked(t, remotePods(16), backend("eu-1@eu-central/a hh"))
			n.settle(t)
			c.change(n)
			p := Make(n.in)
			if p.Urgency != c.urgency || c.writes != (len(p.Writes) > 0) {
				t.Errorf("expected urgency %d and writes=%t, found %d and %q", c.urgency, c.writes, p.Urgency, describeWrites(p.Writes))
			}
			for _, w := range p.Writes {
				if w.Verb != Update && strings.Contains(c.want, "east-1") {
					t.Errorf("expected the slices to be updated in place, found %q", describeWrites(p.Writes))
				}
				if n.apply(t, w); n.reached("http") == "" {
					t.Fatalf("no endpoint is left after %s", describeWrites([]Write{w}))
				}
			}
			n.expect(t, "http", c.want)
		})
	}
}

func TestImportSaysWhichClustersAreUnusable(t *testing.T) {
	for _, c := range []struct {
		name                  string
		remote                catalog.Backend
		change                func(*networked)
		reason, message, want string
	}{
		{"headless", headless(remotePods(2)), nil, "Headless", "cluster east-1: gateways cannot carry a headless service", ""},
		{"UDP", withPorts(remotePods(2), udp), nil, "UnsupportedProtocol", "no TCP port", ""},
		{"no local gateway", remotePods(2), func(n *networked) { n.gateways() }, "NoGateway", "network west has no ready gateway", ""},
		{"no remote gateway", remotePods(2), func(n *networked) { n.change(func(t *catalog.Topology) { delete(t.Pools, "us-east") }) },
			"NoGateway", "network east has no gateway", ""},
		{"no lane", remotePods(2), func(n *networked) { n.in.Service.Backends[0].Lanes = nil }, "NoLane", "no open lane", ""},
		{"a last resort without a path", withPorts(remotePods(2), http, udp), func(n *networked) { n.cut("us-east") },
			"NoPath,UnsupportedProtocol", "not UDP or SCTP; cluster east-1: the gateways of network east do not answer", "2 checkout@east-1:80"},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newNetworked(t, c.remote)
			if c.change != nil {
				c.change(n)
			}
			n.expect(t, "http", c.want)
			n.expect(t, "dns", "")
			conditions := n.in.Facts.Import.Status.Conditions
			if got := find(t, conditions, conditionReachable); got.Status != metav1.ConditionFalse || got.Reason != c.reason || !strings.Contains(got.Message, c.message) {
				t.Errorf("expected the reason %s and %q, found %v", c.reason, c.message, got)
			}
			if ready := find(t, conditions, "Ready"); ready.Status != metav1.ConditionTrue {
				t.Errorf("expected the import itself to be ready, found %v", ready)
			}
			n.exported(t, backend(healthyPods(1)))
			n.settle(t)
			if got := meta.FindStatusCondition(n.in.Facts.Import.Status.Conditions, conditionReachable); got != nil {
				t.Errorf("expected no such condition without a remote cluster, found %v", got)
			}
		})
	}
}

// settle fails if the plans keep changing, which shared slots could cause.
func TestPlansWithLanesSettleAndListOnlyWorkingGateways(t *testing.T) {
	pods := rapid.Custom(func(t *rapid.T) string {
		return strings.Repeat(rapid.StringMatching("[hhhdux]{1,3}").Draw(t, "health"), rapid.IntRange(1, 14).Draw(t, "times"))
	})
	rapid.Check(t, func(rt *rapid.T) {
		n := newNetworked(t, remotePods(1))
		n.weigh(map[string]uint32{"us-west": rapid.Uint32Range(1, 9).Draw(rt, "weight"), "us-east": 5})
		for range 2 {
			n.gateways([]string{"192.0.2.1", "192.0.2.2", "192.0.2.3"}[rapid.IntRange(0, 2).Draw(rt, "lost"):]...)
			n.exported(t, backend("west-1@us-west/a "+pods.Draw(rt, "local")), backend("east-1@us-east/a "+pods.Draw(rt, "a")+" /b "+pods.Draw(rt, "b")))
			n.settle(t)
			if got := n.reached("http"); got == "" || strings.Contains(got, "dead") || strings.Contains(got, "unknown") {
				rt.Fatalf("expected working targets, found %q", got)
			}
		}
	})
}
