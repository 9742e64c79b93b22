package xds

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/traffic"
)

// rule is a [traffic.Rule] as one kind of client can obey it. It has no weight that endpoints can
// carry, so a change of such a weight changes no listener and no route.
type rule struct {
	name  string
	grpc  bool // it comes from a GRPCRoute
	port  uint16
	scope string // the only cluster whose clients obey it, or ""
	match traffic.Match
	// branches share the requests by weight. There is at least one, and all have weight.
	branches []branch
	policy   traffic.Effective
}

// branch is one way to handle a request: it forwards, redirects or fails.
type branch struct {
	weight uint32
	// cluster is empty unless the branch forwards.
	cluster string
	// failure says why the requests fail.
	failure string
	// filters are those of the rule and of the backends together, except for mirrors.
	filters traffic.Filters
	mirrors []mirror
	// ownRoute is true if the backends have filters that a weighted cluster cannot apply.
	ownRoute bool
}

type mirror struct {
	cluster    string
	perMillion uint32
}

// clusterSpec describes one cluster of a service.
type clusterSpec struct {
	port catalog.Port
	// settings are the [clusterSettings] of its policy.
	settings traffic.Settings
	// clients are the kinds of clients that have routes to it.
	clients traffic.Client
}

// ruleCompiler adds the rules of a service, and the clusters that they need.
type ruleCompiler struct {
	*service
	now time.Time

	// These describe the rule that is being compiled.
	client   traffic.Client
	port     catalog.Port
	settings traffic.Settings
	// identity distinguishes the rule from others with the same backends. Unlike its index, it does
	// not pass to another rule when a rule is inserted.
	identity string
}

// compileRules fills in the rules and clusters of a service.
func (s *service) compileRules(config *traffic.Config, now time.Time) {
	c := ruleCompiler{service: s, now: now}
	s.policy = c.active(config.ServicePolicy())
	s.clusters = make(map[string]clusterSpec, len(s.ports))
	for _, p := range s.ports {
		s.clusters[s.cluster(p)] = clusterSpec{p, clusterSettings(s.policy), traffic.RequestLevel}
	}
	if config == nil || len(config.Rules) == 0 {
		return
	}
	s.rules, s.backends = map[traffic.Client][]rule{}, map[string][]traffic.Backend{}
	type written struct {
		origin traffic.Origin
		index  int
		port   uint16
	}
	for _, c.client = range []traffic.Client{traffic.Envoy, traffic.GRPC} {
		compiled := map[written]rule{} // the matches of a rule share its clusters
		for i := range config.Rules {
			from := &config.Rules[i]
			key := written{from.Origin, from.Index, from.Port}
			r, known := compiled[key]
			if !known || from.Default {
				r = c.compile(from)
				compiled[key] = r
			}
			r.match = from.Match
			s.rules[c.client] = append(s.rules[c.client], r)
		}
	}
}

// active returns a policy as it applies now. It omits the sources, which change with every write.
func (c *ruleCompiler) active(policy traffic.Effective) traffic.Effective {
	policy, until := activePolicy(policy, c.input.Conditions.Faults[c.name], c.now)
	c.expires = earliest(c.expires, until)
	return traffic.Effective{Settings: policy.Settings}
}

func (c *ruleCompiler) compile(from *traffic.Rule) rule {
	r := rule{
		name: fmt.Sprintf("rule %d of %s", from.Index+1, from.Origin), grpc: from.Origin.Kind == traffic.GRPCRoute,
		port: from.Port, scope: from.Cluster, policy: c.active(from.Policy),
	}
	c.port, _ = c.first(func(p catalog.Port) bool { return p.Number == from.Port })
	c.settings, c.identity = clusterSettings(r.policy), asJSON([]any{from.Cluster, from.Match})
	filters := c.supported(from.Filters)
	switch {
	case filters.Redirect != nil:
		r.branches = []branch{c.branch(filters, nil, 0)}
	case from.Default:
		b := c.branch(filters, nil, 0)
		b.cluster = c.addCluster("", nil)
		r.branches = []branch{b}
	case len(from.Backends) == 0:
		r.branches = []branch{{failure: "it has no backend", filters: filters}}
	default:
		if r.branches = c.branches(filters, from.Backends); len(r.branches) == 0 {
			r.branches = []branch{{failure: "all of its backends have weight 0", filters: filters}}
		}
	}
	if len(r.branches) == 1 {
		r.branches[0].weight = 1
	}
	return r
}

// supported returns the filters that the client applies. A redirect is kept in any case, because
// the request must not be forwarded.
func (c *ruleCompiler) supported(f traffic.Filters) traffic.Filters {
	if !traffic.Supports(c.client, traffic.FeatureHeaderChanges) {
		f.RequestHeaders, f.ResponseHeaders = nil, nil
	}
	if !traffic.Supports(c.client, traffic.FeatureRewrite) {
		f.Rewrite = nil
	}
	if !traffic.Supports(c.client, traffic.FeatureMirror) || len(f.Mirrors) == 0 {
		f.Mirrors = nil
	}
	return f
}

// branches returns one branch for all backends with the same filters, and one for all backends
// that cannot be used.
func (c *ruleCompiler) branches(filters traffic.Filters, backends []traffic.Backend) (out []branch) {
	failing := branch{filters: filters}
	var groups [][]traffic.Backend
	for _, b := range backends {
		if b.Problem != "" {
			if b.Weight > 0 {
				failing.weight, failing.failure = failing.weight+b.Weight, b.Problem
			}
			continue
		}
		b.Filters = c.supported(b.Filters)
		if i := slices.IndexFunc(groups, func(g []traffic.Backend) bool { return reflect.DeepEqual(g[0].Filters, b.Filters) }); i >= 0 {
			groups[i] = append(groups[i], b)
		} else {
			groups = append(groups, []traffic.Backend{b})
		}
	}
	for i, group := range groups {
		own := group[0].Filters
		b := c.branch(combineFilters(filters, own), group, i)
		b.ownRoute = own.Redirect != nil || len(own.Mirrors) > 0 || own.Rewrite != nil && (own.Rewrite.FullPath != nil || own.Rewrite.Prefix != nil)
		out = append(out, b)
	}
	return slices.DeleteFunc(append(out, failing), func(b branch) bool { return b.weight == 0 })
}

// branch returns the branch for the nth group of backends, which may be empty.
func (c *ruleCompiler) branch(filters traffic.Filters, group []traffic.Backend, nth int) branch {
	b := branch{filters: filters}
	b.filters.Mirrors = nil
	for _, backend := range group {
		b.weight += backend.Weight
	}
	if filters.Redirect != nil {
		return b
	}
	for _, m := range filters.Mirrors {
		if m.Backend.Problem == "" && m.PerMillion > 0 {
			b.mirrors = append(b.mirrors, mirror{c.addCluster(backendSuffix(m.Backend), []traffic.Backend{m.Backend}), m.PerMillion})
		}
	}
	switch len(group) {
	case 0:
	case 1:
		b.cluster = c.addCluster(backendSuffix(group[0]), group)
	default:
		var names []string
		for i := range group {
			if names = append(names, backendSuffix(group[i])); b.weight == 0 {
				group[i].Weight = 1 // clients get these endpoints before their routes leave the cluster
			}
		}
		slices.Sort(names)
		b.cluster = c.addCluster("/split-"+digest(append(names, c.identity, fmt.Sprint(nth))...), group)
	}
	return b
}

// backendSuffix ends the name of the cluster that has only one backend.
func backendSuffix(b traffic.Backend) string {
	suffix := fmt.Sprintf("/to-%s.%s:%d", b.Service.Name, b.Service.Namespace, b.Port)
	if b.Cluster != "" {
		suffix += "/in-" + b.Cluster
	}
	return suffix
}

// addCluster returns the name of a cluster with the settings of the rule. Without backends it has
// the endpoints of the port.
func (c *ruleCompiler) addCluster(suffix string, backends []traffic.Backend) string {
	name := c.cluster(c.port) + suffix
	if !reflect.DeepEqual(c.settings, clusterSettings(c.policy)) {
		name += "/policy-" + digest(asJSON(c.settings))
	}
	c.clusters[name] = clusterSpec{c.port, c.settings, c.clusters[name].clients | c.client}
	c.backends[name] = backends
	return name
}

func asJSON(value any) string {
	text, _ := json.Marshal(value) // the values of package traffic were read from JSON
	return string(text)
}

// combineFilters returns the filters of a rule followed by those of one of its backends.
func combineFilters(rule, backend traffic.Filters) traffic.Filters {
	out := traffic.Filters{
		RequestHeaders:  combineHeaders(rule.RequestHeaders, backend.RequestHeaders),
		ResponseHeaders: combineHeaders(rule.ResponseHeaders, backend.ResponseHeaders),
		Rewrite:         rule.Rewrite, Redirect: backend.Redirect, Mirrors: slices.Concat(rule.Mirrors, backend.Mirrors),
	}
	if backend.Rewrite != nil {
		out.Rewrite = new(*backend.Rewrite)
		if rule.Rewrite != nil && out.Rewrite.Hostname == "" {
			out.Rewrite.Hostname = rule.Rewrite.Hostname
		}
		if rule.Rewrite != nil && out.Rewrite.FullPath == nil && out.Rewrite.Prefix == nil {
			out.Rewrite.FullPath, out.Rewrite.Prefix = rule.Rewrite.FullPath, rule.Rewrite.Prefix
		}
	}
	return out
}

func combineHeaders(first, second *traffic.HeaderChanges) *traffic.HeaderChanges {
	if first == nil {
		return second
	}
	if second == nil {
		return first
	}
	kept := func(headers []traffic.Header) []traffic.Header {
		return slices.DeleteFunc(slices.Clone(headers), func(h traffic.Header) bool {
			return slices.Contains(second.Remove, h.Name) || slices.ContainsFunc(second.Set, func(set traffic.Header) bool { return set.Name == h.Name })
		})
	}
	return &traffic.HeaderChanges{Set: append(kept(first.Set), second.Set...), Add: append(kept(first.Add), second.Add...), Remove: slices.Concat(first.Remove, second.Remove)}
}

// rulesFor returns the rules that a kind of client in a cluster obeys on a port. If no route
// governs the client, that is one rule which sends everything to the port's cluster.
func (o *serviceConfig) rulesFor(client traffic.Client, p catalog.Port, cluster string) (rules []rule) {
	for _, r := range o.rules[client] {
		if r.port == p.Number && (r.scope == "" || r.scope == cluster) {
			rules = append(rules, r)
		}
	}
	if len(rules) == 0 {
		return []rule{{port: p.Number, branches: []branch{{weight: 1, cluster: o.cluster(p)}}, policy: o.policy}}
	}
	return rules
}

// findCluster returns the cluster with a base name. For any other name that starts like the
// clusters of a port, it returns the settings of that port, and exists is false. ok is false if
// there is no such port.
func (o *serviceConfig) findCluster(name string) (spec clusterSpec, exists, ok bool) {
	if spec, exists = o.clusters[name]; exists {
		return spec, true, true
	}
	port, _, _ := strings.Cut(name, "/")
	spec, ok = o.clusters[port]
	return spec, false, ok
}
