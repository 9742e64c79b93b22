package operator

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/routespb"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/kinds/egress/gateway"
	"github.com/federator/federator/test/support/must"
)

// An external service is called through the egress gateway "exit". Explain says what is missing, first the gateway and then its
// Envoy, and finally names the source address of the call.
func TestExplainCallThroughEgressGateway(t *testing.T) {
	f, _ := newMeshedFixture(t)
	// The directory does not run, so it needs no resolver and no logger.
	f.server.Explainer.External = external.NewDirectory(f.server.Catalog, "clusterset.local", nil, nil)
	f.applyDocuments(shopObject("ExternalService", "files", "{hosts: ['*.files.example'], ports: [{port: 443, protocol: TLS}], via: exit}"))
	expect := func(want string) {
		t.Helper()
		request := &routespb.ExplainCallRequest{Pod: routespb.MachinePrefix + "shop/web", Destination: "a.files.example:443"}
		r, err := f.server.Explainer.ExplainCall(f.localContext(), request)
		must.OK(f.t, err)
		if r.GetTarget() != "shop/files" || !strings.Contains(r.GetExit(), want) {
			t.Errorf("got %v, want the exit %q", r, want)
		}
	}
	expect("the EgressGateway exit does not exist")
	f.applyDocuments("{apiVersion: federator.dev/v1alpha1, kind: EgressGateway, metadata: {name: exit}, spec: {namespaces: [shop], " +
		"service: shop/exit, regions: [{name: " + f.server.Self.Region + ", exitAddresses: [203.0.113.7]}]}}")
	expect("has no working Envoy")
	envoys := endpointSet("west-1", "file", "exit", "10.1.7.1")
	envoys.Ports = []catalog.Port{{Name: "tunnel", Number: gateway.TunnelPort, Protocol: catalog.TCP}}
	f.commit(&state.PutSets{Cluster: "west-1", Source: "file", Upserts: []catalog.EndpointSet{envoys}})
	expect("as 203.0.113.7")
}

// The callers are sidecars on plain machines. shop/cart has a sidecar, and allows only GET from shop/web. shop/plain has no
// sidecar. Outside the mesh, namespace shop may call only 192.0.2.0/24.
func TestExplainCallsFromMachine(t *testing.T) {
	f, _ := newMeshedFixture(t)
	f.server.Sidecars = nil // there is no Kubernetes
	f.rewire()
	sets := []catalog.EndpointSet{endpointSet("west-1", "file", "cart", "10.1.7.1"), endpointSet("west-1", "file", "plain", "10.1.7.2")}
	sets[0].Endpoints[0].Sidecar = "cart"
	f.commit(&state.PutSets{Cluster: "west-1", Source: "file", Upserts: sets})
	f.applyDocuments(shopObject("AccessPolicy", "readers",
		"{targetRefs: [{kind: Service, name: cart}], allow: [{callers: [shop/web], methods: [GET]}]}"))
	f.applyDocuments(shopObject("EgressPolicy", "partners", "{allow: [{networks: [192.0.2.0/24]}]}"))
	explain := func(from, to, method string) (*routespb.ExplainCallResponse, error) {
		request := &routespb.ExplainCallRequest{Pod: routespb.MachinePrefix + from, Destination: to, Method: method}
		return f.server.Explainer.ExplainCall(f.localContext(), request)
	}
	const cart = "cart.shop.svc.clusterset.local:80"
	for _, c := range []struct {
		from, to, method string
		want             callSummary
		reason           string
	}{
		{
			from: "shop/web", to: cart, method: "GET",
			want:   callSummary{Match: "clusterset", Protocol: "http", MTLS: "yes", Access: []string{"allowed"}},
			reason: "allow[0] of accesspolicy/shop/readers",
		},
		{
			from: "shop/web", to: cart, method: "POST",
			want:   callSummary{Match: "clusterset", Protocol: "http", MTLS: "yes", Access: []string{"denied"}},
			reason: "no allow rule matches",
		},
		{
			from: "bank/web", to: cart, method: "GET",
			want:   callSummary{Match: "clusterset", Protocol: "http", MTLS: "yes", Access: []string{"denied"}},
			reason: "no allow rule matches",
		},
		{
			from: "shop/web", to: "plain.shop.svc.clusterset.local:80",
			want:   callSummary{Match: "clusterset", Protocol: "http", MTLS: "no", Access: []string{"not-enforced"}},
			reason: "no sidecar",
		},
		{
			from: "shop/web", to: "10.1.7.1:80", method: "GET",
			want:   callSummary{Match: "endpoint", Protocol: "tcp", MTLS: "yes", Access: []string{"allowed"}},
			reason: "allow[0]",
		},
		{
			from: "shop/job", to: "10.1.7.1:80", method: "GET",
			want:   callSummary{Match: "endpoint", Protocol: "tcp", MTLS: "yes", Access: []string{"denied"}},
			reason: "no allow rule matches",
		},
		{
			from: "shop/web", to: "192.0.2.1:443",
			want:   callSummary{Match: "outside", Protocol: "tcp", MTLS: "no", Access: []string{"allowed"}},
			reason: "egresspolicy/shop/partners",
		},
		{
			// This is the endpoint of shop/plain. An address without a sidecar counts as outside the mesh.
			from: "shop/web", to: "10.1.7.2:80",
			want:   callSummary{Match: "outside", Protocol: "tcp", MTLS: "no", Access: []string{"denied"}},
			reason: "no exception",
		},
		{
			from: "bank/web", to: "198.51.100.1:443",
			want:   callSummary{Match: "outside", Protocol: "tcp", MTLS: "no", Access: []string{"allowed"}},
			reason: "no EgressPolicy",
		},
	} {
		r, err := explain(c.from, c.to, c.method)
		must.OK(f.t, err)
		if diff := cmp.Diff(c.want, summarizeCall(r), cmpopts.IgnoreFields(callSummary{}, "Target")); diff != "" {
			t.Errorf("%s to %s (-want +got):\n%s", c.from, c.to, diff)
		}
		var reasons []string
		for _, d := range r.GetAccess() {
			reasons = append(reasons, d.GetReason())
		}
		expectContains(t, reasons, c.reason)
	}

	// Unknown and malformed destinations are refused.
	for to, code := range map[string]codes.Code{
		"cart.shop.svc.clusterset.local:81":   codes.NotFound,
		"absent.shop.svc.clusterset.local:80": codes.NotFound,
		"cart:80":                             codes.InvalidArgument,
		"127.128.0.9:80":                      codes.InvalidArgument, // a virtual address, which is valid for one program only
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
