package ir

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/wait"
)

// Rule is a [traffic.Rule] as one kind of client can obey it. Backends with the same filters are one
// branch, until [Config.withShares] divides it.
type Rule struct {
	Name  string
	GRPC  bool // it comes from a GRPCRoute
	Port  uint16
	scope string // the only cluster whose clients obey it, or ""
	Match traffic.Match
	// Branches share the requests by weight. There is at least one, and all have weight.
	Branches []Branch
	Rewrite  *traffic.Rewrite
	Redirect *traffic.Redirect
	Mirrors  []Mirror
	Policy   traffic.Effective
}

// Branch is one way to handle the requests of a rule.
type Branch struct {
	Weight uint32
	// Cluster is empty unless the branch forwards.
	Cluster string
	// Failure says why the requests fail.
	Failure string
	// RequestHeaders and ResponseHeaders are the changes of the rule and of the backends together.
	RequestHeaders, ResponseHeaders *traffic.HeaderChanges
	// Filters are the other filters of the backends.
	Filters BackendFilters
}

type Mirror struct {
	Cluster    string
	PerMillion uint32
}

// ClusterSpec describes one cluster of a service.
type ClusterSpec struct {
	Port catalog.Port
	// Settings are the [clusterSettings] of its policy.
	Settings traffic.Settings
	// Clients are the kinds of clients that have routes to it.
	Clients traffic.Client
	// mirror is true if it must not fail over to the service's other clusters.
	mirror bool
	// shareOf is set for the cluster of a [share]. It is the cluster that the share is a part of, and
	// versions has the share's backend of each split.
	shareOf  string
	versions []traffic.Target
	// EjectablePercent limits gRPC's outlier detection; see [Service.limitEjection].
	EjectablePercent uint32
}

// ruleCompiler adds the rules of a service, and the clusters that they need.
type ruleCompiler struct {
	*Service
	now time.Time

	// These describe the rule that is being compiled.
	client   traffic.Client
	port     catalog.Port
	settings traffic.Settings
	// identity distinguishes the rule from others with the same backends. Unlike its index, it does
	// not pass to another rule when a rule is inserted.
	identity string
}

// CompileRules fills in the rules and clusters of a service.
func (s *Service) CompileRules(config *traffic.Config, now time.Time) {
	c := ruleCompiler{Service: s, now: now}
	s.Policy = c.active(config.ServicePolicy())
	s.Clusters = make(map[string]ClusterSpec, len(s.Ports))
	for _, p := range s.Ports {
		s.Clusters[s.Cluster(p)] = ClusterSpec{Port: p, Settings: clusterSettings(s.Policy), Clients: traffic.RequestLevel}
	}
	if config == nil || len(config.Rules) == 0 {
		return
	}
	s.Rules, s.Backends = map[traffic.Client][]Rule{}, map[string][]traffic.Backend{}
	type written struct {
		origin traffic.Origin
		index  int
		port   uint16
	}
	for _, c.client = range []traffic.Client{traffic.Envoy, traffic.GRPC} {
		compiled := map[written]Rule{} // the matches of a rule share its clusters
		for i := range config.Rules {
			from := &config.Rules[i]
			key := written{from.Origin, from.Index, from.Port}
			r, known := compiled[key]
			if !known || from.Default {
				r = c.compile(from)
				compiled[key] = r
			}
			r.Match = from.Match
			s.Rules[c.client] = append(s.Rules[c.client], r)
		}
	}
}

// active returns a policy as it applies now. It omits most of the sources, which change with every write.
func (c *ruleCompiler) active(policy traffic.Effective) traffic.Effective {
	policy, until := activePolicy(policy, c.Input.Conditions.Faults[c.Name], c.now)
	c.expires = wait.Earliest(c.expires, until)
	return traffic.Effective{Settings: policy.Settings, Sources: translatedSources(policy)}
}

func (c *ruleCompiler) compile(from *traffic.Rule) Rule {
	r := Rule{
		Name: from.Origin.Rule(from.Index), GRPC: from.Origin.Kind == traffic.GRPCRoute,
		Port: from.Port, scope: from.Cluster, Policy: c.active(from.Policy),
	}
	c.port, _ = c.first(func(p catalog.Port) bool { return p.Number == from.Port })
	c.settings, c.identity = clusterSettings(r.Policy), AsJSON([]any{from.Cluster, from.Match})
	filters := traffic.SupportedFilters(c.client, from.Filters)
	r.Rewrite, r.Redirect = filters.Rewrite, filters.Redirect
	whole := Branch{RequestHeaders: filters.RequestHeaders, ResponseHeaders: filters.ResponseHeaders}
	switch {
	case r.Redirect != nil:
	case from.Default:
		whole.Cluster = c.addCluster("", nil)
	case len(from.Backends) == 0:
		whole.Failure = "it has no backend"
	default:
		r.Branches = c.branches(whole, from.Backends)
		whole.Failure = "all of its backends have weight 0"
	}
	if len(r.Branches) == 0 {
		r.Branches = []Branch{whole}
	}
	r.Mirrors = c.mirrors(filters.Mirrors)
	if len(r.Branches) == 1 {
		r.Branches[0].Weight = 1
	}
	return r
}

// branches returns one branch for all backends with the same filters, and one for all backends
// that cannot be used. whole has the header changes of the rule.
func (c *ruleCompiler) branches(whole Branch, backends []traffic.Backend) (out []Branch) {
	failing := whole
	var groups [][]traffic.Backend
	for _, b := range backends {
		if b.Problem != "" {
			if b.Weight > 0 {
				failing.Weight, failing.Failure = failing.Weight+b.Weight, b.Problem
			}
			continue
		}
		b.Filters = traffic.SupportedFilters(c.client, b.Filters)
		if i := slices.IndexFunc(groups, func(g []traffic.Backend) bool { return reflect.DeepEqual(g[0].Filters, b.Filters) }); i >= 0 {
			groups[i] = append(groups[i], b)
		} else {
			groups = append(groups, []traffic.Backend{b})
		}
	}
	for i, group := range groups {
		b := Branch{
			RequestHeaders:  combineHeaders(whole.RequestHeaders, group[0].Filters.RequestHeaders),
			ResponseHeaders: combineHeaders(whole.ResponseHeaders, group[0].Filters.ResponseHeaders),
		}
		for _, backend := range group {
			b.Weight += backend.Weight
		}
		for j := 0; b.Weight == 0 && j < len(group); j++ {
			group[j].Weight = 1 // clients get these endpoints before their routes leave the cluster
		}
		b.Filters = c.backendFilters(group[0].Filters)
		if b.Filters.Redirect == nil {
			b.Cluster = c.clusterOf(group, i)
		}
		out = append(out, b)
	}
	return slices.DeleteFunc(append(out, failing), func(b Branch) bool { return b.Weight == 0 })
}

// clusterOf returns the name of the cluster for the nth group of the rule's backends. All rules
// share the cluster of a single backend.
func (c *ruleCompiler) clusterOf(group []traffic.Backend, nth int) string {
	if len(group) == 1 {
		return c.addCluster(backendSuffix(group[0]), group)
	}
	names := lists.Map(group, backendSuffix)
	slices.Sort(names)
	return c.addCluster("/split-"+Digest(append(names, c.identity, fmt.Sprint(nth))...), group)
}

// mirrorCluster returns the name of the cluster for a mirror. It does not share that of the same backend,
// whose requests count as the service's, and which may fail over to the service itself and repeat requests there.
func (c *ruleCompiler) mirrorCluster(b traffic.Backend) string {
	name := c.addCluster(backendSuffix(b)+mirrorSuffix, []traffic.Backend{b})
	spec := c.Clusters[name]
	spec.mirror = true
	c.Clusters[name] = spec
	return name
}

const mirrorSuffix = "/mirror"

func IsMirrorCluster(name string) bool { return strings.Contains(name, mirrorSuffix) }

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
	name := c.Cluster(c.port) + suffix
	if !reflect.DeepEqual(c.settings, clusterSettings(c.Policy)) {
		name += "/policy-" + Digest(AsJSON(c.settings))
	}
	c.Clusters[name] = ClusterSpec{Port: c.port, Settings: c.settings, Clients: c.Clusters[name].Clients | c.client}
	c.Backends[name] = backends
	return name
}

// IsRuleCluster reports whether a base name is one that [ruleCompiler.addCluster] gives to a
// cluster other than that of a port.
func IsRuleCluster(name string) bool {
	_, suffix, _ := strings.Cut(name, "/")
	return strings.HasPrefix(suffix, "to-") || strings.HasPrefix(suffix, "split-") || strings.HasPrefix(suffix, "policy-")
}

func AsJSON(value any) string {
	text, _ := json.Marshal(value) // the values of package traffic were read from JSON
	return string(text)
}

// combineHeaders returns the changes of a rule followed by those of one of its backends. Envoy
// applies them in another order, so they must not contradict each other.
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

// RulesFor returns the rules that a kind of client in a cluster obeys on a port. If no route
// governs the client, that is one rule which sends everything to the port's cluster.
func (o *Config) RulesFor(client traffic.Client, p catalog.Port, cluster string) (rules []Rule) {
	for _, r := range o.Rules[client] {
		if r.Port == p.Number && (r.scope == "" || r.scope == cluster) {
			rules = append(rules, o.withShares(client, r))
		}
	}
	if len(rules) == 0 {
		return []Rule{o.withShares(client, Rule{Port: p.Number, Branches: []Branch{{Weight: 1, Cluster: o.Cluster(p)}}, Policy: o.Policy})}
	}
	return rules
}

// FindCluster returns the cluster with a base name. For any other name that starts like the
// clusters of a port, it returns the settings of that port, and exists is false. ok is false if
// there is no such port.
func (o *Config) FindCluster(name string) (spec ClusterSpec, exists, ok bool) {
	if spec, exists = o.Clusters[name]; exists {
		return spec, true, true
	}
	port, _, _ := strings.Cut(name, "/")
	spec, ok = o.Clusters[port]
	return spec, false, ok
}

// BackendFilters are the filters of a branch's backends, other than header changes.
type BackendFilters struct {
	Rewrite  *traffic.Rewrite
	Redirect *traffic.Redirect
	Mirrors  []Mirror
	// Policy, if set, replaces that of the rule. The backends of an ingress gateway's rule each have their own.
	Policy *traffic.Effective
}

func (c *ruleCompiler) backendFilters(f traffic.Filters) BackendFilters {
	return BackendFilters{Rewrite: f.Rewrite, Redirect: f.Redirect, Mirrors: c.mirrors(f.Mirrors)}
}

// mirrors returns the mirrors that copy any request, and adds their clusters.
func (c *ruleCompiler) mirrors(written []traffic.Mirror) (out []Mirror) {
	onlyHTTP2 := slices.Contains([]string{"grpc", "h2c", "http2", "kubernetes.io/h2c"}, c.port.AppProtocol)
	for _, m := range written {
		if m.Backend.Problem != "" || m.PerMillion == 0 {
			continue
		}
		name := c.mirrorCluster(m.Backend)
		c.Clusters[name+HTTP2Suffix], c.Backends[name+HTTP2Suffix] = c.Clusters[name], c.Backends[name]
		if onlyHTTP2 {
			name += HTTP2Suffix
		}
		out = append(out, Mirror{name, m.PerMillion})
	}
	return out
}
