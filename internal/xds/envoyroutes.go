package xds

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/traffic"
)

const noSuchHost = "expected a host NAME.NAMESPACE[:PORT] of a service; see \"federator services\", and --service in the bootstrap of this Envoy"

// missingCluster is never sent. Envoy answers its share of a route's requests with an error.
const missingCluster = "missing-backend"

// otherHosts is the start of Envoy's route configuration.
func otherHosts() *routev3.RouteConfiguration {
	return forAnyHost(httpName, directResponse(anyPath(), http.StatusNotFound, noSuchHost))
}

func directResponse(match *routev3.RouteMatch, status uint32, message string) *routev3.Route {
	body := &corev3.DataSource{Specifier: &corev3.DataSource_InlineString{InlineString: "federator: " + clip(message, 800) + "\n"}}
	return &routev3.Route{Match: match, Action: &routev3.Route_DirectResponse{DirectResponse: &routev3.DirectResponseAction{Status: status, Body: body}}}
}

// envoyHosts returns a virtual host for each port of a service, for the Envoys in a cluster.
//
// All services share one route configuration, which Envoy accepts or rejects as a whole. A host
// that it would reject is therefore replaced by one that fails its requests.
func (o *serviceConfig) envoyHosts(zone, cluster string) (hosts []*routev3.VirtualHost) {
	domains := o.domains(zone)
	for _, p := range o.ports {
		names := domains[p.Number]
		if delete(domains, p.Number); len(names) == 0 {
			continue
		}
		host := &routev3.VirtualHost{Name: o.cluster(p), Domains: names, Routes: o.envoyRoutes(p, cluster)}
		shareServiceRateLimits(host, o.policy)
		if err := validateHost(host); err != nil {
			message := fmt.Sprintf("the routes or policies of service %s cannot be translated for Envoy: %v", o.name, err)
			host = &routev3.VirtualHost{Name: host.GetName(), Domains: names, Routes: []*routev3.Route{directResponse(anyPath(), http.StatusInternalServerError, message)}}
		}
		hosts = append(hosts, host)
	}
	return hosts
}

// domains returns the host names that lead to each port of the service.
func (o *serviceConfig) domains(zone string) map[uint16][]string {
	suffixes := map[string]string{"": ""} // by port
	for _, p := range o.ports {
		suffixes[number(p)] = ":" + number(p)
	}
	if o.mtls != nil {
		for from := range o.mtls.Redirect {
			suffixes[strconv.Itoa(int(from))] = ":" + strconv.Itoa(int(from))
		}
	}
	domains := map[uint16][]string{}
	for _, port := range slices.Sorted(maps.Keys(suffixes)) {
		suffix := suffixes[port]
		if port == "" && suffixes["80"] != "" { // which HTTP clients leave out
			port = "80"
		}
		if p, ok := o.routedPort(port, "http"); ok {
			domains[p.Number] = append(domains[p.Number], o.host()+suffix, o.host()+".svc."+zone+suffix)
		}
	}
	return domains
}

func (o *serviceConfig) envoyRoutes(p catalog.Port, cluster string) (routes []*routev3.Route) {
	rules := o.rulesFor(traffic.Envoy, p, cluster)
	for i := range rules {
		routes = append(routes, rules[i].envoyRoutes()...)
	}
	if !slices.ContainsFunc(rules, func(r rule) bool { return r.match.All() }) {
		message := fmt.Sprintf("no rule of the routes of service %s matches this request; see \"federator resolve %[1]s --path PATH\"", o.name)
		routes = append(routes, directResponse(anyPath(), http.StatusNotFound, message))
	}
	return routes
}

// envoyRoutes returns the routes of a rule. That is normally one, with a weighted cluster for each
// branch. A branch that needs a route of its own comes first, and matches its share of the requests.
func (r *rule) envoyRoutes() (routes []*routev3.Route) {
	var total, taken uint64
	var shared []branch
	for _, b := range r.branches {
		total += uint64(b.weight)
	}
	for _, b := range r.branches {
		if !b.ownRoute {
			shared = append(shared, b)
			continue
		}
		// Envoy draws one number for each request, and compares it with the fraction of every
		// route and mirror. So these fractions accumulate, and have another denominator than mirrors.
		route := r.envoyRoute([]branch{b})
		if taken += uint64(b.weight); taken < total {
			route.Match.RuntimeFraction = fraction(uint32((taken*10_000+total/2)/total), typev3.FractionalPercent_TEN_THOUSAND)
		}
		routes = append(routes, route)
	}
	if len(shared) > 0 {
		routes = append(routes, r.envoyRoute(shared))
	}
	return routes
}

// envoyRoute returns the route for one branch, or for several that differ only in their clusters,
// headers and host names. A failing branch is never the first of several.
func (r *rule) envoyRoute(branches []branch) *routev3.Route {
	first := &branches[0]
	route := &routev3.Route{Match: envoyMatch(&r.match)}
	switch {
	case first.failure != "":
		status := uint32(http.StatusInternalServerError)
		if r.grpc {
			status = http.StatusServiceUnavailable // which Envoy sends as UNAVAILABLE
		}
		route = directResponse(route.GetMatch(), status, r.name+" cannot forward this request: "+first.failure)
	case first.filters.Redirect != nil:
		route.Action = &routev3.Route_Redirect{Redirect: redirectAction(first.filters.Redirect, r.match.Path, r.port)}
	default:
		route.Action = &routev3.Route_Route{Route: r.envoyAction(branches)}
		applyEnvoyRoutePolicy(route, r.policy)
	}
	if route.Name = r.name; len(branches) == 1 {
		route.RequestHeadersToAdd, route.RequestHeadersToRemove = headerChanges(first.filters.RequestHeaders)
		route.ResponseHeadersToAdd, route.ResponseHeadersToRemove = headerChanges(first.filters.ResponseHeaders)
	}
	return route
}

func (r *rule) envoyAction(branches []branch) *routev3.RouteAction {
	first := &branches[0]
	action := toCluster(first.cluster)
	action.Timeout, action.RetryPolicy = durationpb.New(0), retryUnsent() // deadlines are the caller's
	action.RegexRewrite, action.RequestMirrorPolicies = pathRewrite(first.filters.Rewrite, r.match.Path), mirrorPolicies(first.mirrors)
	if len(branches) == 1 {
		if host := first.hostname(); host != "" {
			action.HostRewriteSpecifier = &routev3.RouteAction_HostRewriteLiteral{HostRewriteLiteral: host}
		}
		return action
	}
	weighted := &routev3.WeightedCluster{}
	for _, b := range branches {
		c := &routev3.WeightedCluster_ClusterWeight{Name: b.cluster, Weight: wrapperspb.UInt32(b.weight)}
		c.RequestHeadersToAdd, c.RequestHeadersToRemove = headerChanges(b.filters.RequestHeaders)
		c.ResponseHeadersToAdd, c.ResponseHeadersToRemove = headerChanges(b.filters.ResponseHeaders)
		if host := b.hostname(); host != "" {
			c.HostRewriteSpecifier = &routev3.WeightedCluster_ClusterWeight_HostRewriteLiteral{HostRewriteLiteral: host}
		}
		if b.failure != "" {
			if c.Name = missingCluster; !r.grpc {
				action.ClusterNotFoundResponseCode = routev3.RouteAction_INTERNAL_SERVER_ERROR
			}
		}
		weighted.Clusters = append(weighted.Clusters, c)
	}
	action.ClusterSpecifier = &routev3.RouteAction_WeightedClusters{WeightedClusters: weighted}
	return action
}

// hostname returns the host name that replaces that of a request, or "".
func (b *branch) hostname() string {
	if b.filters.Rewrite == nil {
		return ""
	}
	return b.filters.Rewrite.Hostname
}
