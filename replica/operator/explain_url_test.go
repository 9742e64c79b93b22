package operator

import (
	"context"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/compile"
	"github.com/federator/federator/ingress/ingresscheck"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/routespb"
	"github.com/federator/federator/test/support/must"
)

// withGateways makes the fixture compile ingress Gateways from its catalog, and from a Kubernetes cluster that is still empty.
func (f *fixture) withGateways() *fixture {
	follower := compile.NewFollower(f.server.Catalog, "west-1")
	f.server.Ingress = &ingresscheck.Gateways{Follower: follower}
	f.rewire()
	watch := follower.Store.Watch()
	defer watch.Close()
	follower.Store.Cluster().SetReady()
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { follower.Run(ctx) })
	f.t.Cleanup(func() {
		cancel()
		running.Wait()
	})
	<-watch.Changed()
	return f
}

var publicGateway = shopObject("Gateway", "public", `{gatewayClassName: federator, listeners: [
  {name: https, port: 443, protocol: HTTPS, hostname: "*.example.com", tls: {certificateRefs: [{name: shop}]}},
  {name: db, port: 5432, protocol: TCP}]}`)

// urlExplanation says what a Gateway does with a URL.
type urlExplanation struct {
	Listener, Outcome string
	Edge              []string
	Backends          []urlBackend
	Warnings          string
}

type urlBackend struct {
	Service     string
	BasisPoints int
	Problem     string
	Endpoints   []string // the first one of each priority
	Policy      []policySection
}

// explainURL explains a URL that exactly one Gateway serves.
func (f *fixture) explainURL(url string) urlExplanation {
	f.t.Helper()
	r, err := f.server.Explainer.ExplainURL(f.localContext(), &routespb.ExplainURLRequest{Url: url})
	if err != nil || len(r.GetGateways()) != 1 {
		f.t.Fatalf("%s: expected one Gateway, found %v, %v", url, r, err)
	}
	g := r.GetGateways()[0]
	out := urlExplanation{
		Listener: g.GetListener(),
		Outcome:  g.GetRouting().GetOutcome(),
		Edge:     g.GetEdge(),
		Warnings: strings.Join(r.GetWarnings(), "\n"),
	}
	for _, b := range g.GetBackends() {
		backend := urlBackend{Service: b.GetService(), BasisPoints: int(b.GetShareBp()), Problem: b.GetProblem()}
		for _, priority := range b.GetRouting().GetResolution().GetPriorities() {
			backend.Endpoints = append(backend.Endpoints, priority.GetLocalities()[0].GetEndpoints()[0].GetAddress())
		}
		for _, section := range b.GetRouting().GetPolicy() {
			backend.Policy = append(backend.Policy, policySection{Name: section.GetName(), Source: section.GetSource().GetName()})
		}
		out.Backends = append(out.Backends, backend)
	}
	return out
}

func (f *fixture) expectURL(url string, want urlExplanation) {
	f.t.Helper()
	if diff := cmp.Diff(want, f.explainURL(url)); diff != "" {
		f.t.Errorf("%s (-want +got):\n%s", url, diff)
	}
}

// listedObject is an object as "federator get" shows it. Problems has one line for each.
type listedObject struct{ Cluster, Name, Reason, Problems string }

func (f *fixture) listed(kind string) (objects []listedObject) {
	f.t.Helper()
	r, err := f.objectsService().List(f.localContext(), &kindspb.ListRequest{Kind: kind, FromClusters: true})
	must.OK(f.t, err)
	for _, o := range r.GetObjects() {
		objects = append(objects, listedObject{
			Cluster:  o.GetCluster(),
			Name:     o.GetName(),
			Reason:   o.GetStatus().GetReason(),
			Problems: strings.Join(o.GetStatus().GetProblems(), "\n"),
		})
	}
	return objects
}

func (f *fixture) expectListed(kind string, want ...listedObject) {
	f.t.Helper()
	if diff := cmp.Diff(want, f.listed(kind)); diff != "" {
		f.t.Errorf("objects of kind %s (-want +got):\n%s", kind, diff)
	}
}

// An external authorization check guards /a/admin, and the Gateway preserves escaped and repeated slashes. A path that a backend
// could read as another path, and so bypass the check, is refused as ambiguous. Other such paths are forwarded.
func TestExplainURLWithCheckAndPreservedSlashes(t *testing.T) {
	f := newFixture(t).withGateways()
	warnings := f.applyDocuments(cartVersions + publicGateway +
		shopObject("HTTPRoute", "shop", `{parentRefs: [{name: public}], rules: [{backendRefs: [{name: cart}]},
  {matches: [{path: {type: RegularExpression, value: "(?i)/a/admin.*"}}], backendRefs: [{name: cart}],
   filters: [{type: ExternalAuth, externalAuth: {protocol: GRPC, backendRef: {name: cart-v2}}}]}]}`) +
		shopObject("EdgePolicy", "nginx",
			"{targetRefs: [{kind: Gateway, name: public}], preserve: {escapedSlashes: true, repeatedSlashes: true}}"))
	if warnings != "" {
		t.Errorf("expected no warnings, found %s", warnings)
	}
	for path, want := range map[string]urlExplanation{
		"/A/Admin": {
			Listener: "https",
			Outcome:  "forward",
			Edge: []string{"the ExternalAuth filter of httproute/shop/shop asks shop/cart-v2:80 over GRPC; a denial counts as " +
				"edge-auth-denied, and no decision within 5s gets status 503 as auth-unavailable"},
			Backends: []urlBackend{{Service: "shop/cart", BasisPoints: 10000, Endpoints: []string{"10.1.0.1"}}},
		},
		// A backend could read the next two as /a/admin. The third hides a dot segment, which every rule refuses.
		"/a%2Fadmin": {Listener: "https", Outcome: "ambiguous-path"},
		"/a//admin":  {Listener: "https", Outcome: "ambiguous-path"},
		"/x/..%2Fy":  {Listener: "https", Outcome: "ambiguous-path"},
		"/a%2Fb//cde": {
			Listener: "https",
			Outcome:  "forward",
			Backends: []urlBackend{{Service: "shop/cart", BasisPoints: 10000, Endpoints: []string{"10.1.0.1"}}},
		},
	} {
		f.expectURL("https://shop.example.com"+path, want)
	}
}

// ExplainURL follows a URL through the Gateway "public" (HTTPS for *.example.com, and TCP on 5432) to its endpoints. Host and
// path are normalized first. The TrafficPolicy named "route" overrides the timeout of the one named "service".
func TestExplainURL(t *testing.T) {
	f := newFixture(t).withGateways()
	warnings := f.applyDocuments(cartVersions + publicGateway +
		shopObject("HTTPRoute", "shop", `{parentRefs: [{name: public}], hostnames: [shop.example.com], rules: [
  {name: admin, matches: [{path: {value: /admin}}], backendRefs: [{name: cart-v2}]},
  {matches: [{path: {value: /cart}}], backendRefs: [{name: cart, weight: 3}, {name: cart-v2}]},
  {matches: [{path: {value: /old}}], filters: [{type: RequestRedirect, requestRedirect: {hostname: new.example.com}}]}]}`) +
		shopObject("TCPRoute", "db", "{parentRefs: [{name: public}], rules: [{backendRefs: [{name: cart}]}]}") +
		shopObject("TrafficPolicy", "route", "{targetRefs: [{kind: HTTPRoute, name: shop, sectionName: admin}], timeouts: {request: 1s}}") +
		shopObject("TrafficPolicy", "service",
			"{targetRefs: [{kind: Service, name: cart-v2}], timeouts: {request: 2s}, retry: {attempts: 1}}") +
		shopObject("EdgePolicy", "office",
			"{targetRefs: [{kind: HTTPRoute, name: shop, sectionName: admin}], clientAddresses: {allow: [10.0.0.0/8]}}"))
	if warnings != "" {
		t.Errorf("expected no warnings, found %s", warnings)
	}
	for url, want := range map[string]urlExplanation{
		"https://SHOP.example.com/cart?a=b": {
			Listener: "https",
			Outcome:  "forward",
			Backends: []urlBackend{
				// The weights are 3 and the default 1.
				{Service: "shop/cart", BasisPoints: 7500, Endpoints: []string{"10.1.0.1"}},
				{
					Service:     "shop/cart-v2",
					BasisPoints: 2500,
					Endpoints:   []string{"10.1.0.2"},
					Policy:      []policySection{{Name: "retry", Source: "service"}, {Name: "timeouts", Source: "service"}},
				},
			},
		},
		"https://shop.example.com/cart/..//admin": {
			Listener: "https",
			Outcome:  "forward",
			Edge:     []string{"edgepolicy/shop/office checks the client's address"},
			Backends: []urlBackend{{
				Service:     "shop/cart-v2",
				BasisPoints: 10000,
				Endpoints:   []string{"10.1.0.2"},
				Policy:      []policySection{{Name: "retry", Source: "service"}, {Name: "timeouts", Source: "route"}},
			}},
		},
		// Servlet containers ignore a segment from its semicolon on, so these paths could lead past a rule.
		"https://shop.example.com/admin;a": {Listener: "https", Outcome: "ambiguous-path"},
		"https://shop.example.com/;/cart":  {Listener: "https", Outcome: "ambiguous-path"},
		"https://shop.example.com/old":     {Listener: "https", Outcome: "redirect"},
		"https://shop.example.com/":        {Listener: "https", Outcome: "no-match"},
		"https://other.example.com/cart":   {Listener: "https", Outcome: "no-match"},
		"tcp://192.0.2.1:5432": {
			Listener: "db",
			Outcome:  "forward",
			Backends: []urlBackend{{Service: "shop/cart", BasisPoints: 10000, Endpoints: []string{"10.1.0.1"}}},
		},
	} {
		f.expectURL(url, want)
	}

	// Malformed URLs, and URLs that no listener serves, are errors.
	for url, want := range map[string]string{
		"http://shop.example.com:443/": "has a listener of protocol HTTP for shop.example.com on port 443",
		"https://example.com/":         "has a listener of protocol HTTPS for example.com",
		"ftp://shop.example.com":       "expected a URL with the scheme",
		"tcp://shop.example.com":       "expected a URL with a port",
		"https:///cart":                "expected a URL such as",
	} {
		_, err := f.server.Explainer.ExplainURL(f.localContext(), &routespb.ExplainURLRequest{Url: url})
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: expected the error %q, found %v", url, want, err)
		}
	}
	f.expectListed("TrafficPolicy",
		listedObject{Name: "shop/route", Reason: "Accepted"},
		listedObject{Name: "shop/service", Reason: "Accepted"})
}

// One route is attached to both a service and a Gateway. It is accepted with a warning while the Gateway is missing, and then
// applies to the clients of both, until it is deleted.
func TestRouteWithServiceAndGatewayParents(t *testing.T) {
	f := newFixture(t).withGateways()
	both := shopObject("HTTPRoute", "cart", "{parentRefs: [{group: '', kind: Service, name: cart}, {name: public}], "+
		"rules: [{backendRefs: [{name: cart-v2}]}]}")
	if warnings := f.applyDocuments(cartVersions + both); !strings.Contains(warnings, "not in effect: gateway/shop/public does not exist") {
		t.Errorf("expected a warning of the missing Gateway, found %q", warnings)
	}
	f.expectListed("HTTPRoute",
		listedObject{Name: "shop/cart", Reason: "Accepted", Problems: "not in effect: gateway/shop/public does not exist"})
	f.applyDocuments(publicGateway)
	f.expectURL("https://a.example.com", urlExplanation{
		Listener: "https",
		Outcome:  "forward",
		Backends: []urlBackend{{Service: "shop/cart-v2", BasisPoints: 10000, Endpoints: []string{"10.1.0.2"}}},
	})
	want := []versionShare{{Service: "shop/cart-v2", BasisPoints: 10000}}
	if diff := cmp.Diff(want, f.explain(&routespb.ExplainRequest{}).Versions); diff != "" {
		t.Errorf("versions for clients of the service (-want +got):\n%s", diff)
	}
	_, err := f.objectsService().Delete(f.localContext(), f.changeRequest(both))
	must.OK(f.t, err)
	f.server.Ingress.Sync()
	f.expectURL("https://a.example.com", urlExplanation{Listener: "https", Outcome: "no-match"})
}

// The Gateway and its route come from Kubernetes, and the route names a listener that does not exist. Both get and explain must
// say so.
func TestClusterGatewaysAreListedAndExplained(t *testing.T) {
	f := newFixture(t).withGateways()
	cluster := f.server.Ingress.Store.Cluster()
	meta := metav1.ObjectMeta{Namespace: "shop", Name: "public"}
	cluster.Set(&gateway.GatewayClass{
		ObjectMeta: metav1.ObjectMeta{Name: "federator"},
		Spec:       gateway.GatewayClassSpec{ControllerName: ingress.ControllerName},
	})
	cluster.Set(&gateway.Gateway{ObjectMeta: meta, Spec: gateway.GatewaySpec{
		GatewayClassName: "federator",
		Listeners:        []gateway.Listener{{Name: "http", Port: 80, Protocol: gateway.HTTPProtocolType}},
	}})
	cluster.Set(&gateway.HTTPRoute{ObjectMeta: meta, Spec: gateway.HTTPRouteSpec{CommonRouteSpec: gateway.CommonRouteSpec{
		ParentRefs: []gateway.ParentReference{{Name: "public", SectionName: new(gateway.SectionName("https"))}},
	}}})
	const noSuchListener = "not in effect: gateway/shop/public has no listener named https"
	f.expectListed(string(traffic.Gateway),
		listedObject{Cluster: "west-1", Name: "shop/public", Reason: "Accepted", Problems: "the gateway has not been deployed yet"})
	f.expectListed(string(traffic.HTTPRoute),
		listedObject{Cluster: "west-1", Name: "shop/public", Reason: "NoMatchingParent", Problems: noSuchListener})
	found := f.explainURL("http://a.example.com")
	if found.Listener != "http" || found.Outcome != "no-match" || !strings.Contains(found.Warnings, noSuchListener) {
		t.Errorf("expected the reason why the route does not apply, found %+v", found)
	}
}
