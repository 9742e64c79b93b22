package edgefilters_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"

	bootstrapv3 "github.com/envoyproxy/go-control-plane/envoy/config/bootstrap/v3"
	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ratelimit/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/edgefilters"
	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/ingress/ratelimit"
	testenvoy "github.com/federator/federator/test/support/envoy"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// gateway is a real Envoy with a static configuration, behind one trusted hop. Each of its host names has one rule.
type gateway struct {
	hosts   []*ingress.Host
	secrets map[string]map[string][]byte
	// systemRoots is a file of authorities.
	systemRoots string

	// served counts the requests that have reached the backend.
	served  atomic.Int64
	address string
}

// add adds a host name, with the policies of its Gateway, its route and its rule as far as they are given, in YAML.
func (g *gateway) add(t *testing.T, host string, levels ...string) *ingress.Rule {
	t.Helper()
	targets := []edgepolicy.TargetRef{{Kind: "Gateway", Name: "g"}, {Kind: "HTTPRoute", Name: "r"}, {Kind: "HTTPRoute", Name: "r", SectionName: "x"}}
	var policies []*edgepolicy.Resolved
	for i, text := range levels {
		spec := &edgepolicy.Policy{TargetRefs: targets[i : i+1]}
		if err := yaml.UnmarshalStrict([]byte(text), spec); err != nil {
			t.Fatal(err)
		}
		origin := traffic.Origin{Kind: edgepolicy.Kind, Namespace: "shop", Name: fmt.Sprint(host, i)}
		policies = append(policies, edgepolicy.Resolve(&traffic.Object{Origin: origin, Spec: spec}, func(name string) (map[string][]byte, bool) {
			return g.secrets[name], true
		}))
	}
	route := traffic.Origin{Kind: traffic.HTTPRoute, Name: "r"}
	rule := &ingress.Rule{}
	if len(policies) > 0 {
		rule.Edge = edgepolicy.Merge(policies[:1], policies[1:], edgepolicy.Rule{Route: route, Name: "x", Names: []string{"x"}})
	}
	if rule.Edge != nil && rule.Edge.Failure != "" {
		t.Fatal(rule.Edge.Failure)
	}
	g.hosts = append(g.hosts, &ingress.Host{Name: host, Rules: []*ingress.Rule{rule}})
	return rule
}

type oneGateway struct{ gateway *ingress.Gateway }

func (oneGateway) Ready() bool                             { return true }
func (o oneGateway) Gateway(traffic.Name) *ingress.Gateway { return o.gateway }

// serveRateLimits returns the address of a replica's rate limit service.
func serveRateLimits(t *testing.T, g *ingress.Gateway) string {
	server := grpc.NewServer()
	ratelimit.New(ratelimit.Config{
		Region:   ratelimit.Region{Siblings: func() []catalog.Replica { return nil }},
		Gateways: oneGateway{g},
		Caller:   func(context.Context) identity.ID { return identity.WorkloadID("example", "shop", ingress.Account("g")) },
		Metrics:  prometheus.NewRegistry(),
	}).RegisterForEnvoys(server)
	l := must.Get(net.Listen("tcp", "127.0.0.1:0"))
	go func() { _ = server.Serve(l) }()
	t.Cleanup(server.Stop)
	return l.Addr().String()
}

// ServeHTTP answers with the headers of the request, padded so that they are worth compressing. At /echo it
// accepts an upgrade, and sends back what it gets.
func (g *gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/echo" {
		conn, buffered, _ := http.NewResponseController(w).Hijack()
		defer conn.Close()
		_, _ = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
		_, _ = io.Copy(conn, buffered)
		return
	}
	if _, err := io.Copy(io.Discard, r.Body); err != nil {
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "max-age=3600")
	w.Header().Set("Serial", fmt.Sprint(g.served.Add(1)))
	_, _ = w.Write(append(must.Get(json.Marshal(r.Header)), strings.Repeat(" ", 1000)...))
}

func (g *gateway) bootstrap(t *testing.T) *bootstrapv3.Bootstrap {
	described := &ingress.Gateway{Ports: []*ingress.Port{{Listeners: []*ingress.Listener{{Hosts: g.hosts}}}}}
	described.Edge.TrustedHops = 1
	routes := &routev3.RouteConfiguration{}
	for _, host := range g.hosts {
		action := translate.ToCluster("backend")
		action.Timeout = durationpb.New(0)
		route := &routev3.Route{Match: translate.AnyPath(), Action: &routev3.Route_Route{Route: action}}
		edgefilters.Route(host.Rules[0], nil, route)
		virtual := &routev3.VirtualHost{Name: host.Name, Domains: []string{host.Name}, Routes: []*routev3.Route{route}}
		if err := translate.ValidateHost(virtual); err != nil {
			t.Fatal(err)
		}
		routes.VirtualHosts = append(routes.VirtualHosts, virtual)
	}
	m := &hcmv3.HttpConnectionManager{
		StatPrefix:        "test",
		UseRemoteAddress:  wrapperspb.Bool(true),
		GenerateRequestId: wrapperspb.Bool(false),
		UpgradeConfigs:    []*hcmv3.HttpConnectionManager_UpgradeConfig{{UpgradeType: "websocket"}},
		RouteSpecifier:    &hcmv3.HttpConnectionManager_RouteConfig{RouteConfig: routes},
		HttpFilters:       append(edgefilters.Filters(), translate.Router()),
	}
	edgefilters.Manager(described, false, m)
	extensions := edgefilters.Extensions(described)
	for _, filter := range m.HttpFilters {
		filter.Disabled = false // a large Gateway enables them all, and they must do nothing without a policy
		if config := extensions[filter.GetName()]; config != nil {
			filter.ConfigType = &hcmv3.HttpFilter_TypedConfig{TypedConfig: translate.Pack(config)}
		}
		if limit := new(ratelimitv3.RateLimit); filter.GetTypedConfig().UnmarshalTo(limit) == nil {
			limit.Timeout = durationpb.New(xdsserver.Patience) // the machine may be busy
			filter.ConfigType = &hcmv3.HttpFilter_TypedConfig{TypedConfig: translate.Pack(limit)}
		}
	}
	backend := httptest.NewUnstartedServer(g)
	backend.Config.Protocols = new(http.Protocols)
	backend.Config.Protocols.SetHTTP1(true)
	backend.Config.Protocols.SetUnencryptedHTTP2(true) // it also stands for the status port
	backend.Start()
	status := netip.MustParseAddrPort(backend.Listener.Addr().String())
	t.Cleanup(backend.Close)
	replicas := translate.StaticCluster(ir.ReplicasCluster, serveRateLimits(t, described))
	replicas.TypedExtensionProtocolOptions = envoy.HTTPProtocolOptions(&httpv3.HttpProtocolOptions{
		UpstreamProtocolOptions: &httpv3.HttpProtocolOptions_ExplicitHttpConfig_{ExplicitHttpConfig: &httpv3.HttpProtocolOptions_ExplicitHttpConfig{
			ProtocolConfig: &httpv3.HttpProtocolOptions_ExplicitHttpConfig_Http2ProtocolOptions{Http2ProtocolOptions: &corev3.Http2ProtocolOptions{}},
		}},
	})
	clusters := []*clusterv3.Cluster{translate.StaticCluster("backend", backend.Listener.Addr().String()), replicas}
	anyPort := ir.SocketAt(netip.MustParseAddrPort("127.0.0.1:0"))
	return &bootstrapv3.Bootstrap{
		Admin: &bootstrapv3.Admin{Address: anyPort},
		StaticResources: &bootstrapv3.Bootstrap_StaticResources{
			Listeners: []*listenerv3.Listener{{Name: "test", Address: anyPort, FilterChains: translate.Chain(m, nil)}},
			Clusters:  append(clusters, edgefilters.Clusters(described, g.systemRoots, status)...),
		},
	}
}

// start returns when Envoy serves.
func (g *gateway) start(t *testing.T) {
	e := testenvoy.Start(t, testenvoy.Options{Bootstrap: string(translate.EnvoyJSON(g.bootstrap(t)))})
	e.Await("Envoy to listen", func() error {
		listeners, err := e.Admin("/listeners")
		_, g.address, _ = strings.Cut(strings.TrimSpace(listeners), "::")
		if err == nil && g.address == "" {
			return errors.New("it has no listener")
		}
		return err
	})
	// Envoy only counts the errors of a script, and lets the request pass.
	t.Cleanup(func() {
		if counts, err := e.Admin("/stats?filter=lua.errors"); err != nil || strings.ContainsAny(counts, "123456789") {
			t.Errorf("expected no error of a script, found %q and %v", counts, err)
		}
	})
}

type response struct {
	status int
	header http.Header
	body   string
}

// seen returns a request header as the backend got it.
func (r response) seen(name string) string {
	var header http.Header
	_ = json.Unmarshal([]byte(r.body), &header)
	return strings.Join(header.Values(name), "|")
}

// get sends a request whose headers are written like "Name: value".
func (g *gateway) get(host string, headers ...string) response {
	return send("http://"+g.address, host, nil, headers...)
}

func send(url, host string, body io.Reader, headers ...string) response {
	r := must.Get(http.NewRequest(http.MethodGet, url, body))
	if body != nil {
		r.Method = http.MethodPost
	}
	r.Host = host
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		r.Header.Add(name, value)
	}
	answer, err := (&http.Transport{DisableKeepAlives: true, DisableCompression: true}).RoundTrip(r)
	if err != nil {
		return response{body: err.Error()}
	}
	defer answer.Body.Close()
	text, _ := io.ReadAll(answer.Body)
	return response{answer.StatusCode, answer.Header, string(text)}
}
