package xdsserver

import (
	"encoding/json"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/federator/federator/bootstrap"
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/mesh/eastwest/eastwestxds"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

func testGateway() eastwestxds.Gateway {
	return eastwestxds.Gateway{Name: "g", Address: netip.MustParseAddr("192.0.2.9"), Advertise: []string{"gateway.example.com:7445"}}
}

// nodeOfGateway returns the node in the bootstrap of a gateway.
func nodeOfGateway(t testing.TB, g eastwestxds.Gateway) *corev3.Node {
	node := &corev3.Node{}
	bootstrap := (&bootstrap.Config{TrustDomain: trustDomain}).Gateway(g, "/s", netip.MustParseAddrPort("127.0.0.1:7448"))
	if err := protojson.Unmarshal([]byte(ir.AsJSON(bootstrap["node"])), node); err != nil {
		t.Fatal(err)
	}
	return node
}

// newGatewayReplica has two services with two endpoints each, and knows the region far in another network.
func newGatewayReplica(t testing.TB) *replica {
	r := newReplica(t, 2, 2)
	r.GatewayNamespace = "shop"
	for n := range 2 {
		set := r.set(n)
		set.Endpoints = slices.Clone(set.Endpoints)
		set.Endpoints[0].Slot, set.Endpoints[1].Slot = 1, 2
		r.put(catalog.Record{Set: set})
	}
	far := catalog.Snapshot{Region: "far", Version: catalog.Version{Epoch: 1, Seq: 1}, Records: []catalog.Record{{Replica: &catalog.Replica{Name: "b", Region: "far", Network: "other"}}}}
	if err := r.Catalog.Reset(far, time.Now()); err != nil {
		t.Fatal(err)
	}
	r.take(r.watch.Take())
	return r
}

const firstExport, secondExport = "s00000.n.c.export:80", "s00001.n.c.export:80"

func acknowledge(k translate.Kind, nonce uint64) request { return request{url: k.URL(), nonce: nonce} }

func TestAGatewayIsListedWhenItHasAcceptedItsConfiguration(t *testing.T) {
	r := newGatewayReplica(t)
	c := r.connect(catalog.GatewayAccount, true)
	r.expect(c, "CDS 0.n.c.export:80 1.n.c.export:80 tunnel_far tunnel_far/attempts tunnel_far/gateways tunnel_far/gateways/patient tunnel_far/probes tunnel_far/relay; EDS 0.n.c.export:80 1.n.c.export:80; LDS probe tunnel; RDS probe tunnel",
		request{node: nodeOfGateway(t, testGateway()), url: translate.CDS.URL()}, request{url: translate.EDS.URL(), names: []string{firstExport, secondExport}},
		ask(translate.LDS), request{url: translate.RDS.URL(), names: []string{eastwestxds.ProbeName, eastwestxds.TunnelName}})
	if r.expect(c, "", acknowledge(translate.CDS, 1), acknowledge(translate.EDS, 1), acknowledge(translate.LDS, 1)); len(r.Gateways()) > 0 {
		t.Errorf("expected no gateway before it has its routes, found %v", r.Gateways())
	}
	r.expect(c, "LDS status", acknowledge(translate.RDS, 1))
	if listed := r.Gateways(); len(listed) != 1 || listed[0].Cluster != "c" || listed[0].Identity != r.GatewayIdentity() || len(r.GatewaysChanged()) == 0 {
		t.Fatalf("expected the gateway and a signal, found %v", listed)
	}
	r.expect(c, "", acknowledge(translate.LDS, 2))

	// Endpoints change one resource, and a new export changes no listener or route.
	r.shrink(1)
	r.expect(c, "EDS 1.n.c.export:80")
	added := r.set(0)
	added.Service.Name = "s00007"
	r.put(catalog.Record{Set: added})
	r.expect(c, "CDS 7.n.c.export:80")

	versions := map[string]string{}
	for name, have := range c.subscriptions[translate.LDS].held {
		versions[name] = have.version
	}
	<-r.GatewaysChanged()
	if r.removeClient(c); len(r.Gateways()) > 0 || len(r.GatewaysChanged()) == 0 {
		t.Errorf("expected a signal and no gateway after its stream has ended, found %v", r.Gateways())
	}
	// The status listener stays open when the gateway reconnects.
	r.expect(r.connect(catalog.GatewayAccount, true), "LDS", request{node: nodeOfGateway(t, testGateway()), url: translate.LDS.URL(), versions: versions})
	if len(r.Gateways()) != 1 {
		t.Error("expected the gateway to be listed again at once")
	}
}

func TestInvalidGatewaysAreRefused(t *testing.T) {
	r := newGatewayReplica(t)
	refused := func(account string, g eastwestxds.Gateway, want string) {
		t.Helper()
		if _, err := r.connect(account, true).handle(request{node: nodeOfGateway(t, g), url: translate.CDS.URL()}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("expected an error with %q, found %v", want, err)
		}
	}
	refused("frontend", testGateway(), "federator svid issue shop/federator-gateway")
	for want, change := range map[string]func(*eastwestxds.Gateway){
		"gateway name":        func(g *eastwestxds.Gateway) { g.Name = "a/b" },
		"gateway address":     func(g *eastwestxds.Gateway) { g.Address = netip.IPv4Unspecified() },
		"expected HOST:PORT":  func(g *eastwestxds.Gateway) { g.Advertise = []string{"gateway.example.com"} },
		`address "0.0.0.0:1"`: func(g *eastwestxds.Gateway) { g.Advertise = []string{"0.0.0.0:1"} },
		"at most 8":           func(g *eastwestxds.Gateway) { g.Advertise = slices.Repeat(g.Advertise, 9) },
		"is not in region r":  func(g *eastwestxds.Gateway) { g.Cluster = "elsewhere" },
	} {
		g := testGateway()
		change(&g)
		refused(catalog.GatewayAccount, g, want)
	}
	r.GatewayNamespace = "other"
	refused(catalog.GatewayAccount, testGateway(), "must have the identity")
}

func TestAnExportRuleClosesTheTunnelToASet(t *testing.T) {
	r := newGatewayReplica(t)
	rule := ir.AsJSON(catalog.ExportRule{Services: []string{"n/s00001"}, Clusters: []string{"elsewhere"}})
	r.put(catalog.Record{Object: &catalog.Object{
		ObjectKey: catalog.ObjectKey{Kind: catalog.KindExportRule, Name: "rule"}, Spec: json.RawMessage(rule), Version: catalog.ObjectVersion{Generation: 1, Region: "r"},
	}})
	if found := r.view.Gateways.Authorities(); !slices.Equal(found, []string{firstExport}) {
		t.Errorf("expected only %s, found %v", firstExport, found)
	}
}

func FuzzAnyGatewayGetsValidResources(f *testing.F) {
	f.Add(`{"name":"g","address":"192.0.2.9","advertise":["a.example:1","[2001:db8::1]:7445"],"secrets":"/s","adminPort":7448}`)
	f.Add(`{"name":"g","address":"2001:db8::9","cluster":"c","secrets":"/s"}`)
	r := newGatewayReplica(f)
	f.Fuzz(func(t *testing.T, metadata string) {
		value := &structpb.Value{}
		if value.UnmarshalJSON([]byte(metadata)) != nil {
			return
		}
		g, err := eastwestxds.ParseNode(value)
		if err != nil {
			return
		}
		a := eastwestxds.New(g)
		names := map[translate.Kind][]string{translate.CDS: {ir.Wildcard}, translate.EDS: {firstExport, "unknown"}, translate.LDS: {ir.Wildcard}, translate.RDS: {eastwestxds.ProbeName, eastwestxds.TunnelName}}
		for k := range names {
			for _, name := range names[k] {
				valid(t, response{kind: k, resources: a.Builder(translate.Client{Configured: true}, k, name).Build(r.view, &translate.Memo{})})
			}
		}
		valid(t, response{kind: translate.CDS, resources: eastwestxds.RegionClusters(a.Host, "far", ir.RemotePool{Addresses: g.Advertise}, trustDomain)})
	})
}
