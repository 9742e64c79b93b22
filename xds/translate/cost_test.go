package translate_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	routerv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/router/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	earlyv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/http/early_header_mutation/header_mutation/v3"
	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/federator/federator/test/support/must"
)

// requestCost is the work that Envoy does for every request of a route without policies.
type requestCost struct {
	// Filters are those that run. Envoy also tests for each disabled filter whether the route enables it.
	Filters         string
	DisabledFilters int
	// AccessLogs each evaluate their filter. FormatFields are the values that those of a successful request compute.
	AccessLogs, FormatFields int
	// HeaderOperations are the changes of headers outside of filters.
	HeaderOperations int
	// Routes are those of the virtual host in the first table, which Envoy tests in order.
	Routes int
	// UpstreamFilters are those that run for each attempt of a request that is not idempotent.
	UpstreamFilters string
}

// Each item costs between 0.1 % and 4 % of a request; test/performance/README.md has the figures. Before you raise a number, look
// for a way to make only the requests pay that use the feature, and measure with "make bench-report".
func TestAPlainRequestPaysForNoMoreThanThis(t *testing.T) {
	for _, c := range []struct {
		name, input, kind, statPrefix string
		// objects replace those of the input.
		objects string
		want    requestCost
	}{
		{
			name: "a gateway", input: "ingress-telemetry", kind: ingressGateway, statPrefix: "port-80", objects: gatewayWithHosts(1),
			want: requestCost{
				Filters:         "read_cause router",
				UpstreamFilters: "codec",
				DisabledFilters: 26, AccessLogs: 8, FormatFields: 26, HeaderOperations: 6, Routes: 4,
			},
		},
		{
			name: "a gateway with many hosts", input: "ingress-telemetry", kind: ingressGateway, statPrefix: "port-80",
			objects: gatewayWithHosts(50),
			want: requestCost{
				Filters:         "table_by_host table_by_host_again read_cause router",
				UpstreamFilters: "repeat_once codec",
				DisabledFilters: 24, AccessLogs: 8, FormatFields: 26, HeaderOperations: 6, Routes: 4,
			},
		},
		{
			name: "the caller's sidecar", input: "sidecar-calls", kind: transparentSidecar, statPrefix: "outbound",
			want: requestCost{
				Filters:         "read_cause router",
				UpstreamFilters: "codec",
				DisabledFilters: 5, AccessLogs: 4, FormatFields: 8, Routes: 2,
			},
		},
		{
			name: "the server's sidecar", input: "sidecar-policies", kind: transparentSidecar, statPrefix: "server",
			want: requestCost{Filters: "callers router", AccessLogs: 1, Routes: 2},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			cases := readCases(t)
			input := cases[slices.IndexFunc(cases, func(g *goldenCase) bool { return g.name == c.input })]
			input.Signals = true
			input.objects = c.objects
			r := input.play(t, c.kind)
			manager := r.httpManager(t, c.statPrefix)
			if diff := cmp.Diff(c.want, costOf(t, manager, r.firstRoutes(t, manager))); diff != "" {
				t.Errorf("the cost of a request has changed (-want +got):\n%s", diff)
			}
		})
	}
}

func gatewayWithHosts(hosts int) string {
	const header = "apiVersion: gateway.networking.k8s.io/v1\nkind: %s\nmetadata: {name: %s, namespace: shop}\n"
	const rules = "rules: [{backendRefs: [{name: checkout, port: 8080}]}]"
	documents := []string{
		fmt.Sprintf(header, "Gateway", "edge") + "spec: {gatewayClassName: federator, listeners: [{name: http, protocol: HTTP, port: 80}]}",
	}
	for n := range hosts {
		name := fmt.Sprint("app-", n)
		spec := "spec: {parentRefs: [{name: edge}], hostnames: [" + name + ".example], " + rules + "}"
		documents = append(documents, fmt.Sprintf(header, "HTTPRoute", name)+spec)
	}
	return strings.Join(documents, "\n---\n")
}

func (r result) httpManager(t *testing.T, statPrefix string) *hcmv3.HttpConnectionManager {
	for _, l := range r.listeners {
		for _, chain := range l.GetFilterChains() {
			for _, filter := range chain.GetFilters() {
				m := &hcmv3.HttpConnectionManager{}
				if filter.GetTypedConfig().UnmarshalTo(m) == nil && m.GetStatPrefix() == statPrefix {
					return m
				}
			}
		}
	}
	t.Fatalf("expected an HTTP filter with the prefix %s", statPrefix)
	return nil
}

// firstRoutes returns the route configuration at which the requests start. That of a gateway has the name of its port.
func (r result) firstRoutes(t *testing.T, m *hcmv3.HttpConnectionManager) *routev3.RouteConfiguration {
	if m.GetRouteConfig() != nil {
		return m.GetRouteConfig()
	}
	for _, routes := range r.routes {
		if routes.GetName() == m.GetRds().GetRouteConfigName() || routes.GetName() == m.GetStatPrefix() {
			return routes
		}
	}
	t.Fatalf("expected the routes of %s", m.GetStatPrefix())
	return nil
}

// costOf takes the last route of the first virtual host that has any.
func costOf(t *testing.T, m *hcmv3.HttpConnectionManager, routes *routev3.RouteConfiguration) requestCost {
	hasRoutes := func(h *routev3.VirtualHost) bool { return len(h.GetRoutes()) > 0 }
	host := routes.GetVirtualHosts()[slices.IndexFunc(routes.GetVirtualHosts(), hasRoutes)]
	route := host.GetRoutes()[len(host.GetRoutes())-1]
	cost := requestCost{Routes: len(host.GetRoutes()), AccessLogs: len(m.GetAccessLog())}
	running := func(filters []*hcmv3.HttpFilter) (names []string) {
		for _, filter := range filters {
			if runs(filter, routes, host, route) {
				names = append(names, filter.GetName())
			}
		}
		return names
	}
	filters := running(m.GetHttpFilters())
	cost.Filters = strings.Join(filters, " ")
	cost.DisabledFilters = len(m.GetHttpFilters()) - len(filters)
	cost.UpstreamFilters = strings.Join(running(upstreamFilters(t, m)), " ")
	for _, log := range m.GetAccessLog() {
		// Only the logs of successful requests have this limit for the status.
		if strings.Contains(string(asJSON(t, log)), `"op":"LE","value":{"default_value":399}`) {
			cost.FormatFields += strings.Count(string(asJSON(t, log)), "%") / 2
		}
	}
	for _, extension := range m.GetEarlyHeaderMutationExtensions() {
		early := &earlyv3.HeaderMutation{}
		must.OK(t, extension.GetTypedConfig().UnmarshalTo(early))
		cost.HeaderOperations += len(early.GetMutations())
	}
	for _, level := range []headerChanger{routes, host, route} {
		cost.HeaderOperations += len(level.GetRequestHeadersToAdd()) + len(level.GetRequestHeadersToRemove())
		cost.HeaderOperations += len(level.GetResponseHeadersToAdd()) + len(level.GetResponseHeadersToRemove())
	}
	return cost
}

func upstreamFilters(t *testing.T, m *hcmv3.HttpConnectionManager) []*hcmv3.HttpFilter {
	router := &routerv3.Router{}
	must.OK(t, m.GetHttpFilters()[len(m.GetHttpFilters())-1].GetTypedConfig().UnmarshalTo(router))
	return router.GetUpstreamHttpFilters()
}

// headerChanger is a route configuration, a virtual host or a route.
type headerChanger interface {
	GetRequestHeadersToAdd() []*corev3.HeaderValueOption
	GetResponseHeadersToAdd() []*corev3.HeaderValueOption
	GetRequestHeadersToRemove() []string
	GetResponseHeadersToRemove() []string
}

// runs reports whether Envoy creates a filter. The narrowest configuration of it decides.
func runs(filter *hcmv3.HttpFilter, routes *routev3.RouteConfiguration, host *routev3.VirtualHost, route *routev3.Route) bool {
	levels := []map[string]*anypb.Any{route.GetTypedPerFilterConfig(), host.GetTypedPerFilterConfig(), routes.GetTypedPerFilterConfig()}
	for _, configs := range levels {
		if packed := configs[filter.GetName()]; packed != nil {
			config := &routev3.FilterConfig{}
			return packed.UnmarshalTo(config) != nil || !config.GetDisabled()
		}
	}
	return !filter.GetDisabled()
}
