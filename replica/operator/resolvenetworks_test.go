package operator

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/must"
)

// behindGateways returns a server in us-west whose catalog has shop/checkout there and in eu-central. The
// regions are in different networks, and their endpoints have the same address.
func behindGateways(t *testing.T) *Server {
	f := newFixture(t)
	object := func(region string, key catalog.ObjectKey, spec any) catalog.Record {
		text, err := json.Marshal(spec)
		must.OK(f.t, err)
		return catalog.Record{
			Object: &catalog.Object{ObjectKey: key, Spec: text, Version: catalog.ObjectVersion{Generation: 1, Region: region}},
		}
	}
	c := catalog.New("us-west", "elsewhere")
	for region, network := range map[string]string{"us-west": "aws", "eu-central": "gcp"} {
		replica := replicaOf(region, region+"-0", region+"-1")
		checkout := endpointSet(region+"-1", "file", "checkout", "10.1.0.1")
		replica.Network = network
		checkout.Endpoints[0].Slot = 1
		checkout.Ports = append(checkout.Ports, catalog.Port{Name: "stats", Protocol: catalog.UDP, Number: 8125})
		gateway := catalog.Gateway{Address: netip.MustParseAddr("10.1.0.9"), Advertise: []string{region + ".example:7445"}}
		records := []catalog.Record{{Replica: &replica}, {Set: &checkout}, object(region, catalog.GatewayKey(region, "g"), gateway)}
		if region == "us-west" {
			target := catalog.LaneTarget{SetKey: catalog.SetKey{Cluster: "eu-central-1", Service: checkout.Service}, Port: 80, Slot: 1}
			page := catalog.LanePage{Lanes: []catalog.Lane{{Number: catalog.FirstLanePort, LaneTarget: target, State: catalog.LaneOpen}}}
			records = append(records, object(region, catalog.LanePageKey(region, 0), page))
		}
		must.OK(f.t, c.Reset(catalog.Snapshot{Region: region, Version: catalog.Version{Epoch: 1, Seq: 1}, Records: records}, time.Now()))
	}
	c.SetGatewayHealth(map[string]catalog.GatewayHealth{"g": {State: catalog.GatewayReady, Reaches: map[string]bool{"eu-central": true}}})
	f.server.Catalog = c
	f.rewire()
	return f.server
}

// shop/checkout has an endpoint at 10.1.0.1 in each of two networks. xDS clients reach the remote endpoint through a lane, which
// is a port on the local gateway 10.1.0.9. DNS answers only with the endpoint in the client's network.
func TestResolveShowsHowOtherNetworksAreReached(t *testing.T) {
	s := behindGateways(t)
	type destination struct {
		Region, Address, Network, Path string
		Lanes                          []string
	}
	expect := func(request *pb.ResolveRequest, localities []destination, wantTexts ...string) {
		t.Helper()
		request.Service = "shop/checkout"
		r, err := s.Resolve(t.Context(), request)
		if err != nil {
			t.Fatal(err)
		}
		var found []destination
		for _, p := range r.GetPriorities() {
			for _, l := range p.GetLocalities() {
				e := l.GetEndpoints()[0]
				found = append(found, destination{l.GetRegion(), e.GetAddress(), l.GetNetwork(), l.GetPath(), e.GetLanes().GetAddresses()})
			}
		}
		if diff := cmp.Diff(localities, found); diff != "" {
			t.Errorf("%v: localities (-want +got):\n%s", request, diff)
		}
		if diff := cmp.Diff([]string{"10.1.0.1"}, r.GetDnsAnswers()); diff != "" {
			t.Errorf("%v: DNS answers (-want +got):\n%s", request, diff)
		}
		for _, want := range wantTexts {
			if text := strings.Join(r.GetExplanation(), "\n"); !strings.Contains(text, want) {
				t.Errorf("%v: the explanation lacks %q:\n%s", request, want, text)
			}
		}
	}
	// The replica is in us-west (network aws), and eu-central is in gcp. Only the TCP port http has a lane; 8125/UDP cannot have one.
	local := []destination{{Region: "us-west", Address: "10.1.0.1"}}
	both := []destination{
		local[0],
		{Region: "eu-central", Address: "10.1.0.1", Network: "gcp", Path: "up", Lanes: []string{"10.1.0.9:10240"}},
	}
	// The replica does not probe the gateways of gcp. It assumes that they work, and lists no lanes for them.
	fromEurope := []destination{
		{Region: "eu-central", Address: "10.1.0.1"},
		{Region: "us-west", Address: "10.1.0.1", Network: "aws", Path: "up"},
	}
	expect(&pb.ResolveRequest{}, both, "clients that use only DNS cannot use a gateway", "they get only us-west/a (100 %)",
		"port 8125/UDP gets no endpoints")
	expect(&pb.ResolveRequest{Port: "http"}, both)
	expect(&pb.ResolveRequest{From: "eu-central"}, fromEurope, "assumed to work")

	// The replica now runs in Kubernetes.
	s.Explainer.VIPs = func(catalog.ServiceName) []netip.Addr { return nil }
	expect(&pb.ResolveRequest{}, both, "DNS answers with the clusterset IP")

	// The local gateway no longer reaches eu-central.
	s.Catalog.SetGatewayHealth(map[string]catalog.GatewayHealth{"g": {State: catalog.GatewayReady}})
	expect(&pb.ResolveRequest{}, local, "the gateways of network aws cannot reach those of network gcp")
}

// A pinned DNS name selects the endpoints of one region. DNS clients cannot reach eu-central, which is in another network, so
// its name is not listed.
func TestServicesListsNoPinnedNameOfAnotherNetwork(t *testing.T) {
	r, err := behindGateways(t).Services(t.Context(), &pb.ServicesRequest{})
	if err != nil {
		t.Fatal(err)
	}
	if names := fmt.Sprint(r.GetServices()[0].GetDnsNames()); strings.Contains(names, "eu-central") ||
		!strings.Contains(names, "us-west.region") {
		t.Errorf("expected a name for us-west and none for eu-central, found %s", names)
	}
}
