package envoy

import (
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strconv"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

const noSuchHost = "expected a host NAME.NAMESPACE[:PORT] of a service; see \"federator services\", and --service in the bootstrap of this Envoy"

// otherHosts is the start of Envoy's route configuration.
func otherHosts() *routev3.RouteConfiguration {
	return translate.ForAnyHost(HTTPName, DirectResponse(translate.AnyPath(), http.StatusNotFound, noSuchHost))
}

func DirectResponse(match *routev3.RouteMatch, status uint32, message string) *routev3.Route {
	body := translate.InlineText("federator: " + brief.Clip(message, 800, "") + "\n")
	return &routev3.Route{Match: match, Action: &routev3.Route_DirectResponse{DirectResponse: &routev3.DirectResponseAction{Status: status, Body: body}}}
}

// envoyHosts returns a virtual host for each port of a service, for the Envoys in a cluster.
//
// All services share one route configuration, which Envoy accepts or rejects as a whole. A host
// that it would reject is therefore replaced by one that fails its requests.
func envoyHosts(o *ir.Config, zone, cluster string) (hosts []*routev3.VirtualHost) {
	domains := domains(o, zone)
	for _, p := range o.Ports {
		names := domains[p.Number]
		if delete(domains, p.Number); len(names) == 0 {
			continue
		}
		hosts = append(hosts, virtualHost(o, p, names, hostNamesOf(o, zone), cluster))
	}
	return hosts
}

func virtualHost(o *ir.Config, p catalog.Port, domains []string, names hostNames, cluster string) *routev3.VirtualHost {
	host := &routev3.VirtualHost{Name: o.Cluster(p), Domains: domains, Routes: routesOfPort(o, p, names, cluster)}
	shareServiceRateLimits(host, o.Policy)
	if err := translate.ValidateHost(host); err != nil {
		message := fmt.Sprintf("the routes or policies of service %s cannot be translated for Envoy: %v", o.Name, err)
		refusal := DirectResponse(translate.AnyPath(), http.StatusInternalServerError, message)
		return &routev3.VirtualHost{Name: host.GetName(), Domains: domains, Routes: []*routev3.Route{refusal}}
	}
	return host
}

// hostNames are the two names by which requests reach a service.
type hostNames struct {
	short, long string
	// dialed is true if requests have whatever host their client has used, with the port of the service.
	dialed bool
	// scheme is set instead of the names for the listener of an ingress gateway.
	scheme string
}

func hostNamesOf(o *ir.Config, zone string) hostNames {
	return hostNames{short: o.Host(), long: o.Host() + ".svc." + zone}
}

// domains returns the host names that lead to each port of the service.
func domains(o *ir.Config, zone string) map[uint16][]string {
	suffixes := map[string]string{"": ""} // by port
	for _, p := range o.Ports {
		suffixes[ir.PortNumber(p)] = ":" + ir.PortNumber(p)
	}
	if o.MTLS != nil {
		for from := range o.MTLS.Redirect {
			suffixes[strconv.Itoa(int(from))] = ":" + strconv.Itoa(int(from))
		}
	}
	domains, names := map[uint16][]string{}, hostNamesOf(o, zone)
	for _, port := range slices.Sorted(maps.Keys(suffixes)) {
		suffix := suffixes[port]
		if port == "" && suffixes["80"] != "" { // which HTTP clients leave out
			port = "80"
		}
		if p, ok := o.RoutedPort(port, "http"); ok {
			domains[p.Number] = append(domains[p.Number], names.short+suffix, names.long+suffix)
		}
	}
	return domains
}

func routesOfPort(o *ir.Config, p catalog.Port, names hostNames, cluster string) (routes []*routev3.Route) {
	rules := o.RulesFor(traffic.Envoy, p, cluster)
	for i := range rules {
		routes = append(routes, limitGRPCStreams(routesOfRule(&rules[i], names), rules[i].GRPC, p)...)
	}
	limitCountedRules(routes)
	if !slices.ContainsFunc(rules, func(r ir.Rule) bool { return r.Match.All() }) {
		message := fmt.Sprintf("no rule of the routes of service %s matches this request; see \"federator resolve %[1]s --path PATH\"", o.Name)
		routes = append(routes, DirectResponse(translate.AnyPath(), http.StatusNotFound, message))
	}
	return routes
}

// envoyRoutesByHost translates a rule whose branches have no filters of their own.
//
// A redirect must not name the well-known port of its scheme. Envoy removes the port of a request only
// together with its host, so such a redirect gets a route for each host name.
func envoyRoutesByHost(r *ir.Rule, names hostNames) []*routev3.Route {
	route := envoyRoute(r)
	redirect := route.GetRedirect()
	if redirect == nil || !isWellKnown(redirect.GetPortRedirect(), r.Redirect.Scheme) {
		return []*routev3.Route{route}
	}
	if names.dialed && r.Port == 80 { // which clients leave out
		redirect.PortRedirect = 0
		return []*routev3.Route{route}
	}
	redirect.HostRedirect, redirect.PortRedirect = names.short, 0
	long, authority := proto.CloneOf(route), headerWithPrefix(":authority", names.long)
	authority.GetStringMatch().IgnoreCase = true
	long.Match.Headers = append(long.Match.Headers, authority)
	long.GetRedirect().HostRedirect = names.long
	return []*routev3.Route{long, route}
}

// envoyRoute translates a rule. A failing branch is never the first of several.
func envoyRoute(r *ir.Rule) *routev3.Route {
	first := &r.Branches[0]
	route := &routev3.Route{Match: translate.EnvoyMatch(&r.Match), Action: &routev3.Route_Route{Route: envoyAction(r)}}
	ApplyRoutePolicy(route, r.Policy) // faults and rate limits also apply where Envoy answers by itself
	switch {
	case first.Failure != "":
		status := uint32(http.StatusInternalServerError)
		if r.GRPC {
			status = http.StatusServiceUnavailable // which Envoy sends as UNAVAILABLE
		}
		route.Action = DirectResponse(nil, status, r.Name+" cannot forward this request: "+first.Failure).GetAction()
	case r.Redirect != nil:
		route.Action = &routev3.Route_Redirect{Redirect: redirectAction(r.Redirect, r.Match.Path, r.Port)}
	}
	route.Name = r.Name
	if len(r.Branches) == 1 {
		route.RequestHeadersToAdd, route.RequestHeadersToRemove = headerChanges(first.RequestHeaders)
		route.ResponseHeadersToAdd, route.ResponseHeadersToRemove = headerChanges(first.ResponseHeaders)
	}
	applyFixedResponse(route, r.Policy.FixedResponse, first.Failure != "")
	return route
}

func envoyAction(r *ir.Rule) *routev3.RouteAction {
	action := translate.ToCluster(r.Branches[0].Cluster)
	action.Timeout, action.RetryPolicy = durationpb.New(0), RetryUnsent() // deadlines are the caller's
	action.RegexRewrite, action.RequestMirrorPolicies = pathRewrite(r.Rewrite, r.Match.Path), mirrorPolicies(r.Mirrors)
	if r.Rewrite != nil && r.Rewrite.Hostname != "" {
		action.HostRewriteSpecifier = &routev3.RouteAction_HostRewriteLiteral{HostRewriteLiteral: r.Rewrite.Hostname}
	}
	if len(r.Branches) == 1 {
		return action
	}
	weighted := &routev3.WeightedCluster{}
	for _, b := range r.Branches {
		c := &routev3.WeightedCluster_ClusterWeight{Name: b.Cluster, Weight: wrapperspb.UInt32(b.Weight)}
		c.RequestHeadersToAdd, c.RequestHeadersToRemove = headerChanges(b.RequestHeaders)
		c.ResponseHeadersToAdd, c.ResponseHeadersToRemove = headerChanges(b.ResponseHeaders)
		if b.Failure != "" {
			c.Name = translate.MissingCluster
			if !r.GRPC {
				action.ClusterNotFoundResponseCode = routev3.RouteAction_INTERNAL_SERVER_ERROR
			}
		}
		weighted.Clusters = append(weighted.Clusters, c)
	}
	action.ClusterSpecifier = &routev3.RouteAction_WeightedClusters{WeightedClusters: weighted}
	return action
}

// lendsIdentity reports whether other machines can call with an Envoy's identity through a port.
func lendsIdentity(port netip.AddrPort) bool { return port.IsValid() && !port.Addr().IsLoopback() }

// refuseSharedPort answers every request to a service's virtual hosts with an explanation.
func refuseSharedPort(o *ir.Config, hosts []*routev3.VirtualHost) {
	message := fmt.Sprintf("an AccessPolicy limits the callers of service %s, and this Envoy would lend its identity to everyone who reaches its port; put --listen on loopback", o.Name)
	for _, host := range hosts {
		host.Routes = []*routev3.Route{DirectResponse(translate.AnyPath(), http.StatusForbidden, message)}
	}
}
