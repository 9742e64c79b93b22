package diagnose

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/testing/protocmp"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/eastwest"
	"github.com/federator/federator/internal/eastwest/lanes"
	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/peering/pb"
)

// withNetworks puts eu-central into a second network, with working gateways and lanes, and then
// applies change.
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
					catalog.Gateway{Name: name, Address: netip.AddrFrom4([4]byte{10, 0, 0, name[0]}), Advertise: []string{region + ".example:7445"}})
				t.Health[name] = catalog.GatewayHealth{State: catalog.GatewayReady, Reaches: map[string]bool{"eu-central": true}}
			}
		}
		v.Services = []*catalog.Service{spreadOf("checkout", catalog.Healthy, catalog.Healthy)}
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
	own := snapshotOf[*lanes.Snapshot](v)
	own.Lanes = []catalog.Lane{{
		Number: catalog.FirstLanePort, LaneTarget: catalog.LaneTarget{SetKey: b.Set.SetKey, Port: 80, Slot: 1}, State: state, Since: noon.Add(-age),
	}}
	b.Lanes = catalog.IndexLanes(own.Lanes)[b.Set.SetKey]
}

func loseGateway(ago time.Duration) func(*View, *catalog.Topology) {
	return func(v *View, t *catalog.Topology) {
		t.Health["a"] = catalog.GatewayHealth{State: catalog.GatewayUnreachable}
		snapshotOf[*eastwest.Snapshot](v).Gateways = map[string]eastwest.Probe{"a": {Since: noon.Add(-ago), Error: "connection refused"}}
	}
}

func cutPath(probe eastwest.Probe) func(*View, *catalog.Topology) {
	return func(v *View, t *catalog.Topology) {
		clear(t.Health["a"].Reaches)
		clear(t.Health["b"].Reaches)
		snapshotOf[*eastwest.Snapshot](v).Paths = map[string]eastwest.Probe{"eu-central": probe}
	}
}

var _ = provoke(slices.Concat(gatewayCases(), laneCases())...)

func gatewayCases() []problemCase {
	return []problemCase{
		{"two networks work", withNetworks(func(*View, *catalog.Topology) {}), "", ""},
		{"another network has no gateway", withNetworks(func(_ *View, t *catalog.Topology) { delete(t.Pools, "eu-central") }),
			"error network-without-gateway network gcp", "federator install --context CONTEXT --network gcp"},
		{"this network has no gateway", withNetworks(func(v *View, t *catalog.Topology) { delete(t.Pools, "us-west"); remoteBackend(v).Lanes = nil }),
			"error network-without-gateway network aws", "asia-east, us-west"},
		{"a single named network needs no gateway", withNetworks(func(_ *View, t *catalog.Topology) { t.Networks["eu-central"], t.Pools = "aws", nil }), "", ""},
		{"a load balancer is pending", withNetworks(func(_ *View, t *catalog.Topology) {
			t.Pools["eu-central"].Gateways[0].Advertise, t.Pools["eu-central"].Gateways[1].Advertise = nil, nil
		}), "error gateway-unadvertised gateways of region eu-central", "for a, b, so other networks cannot call"},
		{"one gateway advertises nothing", withNetworks(func(_ *View, t *catalog.Topology) { t.Pools["us-west"].Gateways[1].Advertise = nil }),
			"warning gateway-unadvertised gateways of region us-west", "--advertise"},
		{"a gateway is unreachable", withNetworks(loseGateway(time.Minute)), "warning gateway-unreachable gateway us-west/a", "connection refused"},
		{"a gateway has just stopped", withNetworks(loseGateway(time.Second)), "info gateway-unreachable gateway us-west/a", "on purpose"},
		{"no gateway is ready", withNetworks(func(v *View, t *catalog.Topology) {
			loseGateway(time.Minute)(v, t)
			t.Health["b"] = catalog.GatewayHealth{State: catalog.GatewayDraining}
		}), "error no-ready-gateway gateways of region us-west; warning gateway-unreachable gateway us-west/a", "1 unreachable and 1 draining"},
		{"the gateways have not been probed yet", withNetworks(func(_ *View, t *catalog.Topology) { t.Health = nil }), "", ""},
		{"there is one gateway", withNetworks(func(_ *View, t *catalog.Topology) { t.Pools["us-west"].Gateways = t.Pools["us-west"].Gateways[:1] }),
			"info single-gateway gateways of region us-west", "only a"},
		{"a path is down", withNetworks(cutPath(eastwest.Probe{Since: noon, Error: "gateway a: status 503"})), "error path-down path to region eu-central", "status 503"},
		{"the only gateways of a service are down", withNetworks(func(v *View, t *catalog.Topology) {
			cutPath(eastwest.Probe{Since: noon, Error: "status 503"})(v, t)
			for i := range t.Pools["eu-central"].Gateways {
				t.Pools["eu-central"].Gateways[i].Withdrawn = true
			}
			v.Services[0].Backends = v.Services[0].Backends[1:]
			v.Services[0].Ports = []catalog.Port{{Number: 80, Protocol: catalog.TCP}}
		}), "error path-down path to region eu-central",
			"network gcp has no ready gateway, as region eu-central reports, so clients here use other regions where they can: status 503; " +
				"clients in us-west cannot reach the services that run only behind these gateways: shop/checkout"},
		{"a silent region cannot be probed", withNetworks(func(v *View, t *catalog.Topology) { t.Health, v.region("eu-central").Reach = nil, catalog.Silent }),
			"warning region-silent region eu-central", "cannot be probed"},
		{"a path has not been probed yet", withNetworks(cutPath(eastwest.Probe{Since: noon})), "", ""},
		{"a gateway need not report load", func(v *View) {
			withErrorFailover(v)
			v.XDS = &pb.XDSServer{Clients: []*pb.XDSClient{{Identity: "spiffe://acme.example/ns/federator-system/sa/federator-gateway", LoadReports: "no"}}}
		}, "", ""},
	}
}

func laneCases() []problemCase {
	with := func(change func(*View)) func(*View) {
		return withNetworks(func(v *View, _ *catalog.Topology) { change(v) })
	}
	newSlot := func(v *View) { remoteBackend(v).Set.Endpoints[0].Slot = 2 }
	return []problemCase{
		{"a lane is opening", with(func(v *View) { setLane(v, catalog.LaneOpening, time.Second) }), "", ""},
		{"a lane stays opening", with(func(v *View) { setLane(v, catalog.LaneOpening, time.Minute) }), "warning lanes-missing gateways of region us-west", "shop/checkout"},
		{"a lane is not allotted yet", with(newSlot), "info lanes-missing gateways of region us-west", "wait a few seconds"},
		{"a recovered region allots no lane", with(func(v *View) {
			newSlot(v)
			v.About.NeedsEpoch = true
		}), "error needs-epoch region us-west; warning lanes-missing gateways of region us-west", "fix the other problems"},
		{"all lanes are in use", with(func(v *View) {
			newSlot(v)
			own := snapshotOf[*lanes.Snapshot](v)
			for n := catalog.FirstLanePort + 2; n < catalog.LastLanePort; n += 2 {
				own.Lanes = append(own.Lanes, catalog.Lane{Number: uint16(n), State: catalog.LaneOpen})
			}
		}), "warning lanes-exhausted gateways of region us-west", "nearly all 11264 lanes"},
		{"a remote service is headless", with(func(v *View) { newSlot(v); v.Services[0].Headless = true }),
			"info service-not-tunnelled network aws", "shop/checkout (headless)"},
		{"a remote service has a UDP port", with(func(v *View) { remoteBackend(v).Set.Ports = []catalog.Port{{Protocol: catalog.UDP, Number: 53}} }),
			"info service-not-tunnelled network aws", "shop/checkout (UDP port 53)"},
	}
}

func TestStatusShowsNetworksGatewaysPathsAndLanes(t *testing.T) {
	v := healthyView()
	if s := v.Status(); s.GetTopology() != nil || s.GetRegions()[0].GetNetwork() != "" || slices.Contains(v.check().GetChecked(), "gateways") {
		t.Errorf("expected nothing about networks in a federation without them, found %v", s)
	}
	withNetworks(func(v *View, t *catalog.Topology) {
		loseGateway(time.Minute)(v, t)
		t.Pools["eu-central"].Gateways[1].Withdrawn = true
		remoteBackend(v).Set.Endpoints[0].Slot = 2
	})(v)
	gateway := func(region, network, name, address, state string) *pb.GatewayStatus {
		return &pb.GatewayStatus{Name: name, Region: region, Network: network, Address: address, Advertised: []string{region + ".example:7445"}, State: state}
	}
	lost := gateway("us-west", "aws", "a", "10.0.0.97", "unreachable")
	lost.Error, lost.Since = "connection refused", feature.Timestamp(noon.Add(-time.Minute))
	want := &pb.TopologyStatus{
		Network:  "aws",
		Networks: []*pb.NetworkStatus{{Name: "aws", Regions: []string{"asia-east", "us-west"}}, {Name: "gcp", Regions: []string{"eu-central"}}},
		Gateways: []*pb.GatewayStatus{
			gateway("eu-central", "gcp", "a", "10.0.0.97", "registered"), gateway("eu-central", "gcp", "b", "10.0.0.98", "withdrawn"),
			lost, gateway("us-west", "aws", "b", "10.0.0.98", "ready"),
		},
		Paths: []*pb.PathStatus{{Region: "eu-central", Network: "gcp", State: "up", Gateways: []string{"b"}, RemoteAddresses: []string{"eu-central.example:7445"}}},
		Lanes: &pb.LaneStatus{Region: "us-west", Open: 1, Limit: catalog.MaxLanes, Missing: 1},
	}
	if diff := cmp.Diff(want, v.Status().GetTopology(), protocmp.Transform()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}
