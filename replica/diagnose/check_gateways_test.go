package diagnose

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/testing/protocmp"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/mesh/eastwest"
	"github.com/federator/federator/mesh/eastwest/lanes"
)

// withNetworks puts eu-central into a second network, with working gateways, and then applies change. The remote endpoint has slot
// 1 and an open lane, which is the port on the local gateways that leads to that slot.
func withNetworks(change func(*View, *catalog.Topology)) func(*View) {
	return func(v *View) {
		t := &catalog.Topology{
			Region: "us-west", Networks: map[string]string{"us-west": "aws", "asia-east": "aws", "eu-central": "gcp"},
			Pools: map[string]*catalog.GatewayPool{}, Health: map[string]catalog.GatewayHealth{},
		}
		for _, region := range []string{"us-west", "eu-central"} {
			t.Pools[region] = &catalog.GatewayPool{Region: region}
			for _, name := range []string{"a", "b"} {
				t.Pools[region].Gateways = append(t.Pools[region].Gateways,
					catalog.Gateway{
						Name:      name,
						Address:   netip.AddrFrom4([4]byte{10, 0, 0, name[0]}),
						Advertise: []string{region + ".example:7445"},
					})
				t.Health[name] = catalog.GatewayHealth{State: catalog.GatewayReady, Reaches: map[string]bool{"eu-central": true}}
			}
		}
		v.Services = []*catalog.Service{twoRegionService("checkout", catalog.Healthy, catalog.Healthy)}
		remoteBackend(v).Set.Endpoints[0].Slot = 1
		setLane(v, catalog.LaneOpen, time.Hour)
		change(v, t)
		v.Conditions.Topology = t.WithPaths()
	}
}

func remoteBackend(v *View) *catalog.Backend { return &v.Services[0].Backends[1] }

// setLane gives the only lane a state that it has had for a while.
func setLane(v *View, state catalog.LaneState, age time.Duration) {
	b := remoteBackend(v)
	snapshot := snapshotOf[*lanes.Snapshot](v)
	snapshot.Lanes = []catalog.Lane{{
		Number: catalog.FirstLanePort, LaneTarget: catalog.LaneTarget{SetKey: b.Set.SetKey, Port: 80, Slot: 1}, State: state,
		Since: noon.Add(-age),
	}}
	b.Lanes = catalog.IndexLanes(snapshot.Lanes)[b.Set.SetKey]
}

// loseGateway makes the local gateway a unreachable since ago.
func loseGateway(ago time.Duration) func(*View, *catalog.Topology) {
	return func(v *View, t *catalog.Topology) {
		t.Health["a"] = catalog.GatewayHealth{State: catalog.GatewayUnreachable}
		snapshotOf[*eastwest.Snapshot](v).Gateways = map[string]eastwest.Probe{"a": {Since: noon.Add(-ago), Error: "connection refused"}}
	}
}

// cutPath makes both local gateways fail to reach eu-central, with probe as the last result.
func cutPath(probe eastwest.Probe) func(*View, *catalog.Topology) {
	return func(v *View, t *catalog.Topology) {
		clear(t.Health["a"].Reaches)
		clear(t.Health["b"].Reaches)
		snapshotOf[*eastwest.Snapshot](v).Paths = map[string]eastwest.Probe{"eu-central": probe}
	}
}

var _ = registerCases(slices.Concat(gatewayCases(), laneCases())...)

func gatewayCases() []problemCase {
	return []problemCase{{
		name:  "two networks work",
		setup: withNetworks(func(*View, *catalog.Topology) {}),
	}, {
		name:     "another network has no gateway",
		setup:    withNetworks(func(_ *View, t *catalog.Topology) { delete(t.Pools, "eu-central") }),
		want:     []finding{{Severity: "error", Code: "network-without-gateway", Subject: "network gcp"}},
		wantText: "federator install --context CONTEXT --network gcp",
	}, {
		name: "this network has no gateway",
		setup: withNetworks(func(v *View, t *catalog.Topology) {
			delete(t.Pools, "us-west")
			remoteBackend(v).Lanes = nil
		}),
		want:     []finding{{Severity: "error", Code: "network-without-gateway", Subject: "network aws"}},
		wantText: "asia-east, us-west",
	}, {
		name:  "a single named network needs no gateway",
		setup: withNetworks(func(_ *View, t *catalog.Topology) { t.Networks["eu-central"], t.Pools = "aws", nil }),
	}, {
		name: "a load balancer is pending",
		setup: withNetworks(func(_ *View, t *catalog.Topology) {
			t.Pools["eu-central"].Gateways[0].Advertise = nil
			t.Pools["eu-central"].Gateways[1].Advertise = nil
		}),
		want:     []finding{{Severity: "error", Code: "gateway-unadvertised", Subject: "gateways of region eu-central"}},
		wantText: "for a, b, so other networks cannot call",
	}, {
		name:     "one gateway advertises nothing",
		setup:    withNetworks(func(_ *View, t *catalog.Topology) { t.Pools["us-west"].Gateways[1].Advertise = nil }),
		want:     []finding{{Severity: "warning", Code: "gateway-unadvertised", Subject: "gateways of region us-west"}},
		wantText: "--advertise",
	}, {
		name:     "a gateway is unreachable",
		setup:    withNetworks(loseGateway(time.Minute)),
		want:     []finding{{Severity: "warning", Code: "gateway-unreachable", Subject: "gateway us-west/a"}},
		wantText: "connection refused",
	}, {
		name:     "a gateway has just stopped",
		setup:    withNetworks(loseGateway(time.Second)),
		want:     []finding{{Severity: "info", Code: "gateway-unreachable", Subject: "gateway us-west/a"}},
		wantText: "on purpose",
	}, {
		name: "no gateway is ready",
		setup: withNetworks(func(v *View, t *catalog.Topology) {
			loseGateway(time.Minute)(v, t)
			t.Health["b"] = catalog.GatewayHealth{State: catalog.GatewayDraining}
		}),
		want: []finding{
			{Severity: "error", Code: "no-ready-gateway", Subject: "gateways of region us-west"},
			{Severity: "warning", Code: "gateway-unreachable", Subject: "gateway us-west/a"},
		},
		wantText: "1 unreachable and 1 draining",
	}, {
		name:  "the gateways have not been probed yet",
		setup: withNetworks(func(_ *View, t *catalog.Topology) { t.Health = nil }),
	}, {
		name:     "there is one gateway",
		setup:    withNetworks(func(_ *View, t *catalog.Topology) { t.Pools["us-west"].Gateways = t.Pools["us-west"].Gateways[:1] }),
		want:     []finding{{Severity: "info", Code: "single-gateway", Subject: "gateways of region us-west"}},
		wantText: "only a",
	}, {
		name:     "a path is down",
		setup:    withNetworks(cutPath(eastwest.Probe{Since: noon, Error: "gateway a: status 503"})),
		want:     []finding{{Severity: "error", Code: "path-down", Subject: "path to region eu-central"}},
		wantText: "status 503",
	}, {
		name: "the only gateways of a service are down",
		setup: withNetworks(func(v *View, t *catalog.Topology) {
			cutPath(eastwest.Probe{Since: noon, Error: "status 503"})(v, t)
			for i := range t.Pools["eu-central"].Gateways {
				t.Pools["eu-central"].Gateways[i].Withdrawn = true
			}
			v.Services[0].Backends = v.Services[0].Backends[1:]
			v.Services[0].Ports = []catalog.Port{{Number: 80, Protocol: catalog.TCP}}
		}),
		want: []finding{{Severity: "error", Code: "path-down", Subject: "path to region eu-central"}},
		wantText: "network gcp has no ready gateway, as region eu-central reports, so clients here use other regions where they can: status 503; " +
			"clients in us-west cannot reach the services that run only behind these gateways: shop/checkout",
	}, {
		name:     "a silent region cannot be probed",
		setup:    withNetworks(func(v *View, t *catalog.Topology) { t.Health, v.region("eu-central").Reach = nil, catalog.Silent }),
		want:     []finding{{Severity: "warning", Code: "region-silent", Subject: "region eu-central"}},
		wantText: "cannot be probed",
	}, {
		name:  "a path has not been probed yet",
		setup: withNetworks(cutPath(eastwest.Probe{Since: noon})),
	}, {
		name: "a gateway need not report load",
		setup: func(v *View) {
			withErrorFailover(v)
			v.XDS = &pb.XDSServer{
				Clients: []*pb.XDSClient{{Identity: "spiffe://acme.example/ns/federator-system/sa/federator-gateway", LoadReports: "no"}},
			}
		},
	}}
}

func laneCases() []problemCase {
	with := func(change func(*View)) func(*View) {
		return withNetworks(func(v *View, _ *catalog.Topology) { change(v) })
	}
	newSlot := func(v *View) { remoteBackend(v).Set.Endpoints[0].Slot = 2 } // only slot 1 has a lane
	return []problemCase{{
		name:  "a lane is opening",
		setup: with(func(v *View) { setLane(v, catalog.LaneOpening, time.Second) }),
	}, {
		name:     "a lane stays opening",
		setup:    with(func(v *View) { setLane(v, catalog.LaneOpening, time.Minute) }),
		want:     []finding{{Severity: "warning", Code: "lanes-missing", Subject: "gateways of region us-west"}},
		wantText: "shop/checkout",
	}, {
		name:     "a lane is not allotted yet",
		setup:    with(newSlot),
		want:     []finding{{Severity: "info", Code: "lanes-missing", Subject: "gateways of region us-west"}},
		wantText: "wait a few seconds",
	}, {
		name: "a recovered region allots no lane",
		setup: with(func(v *View) {
			newSlot(v)
			v.About.NeedsEpoch = true
		}),
		want: []finding{
			{Severity: "error", Code: "needs-epoch", Subject: "region us-west"},
			{Severity: "warning", Code: "lanes-missing", Subject: "gateways of region us-west"},
		},
		wantText: "fix the other problems",
	}, {
		name: "all lanes are in use",
		setup: with(func(v *View) {
			newSlot(v)
			snapshot := snapshotOf[*lanes.Snapshot](v)
			for n := catalog.FirstLanePort + 2; n < catalog.LastLanePort; n += 2 {
				snapshot.Lanes = append(snapshot.Lanes, catalog.Lane{Number: uint16(n), State: catalog.LaneOpen})
			}
		}),
		want:     []finding{{Severity: "warning", Code: "lanes-exhausted", Subject: "gateways of region us-west"}},
		wantText: "nearly all 11264 lanes",
	}, {
		name: "a remote service is headless",
		setup: with(func(v *View) {
			newSlot(v)
			v.Services[0].Headless = true
		}),
		want:     []finding{{Severity: "info", Code: "service-not-tunnelled", Subject: "network aws"}},
		wantText: "shop/checkout (headless)",
	}, {
		name:     "a remote service has a UDP port",
		setup:    with(func(v *View) { remoteBackend(v).Set.Ports = []catalog.Port{{Protocol: catalog.UDP, Number: 53}} }),
		want:     []finding{{Severity: "info", Code: "service-not-tunnelled", Subject: "network aws"}},
		wantText: "shop/checkout (UDP port 53)",
	}}
}

// Status has a topology only if there are several networks. withNetworks puts us-west into aws and eu-central into gcp, each
// with the gateways a and b.
func TestStatusShowsNetworksGatewaysPathsAndLanes(t *testing.T) {
	v := healthyView()
	if s := v.Status(); s.GetTopology() != nil || s.GetRegions()[0].GetNetwork() != "" {
		t.Errorf("expected nothing about networks in a federation without them, found %v", s)
	}

	// With two networks, the local gateway a is unreachable, and the remote gateway b is withdrawn.
	withNetworks(func(v *View, t *catalog.Topology) {
		loseGateway(time.Minute)(v, t)
		t.Pools["eu-central"].Gateways[1].Withdrawn = true
		remoteBackend(v).Set.Endpoints[0].Slot = 2 // only slot 1 has a lane, so one lane is missing
	})(v)
	gateway := func(region, network, name, address, state string) *pb.GatewayStatus {
		return &pb.GatewayStatus{
			Name:       name,
			Region:     region,
			Network:    network,
			Address:    address,
			Advertised: []string{region + ".example:7445"},
			State:      state,
		}
	}
	// The last byte of a gateway's address is the ASCII code of its name.
	lost := gateway("us-west", "aws", "a", "10.0.0.97", "unreachable")
	lost.Error = "connection refused"
	lost.Since = feature.Timestamp(noon.Add(-time.Minute))
	// asia-east is in aws too, without gateways of its own. Only local gateways show their health; remote ones are just "registered".
	// The path lists the local gateways that reach eu-central, which leaves b.
	want := &pb.TopologyStatus{
		Network: "aws",
		Networks: []*pb.NetworkStatus{
			{Name: "aws", Regions: []string{"asia-east", "us-west"}},
			{Name: "gcp", Regions: []string{"eu-central"}},
		},
		Gateways: []*pb.GatewayStatus{
			gateway("eu-central", "gcp", "a", "10.0.0.97", "registered"), gateway("eu-central", "gcp", "b", "10.0.0.98", "withdrawn"),
			lost, gateway("us-west", "aws", "b", "10.0.0.98", "ready"),
		},
		Paths: []*pb.PathStatus{{
			Region:          "eu-central",
			Network:         "gcp",
			State:           "up",
			Gateways:        []string{"b"},
			RemoteAddresses: []string{"eu-central.example:7445"},
		}},
		Lanes: &pb.LaneStatus{Region: "us-west", Open: 1, Limit: catalog.MaxLanes, Missing: 1},
	}
	if diff := cmp.Diff(want, v.Status().GetTopology(), protocmp.Transform()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
