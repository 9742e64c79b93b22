package operator

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/routespb"
	"github.com/federator/federator/internal/ingress"
	"github.com/federator/federator/internal/ingress/compile"
	"github.com/federator/federator/internal/ingress/ingresscheck"
	"github.com/federator/federator/internal/policy/traffic"
)

// withGateways gives the world a store that follows its catalog, with a cluster that has no objects yet.
func (w *world) withGateways() *world {
	follower := compile.NewFollower(w.server.Catalog, "west-1")
	w.server.Ingress = &ingresscheck.Gateways{Follower: follower}
	watch := follower.Store.Watch()
	defer watch.Close()
	follower.Store.Cluster().SetReady()
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { follower.Run(ctx) })
	w.t.Cleanup(func() {
		cancel()
		running.Wait()
	})
	<-watch.Changed()
	return w
}

var publicGateway = shopObject("Gateway", "public", `{gatewayClassName: federator, listeners: [
  {name: https, port: 443, protocol: HTTPS, hostname: "*.example.com", tls: {certificateRefs: [{name: shop}]}},
  {name: db, port: 5432, protocol: TCP}]}`)

// explainURL summarizes what the Gateways do with a URL.
func (w *world) explainURL(url string) string {
	w.t.Helper()
	r, err := w.server.RoutesServer().ExplainURL(w.as(), &routespb.ExplainURLRequest{Url: url})
	if err != nil {
		return err.Error()
	}
	var parts []string
	for _, g := range r.GetGateways() {
		parts = append(parts, g.GetListener(), g.GetRouting().GetOutcome())
		parts = append(parts, g.GetEdge()...)
		for _, b := range g.GetBackends() {
			parts = append(parts, fmt.Sprintf("%s=%d%s", b.GetService(), b.GetShareBp(), b.GetProblem()))
			for _, priority := range b.GetRouting().GetResolution().GetPriorities() {
				parts = append(parts, priority.GetLocalities()[0].GetEndpoints()[0].GetAddress())
			}
			for _, section := range b.GetRouting().GetPolicy() {
				parts = append(parts, section.GetName()+" of "+section.GetSource().GetName())
			}
		}
	}
	return strings.Join(append(parts, r.GetWarnings()...), "|")
}

// listed summarizes the objects of a kind as "federator get" shows them.
func (w *world) listed(kind string) string {
	w.t.Helper()
	r, err := w.objectsService().List(w.as(), &kindspb.ListRequest{Kind: kind, FromClusters: true})
	w.must(err)
	var parts []string
	for _, o := range r.GetObjects() {
		parts = append(parts, fmt.Sprint(o.GetCluster(), " ", o.GetName(), " ", o.GetStatus().GetReason(), o.GetStatus().GetProblems()))
	}
	return strings.Join(parts, "|")
}

func TestExplainingAURLWithACheckAndPreservedSlashes(t *testing.T) {
	w := newWorld(t).withGateways()
	warnings := w.applyDocuments(cartVersions+publicGateway+
		shopObject("HTTPRoute", "shop", `{parentRefs: [{name: public}], rules: [{backendRefs: [{name: cart}]},
  {matches: [{path: {type: RegularExpression, value: "(?i)/a/admin.*"}}], backendRefs: [{name: cart}],
   filters: [{type: ExternalAuth, externalAuth: {protocol: GRPC, backendRef: {name: cart-v2}}}]}]}`)+
		shopObject("EdgePolicy", "nginx", "{targetRefs: [{kind: Gateway, name: public}], preserve: {escapedSlashes: true, repeatedSlashes: true}}"),
		false)
	if warnings != "" {
		t.Errorf("expected no warnings, found %s", warnings)
	}
	for path, want := range map[string]string{
		"/A/Admin": "https|forward|the ExternalAuth filter of httproute/shop/shop asks shop/cart-v2:80 over GRPC; a denial counts as " +
			"edge-auth-denied, and no decision within 5s gets status 503 as auth-unavailable|shop/cart=10000|10.1.0.1",
		"/a%2Fadmin":  "https|ambiguous-path",
		"/a//admin":   "https|ambiguous-path",
		"/x/..%2Fy":   "https|ambiguous-path",
		"/a%2Fb//cde": "https|forward|shop/cart=10000|10.1.0.1",
	} {
		if found := w.explainURL("https://shop.example.com" + path); found != want {
			t.Errorf("%s:\nexpected %s\nfound    %s", path, want, found)
		}
	}
}

func TestExplainingAURL(t *testing.T) {
	w := newWorld(t).withGateways()
	warnings := w.applyDocuments(cartVersions+publicGateway+
		shopObject("HTTPRoute", "shop", `{parentRefs: [{name: public}], hostnames: [shop.example.com], rules: [
  {name: admin, matches: [{path: {value: /admin}}], backendRefs: [{name: cart-v2}]},
  {matches: [{path: {value: /cart}}], backendRefs: [{name: cart, weight: 3}, {name: cart-v2}]},
  {matches: [{path: {value: /old}}], filters: [{type: RequestRedirect, requestRedirect: {hostname: new.example.com}}]}]}`)+
		shopObject("TCPRoute", "db", "{parentRefs: [{name: public}], rules: [{backendRefs: [{name: cart}]}]}")+
		shopObject("TrafficPolicy", "route", "{targetRefs: [{kind: HTTPRoute, name: shop, sectionName: admin}], timeouts: {request: 1s}}")+
		shopObject("TrafficPolicy", "service", "{targetRefs: [{kind: Service, name: cart-v2}], timeouts: {request: 2s}, retry: {attempts: 1}}")+
		shopObject("EdgePolicy", "office", "{targetRefs: [{kind: HTTPRoute, name: shop, sectionName: admin}], clientAddresses: {allow: [10.0.0.0/8]}}"),
		false)
	if warnings != "" {
		t.Errorf("expected no warnings, found %s", warnings)
	}
	const ofService = "retry of service|timeouts of service"
	for url, want := range map[string]string{
		"https://SHOP.example.com/cart?a=b": "https|forward|shop/cart=7500|10.1.0.1|shop/cart-v2=2500|10.1.0.2|" + ofService,
		"https://shop.example.com/cart/..//admin": "https|forward|edgepolicy/shop/office checks the client's address|" +
			"shop/cart-v2=10000|10.1.0.2|retry of service|timeouts of route",
		"https://shop.example.com/admin;a": "https|ambiguous-path",
		"https://shop.example.com/;/cart":  "https|ambiguous-path",
		"https://shop.example.com/old":     "https|redirect",
		"https://shop.example.com/":        "https|no-match",
		"https://other.example.com/cart":   "https|no-match",
		"tcp://192.0.2.1:5432":             "db|forward|shop/cart=10000|10.1.0.1",
	} {
		if found := w.explainURL(url); found != want {
			t.Errorf("%s:\nexpected %s\nfound    %s", url, want, found)
		}
	}
	for url, want := range map[string]string{
		"http://shop.example.com:443/": "has a listener of protocol HTTP for shop.example.com on port 443",
		"https://example.com/":         "has a listener of protocol HTTPS for example.com",
		"ftp://shop.example.com":       "expected a URL with the scheme",
		"tcp://shop.example.com":       "expected a URL with a port",
		"https:///cart":                "expected a URL such as",
	} {
		if found := w.explainURL(url); !strings.Contains(found, want) {
			t.Errorf("%s: expected %q, found %s", url, want, found)
		}
	}
	if found := w.listed("TrafficPolicy"); found != " shop/route Accepted[]| shop/service Accepted[]" {
		t.Errorf("expected the policy of a Gateway's route to be accepted, found %s", found)
	}
}

func TestARouteWorksForAServiceAndAGatewayAndSaysWhereItDoesNot(t *testing.T) {
	w := newWorld(t).withGateways()
	both := shopObject("HTTPRoute", "cart", "{parentRefs: [{group: '', kind: Service, name: cart}, {name: public}], "+
		"rules: [{backendRefs: [{name: cart-v2}]}]}")
	if warnings := w.applyDocuments(cartVersions+both, false); !strings.Contains(warnings, "not in effect: gateway/shop/public does not exist") {
		t.Errorf("expected a warning of the missing Gateway, found %q", warnings)
	}
	if found := w.listed("HTTPRoute"); found != " shop/cart Accepted[not in effect: gateway/shop/public does not exist]" {
		t.Errorf("found %s", found)
	}
	w.applyDocuments(publicGateway, false)
	outside, inside := w.explainURL("https://a.example.com"), w.explain(&routespb.ExplainRequest{})
	if !strings.Contains(outside, "shop/cart-v2=10000") || !strings.Contains(inside, "shop/cart-v2=10000") {
		t.Errorf("expected both to reach cart-v2, found %s and %s", outside, inside)
	}
	_, err := w.objectsService().Delete(w.as(), w.changeRequest(both))
	w.must(err)
	w.server.Ingress.Sync()
	if found := w.explainURL("https://a.example.com"); found != "https|no-match" {
		t.Errorf("expected the route to be gone, found %s", found)
	}
}

func TestTheObjectsOfTheClustersGatewaysAreListedAndExplained(t *testing.T) {
	w := newWorld(t).withGateways()
	cluster, meta := w.server.Ingress.Store.Cluster(), metav1.ObjectMeta{Namespace: "shop", Name: "public"}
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
	const lost = "not in effect: gateway/shop/public has no listener named https"
	for kind, want := range map[traffic.Kind]string{
		traffic.Gateway:   "west-1 shop/public Accepted[the gateway has not been deployed yet]",
		traffic.HTTPRoute: "west-1 shop/public NoMatchingParent[" + lost + "]",
	} {
		if found := w.listed(string(kind)); found != want {
			t.Errorf("expected %s, found %s", want, found)
		}
	}
	if found := w.explainURL("http://a.example.com"); !strings.HasPrefix(found, "http|no-match|") || !strings.Contains(found, lost) {
		t.Errorf("expected the reason why the route does not apply, found %s", found)
	}
}
