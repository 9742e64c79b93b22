package ingressxds

import (
	"cmp"
	"math"
	"net/http"
	"slices"
	"time"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/edgefilters"
	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	"github.com/federator/federator/xds/translate/envoy"
)

// weightUnit is the sum of the weights of a rule that has a backend with several versions.
const weightUnit = 100_000_000

// failureBody says nothing about the cause, because anybody can read it.
const failureBody = "this route has an invalid backend or policy; its status has the reason"

// use returns the backend that a part refers to, or why it cannot be used with a protocol.
func (b *build) use(p *part, written traffic.Backend, protocol string) (to *backend, problem string) {
	if written.Problem != "" {
		p.incomplete = p.incomplete || written.Import
		return nil, written.Problem
	}
	to = b.backend(ingress.BackendPort{Service: written.Service, Import: written.Import, Port: written.Port})
	p.backends = append(p.backends, to)
	p.incomplete = p.incomplete || written.Import && to.service == nil
	return to, to.problem(protocol)
}

// ruleKey is a rule on a port. Redirects depend on the port and its scheme.
type ruleKey struct {
	*ingress.Rule
	port   uint16
	scheme string
}

// ruleBuild is the state while one rule is translated.
type ruleBuild struct {
	*build
	*part
	from *ingress.Rule
	// policy is the rule's own, as it applies now.
	policy traffic.Effective
	grpc   bool
}

// rule returns the routes of a rule. One that Envoy would reject, together with its whole table, answers 500.
func (b *build) rule(key ruleKey) *part {
	if done := b.rules[key]; done != nil {
		return done
	}
	r := ruleBuild{build: b, part: &part{}, from: b.withUsableCache(key.Rule), policy: key.Policy.At(b.now)}
	r.grpc = key.Origin.Kind == traffic.GRPCRoute
	r.expires, r.restricted = r.policy.FaultEnd(), key.Edge.Restricts()
	host := &routev3.VirtualHost{Name: "rule", Domains: []string{"*"}, Routes: r.envoyRoutes(key)}
	if translate.ValidateHost(host) != nil {
		host.Routes = []*routev3.Route{failing(translate.EnvoyMatch(&key.Match))}
		if translate.ValidateHost(host) != nil { // the match is at fault, and a later rule must not get its requests
			host.Routes = []*routev3.Route{failing(translate.AnyPath())}
		}
	}
	r.routes, r.filters = len(host.GetRoutes()), b.filtersOf(host.GetRoutes()...)
	r.clusters = append(r.clusters, translate.ClustersOf(&routev3.RouteConfiguration{VirtualHosts: []*routev3.VirtualHost{host}})...)
	r.clusters = slices.DeleteFunc(r.clusters, func(name string) bool { return name == translate.MissingCluster })
	r.encoded = translate.Pack(&routev3.VirtualHost{Routes: host.GetRoutes()}).GetValue()
	b.rules[key] = r.part
	return r.part
}

func failing(match *routev3.RouteMatch) *routev3.Route {
	return envoy.DirectResponse(match, http.StatusInternalServerError, failureBody)
}

func (r ruleBuild) envoyRoutes(key ruleKey) []*routev3.Route {
	rule := r.intermediate()
	rule.Port = key.port
	routes := envoy.IngressRoutes(rule, key.scheme)
	for _, route := range routes {
		if answer := route.GetDirectResponse(); answer != nil && !envoy.HasFixedResponse(route) {
			answer.Body = failing(nil).GetDirectResponse().GetBody()
		}
		r.adjustTimeouts(route.GetRoute())
	}
	servers := r.policyServers() // after the timeouts, on which these have no bearing
	for _, route := range routes {
		edgefilters.Route(r.from, servers, route)
	}
	return withCORS(routes, r.from)
}

// adjustTimeouts lets a request be silent for as long as its timeout allows. Without one, it ends the wait for a response
// that a processor gets whole, which may be an endless stream.
func (r ruleBuild) adjustTimeouts(action *routev3.RouteAction) {
	timeouts := r.policy.Timeouts
	for _, to := range r.part.backends {
		if to.service != nil {
			timeouts = cmp.Or(timeouts, to.service.Policy.Timeouts)
		}
	}
	if action == nil {
		return
	}
	if timeouts == nil || timeouts.Request == nil {
		if e := r.from.Edge; e != nil && e.Processor != nil && e.Processor.Spec.ExternalProcessor.Response == edgepolicy.SendBody {
			action.Timeout = durationpb.New(bufferedResponseTimeout)
		}
		return
	}
	if limit := time.Duration(*timeouts.Request); limit == 0 || limit > requestIdleTimeout {
		action.IdleTimeout = durationpb.New(0)
	}
}

// intermediate returns the rule in the form that the rules of services have.
func (r ruleBuild) intermediate() *ir.Rule {
	from := r.from
	rule := &ir.Rule{Name: from.Origin.Rule(from.Index), GRPC: r.grpc, Match: from.Match, Policy: r.policy}
	if from.Failure != "" { // its policies do not protect the answer
		rule.Policy.FixedResponse = nil
	}
	whole := ir.Branch{Weight: 1, Failure: from.Failure}
	whole.ChangeHeaders(from.Filters)
	if from.Failure == "" && from.Filters.Redirect == nil {
		rule.Branches = r.branches(whole)
		rule.Rewrite, rule.Mirrors = from.Filters.Rewrite, r.mirrors(from.Filters.Mirrors)
		whole.Failure = "it has no backend"
	}
	if len(rule.Branches) == 0 {
		rule.Branches = []ir.Branch{whole}
		rule.Redirect = from.Filters.Redirect
	}
	return rule
}

// branches returns one branch for each version of each backend, and last one for all that cannot be used.
func (r ruleBuild) branches(whole ir.Branch) (out []ir.Branch) {
	var total, failed float64
	for _, written := range r.from.Backends {
		total += float64(written.Weight)
	}
	scaled := func(weight float64) uint32 { return uint32(max(1, math.Round(weightUnit*weight/total))) }
	for _, written := range r.from.Backends {
		if written.Weight == 0 {
			continue
		}
		to, problem := r.use(r.part, written, http1)
		if problem != "" {
			failed += float64(written.Weight)
			continue
		}
		own := whole
		own.ChangeHeaders(written.Filters)
		own.Filters = ir.BackendFilters{Rewrite: written.Filters.Rewrite, Redirect: written.Filters.Redirect, Mirrors: r.mirrors(written.Filters.Mirrors)}
		versions := r.forward(to, own)
		sum := 0.0
		for _, version := range versions {
			sum += float64(version.Weight)
		}
		for _, version := range versions {
			version.Weight = scaled(float64(written.Weight) * float64(version.Weight) / sum)
			out = append(out, version)
		}
	}
	if failed == 0 {
		return out
	}
	whole.Weight = scaled(failed)
	whole.Failure = "a backend is invalid"
	return append(out, whole)
}

// forward returns copies of a branch that lead to a backend, with the backend's policy.
func (r ruleBuild) forward(to *backend, branch ir.Branch) []ir.Branch {
	if to.needsHop() {
		return []ir.Branch{r.viaHop(to, branch)}
	}
	return r.toVersions(to, branch)
}

// toVersions returns a copy of a branch for each version among which the backend's service is split.
func (r ruleBuild) toVersions(to *backend, branch ir.Branch) (out []ir.Branch) {
	policy := to.service.IngressPolicy(r.policy)
	protocol := to.httpProtocol(r.grpc)
	shares := to.service.SharesOf(to.port, r.observer.Region)
	if b := policy.LoadBalancer; b != nil && b.ConsistentHash != nil && b.ConsistentHash.Cookie != nil {
		// Envoy would choose at random for the request that gets the cookie. The whole cluster has the split too.
		shares = []ir.Branch{{Weight: 1, Cluster: to.service.Cluster(to.port)}}
	}
	branch.Filters.Policy = &policy
	variant := protocol
	if r.from.Caches() {
		variant += cachedSuffix
	}
	for _, share := range shares {
		cluster := r.copyOf(to, share.Cluster, protocol, variant, policy)
		r.needs = append(r.needs, cluster)
		branch.Weight, branch.Cluster = share.Weight, cluster.Name
		out = append(out, branch)
	}
	return out
}

// mirrors returns the mirrors that copy any request.
func (r ruleBuild) mirrors(written []traffic.Mirror) (out []ir.Mirror) {
	for _, m := range written {
		to, problem := r.use(r.part, m.Backend, http1)
		if problem != "" || m.PerMillion == 0 {
			continue
		}
		protocol := to.httpProtocol(r.grpc)
		cluster := r.copyOf(to, to.service.Cluster(to.port), protocol, ir.IngressMirror(protocol), to.service.Policy)
		r.needs = append(r.needs, cluster)
		out = append(out, ir.Mirror{Cluster: cluster.Name, PerMillion: m.PerMillion})
	}
	return out
}
