package operator

import (
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/routespb"
	"github.com/federator/federator/internal/egress/external"
	"github.com/federator/federator/internal/egress/gateway"
)

func TestACallThroughAnEgressGatewayIsExplained(t *testing.T) {
	w, _ := newMeshedWorld(t)
	w.server.External = external.NewDirectory(w.server.Catalog, "clusterset.local", nil, nil) // it does not run
	w.applyDocuments(shopObject("ExternalService", "files", "{hosts: ['*.files.example'], ports: [{port: 443, protocol: TLS}], via: exit}"), false)
	expect := func(want string) {
		t.Helper()
		request := &routespb.ExplainCallRequest{Pod: routespb.MachinePrefix + "shop/web", Destination: "a.files.example:443"}
		r, err := w.server.RoutesServer().ExplainCall(w.as(), request)
		w.must(err)
		if r.GetTarget() != "shop/files" || !strings.Contains(r.GetExit(), want) {
			t.Errorf("got %v, want the exit %q", r, want)
		}
	}
	expect("the EgressGateway exit does not exist")
	w.applyDocuments("{apiVersion: federator.dev/v1alpha1, kind: EgressGateway, metadata: {name: exit}, spec: {namespaces: [shop], "+
		"service: shop/exit, regions: [{name: "+w.server.Self.Region+", exitAddresses: [203.0.113.7]}]}}", false)
	expect("has no working Envoy")
	envoys := set("west-1", "file", "exit", "10.1.7.1")
	envoys.Ports = []catalog.Port{{Name: "tunnel", Number: gateway.TunnelPort, Protocol: catalog.TCP}}
	w.do(&state.PutSets{Cluster: "west-1", Source: "file", Upserts: []catalog.EndpointSet{envoys}})
	expect("as 203.0.113.7")
}

func TestCallsFromAMachineAreExplained(t *testing.T) {
	w, _ := newMeshedWorld(t)
	w.server.Sidecars = nil // there is no Kubernetes
	sets := []catalog.EndpointSet{set("west-1", "file", "cart", "10.1.7.1"), set("west-1", "file", "plain", "10.1.7.2")}
	sets[0].Endpoints[0].Sidecar = "cart"
	w.do(&state.PutSets{Cluster: "west-1", Source: "file", Upserts: sets})
	w.applyDocuments(shopObject("AccessPolicy", "readers",
		"{targetRefs: [{kind: Service, name: cart}], allow: [{callers: [shop/web], methods: [GET]}]}"), false)
	w.applyDocuments(shopObject("EgressPolicy", "partners", "{allow: [{networks: [192.0.2.0/24]}]}"), false)
	explain := func(from, to, method string) (*routespb.ExplainCallResponse, error) {
		request := &routespb.ExplainCallRequest{Pod: routespb.MachinePrefix + from, Destination: to, Method: method}
		return w.server.RoutesServer().ExplainCall(w.as(), request)
	}
	const cart = "cart.shop.svc.clusterset.local:80"
	for _, c := range []struct{ from, to, method, want, reason string }{
		{"shop/web", cart, "GET", "clusterset http yes allowed", "allow[0] of accesspolicy/shop/readers"},
		{"shop/web", cart, "POST", "clusterset http yes denied", "no allow rule matches"},
		{"bank/web", cart, "GET", "clusterset http yes denied", "no allow rule matches"},
		{"shop/web", "plain.shop.svc.clusterset.local:80", "", "clusterset http no not-enforced", "no sidecar"},
		{"shop/web", "10.1.7.1:80", "GET", "endpoint tcp yes allowed", "allow[0]"},
		{"shop/job", "10.1.7.1:80", "GET", "endpoint tcp yes denied", "no allow rule matches"},
		{"shop/web", "192.0.2.1:443", "", "outside tcp no allowed", "egresspolicy/shop/partners"},
		{"shop/web", "10.1.7.2:80", "", "outside tcp no denied", "no exception"},
		{"bank/web", "198.51.100.1:443", "", "outside tcp no allowed", "no EgressPolicy"},
	} {
		r, err := explain(c.from, c.to, c.method)
		w.must(err)
		found, reasons := []string{r.GetMatch(), r.GetProtocol(), r.GetMtls()}, ""
		for _, d := range r.GetAccess() {
			found = append(found, d.GetDecision())
			reasons += d.GetReason()
		}
		if strings.Join(found, " ") != c.want || !strings.Contains(reasons, c.reason) {
			t.Errorf("%s to %s: expected %q because of %q, found %q because of %q", c.from, c.to, c.want, c.reason, found, reasons)
		}
	}
	for to, code := range map[string]codes.Code{
		"cart.shop.svc.clusterset.local:81":   codes.NotFound,
		"absent.shop.svc.clusterset.local:80": codes.NotFound,
		"cart:80":                             codes.InvalidArgument,
		"127.128.0.9:80":                      codes.InvalidArgument,
		"10.1.7.1":                            codes.InvalidArgument,
	} {
		if _, err := explain("shop/web", to, ""); status.Code(err) != code {
			t.Errorf("%s: expected %s, found %v", to, code, err)
		}
	}
	if _, err := explain("web", cart, ""); status.Code(err) != codes.InvalidArgument {
		t.Errorf("expected an identity without a namespace to be refused, found %v", err)
	}
}
