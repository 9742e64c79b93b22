package catalog

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/federator/federator/internal/lists"
)

// The bounds of export rules.
const (
	// MaxRulePatterns bounds each of the two lists of a rule.
	MaxRulePatterns = 256
	// MaxExportPatterns bounds the services and clusters of all rules together.
	MaxExportPatterns = 10_000
)

// RegionSelector is how a rule names all clusters of a region.
const RegionSelector = "region:"

// ExportRule restricts which clusters may export some services. A cluster may export a service
// if no rule matches the service, or if any matching rule allows the cluster. So {Services:
// ["*/*"]} alone denies everything, and each further rule adds an exception.
type ExportRule struct {
	// Services are 1 to 256 patterns of the form NAMESPACE/NAME. Each part may contain one *, which matches zero or more
	// characters.
	Services []string `json:"services"`
	// Clusters are up to 256 cluster names with at most one *, or region:NAME for all clusters of a region. An empty list
	// allows no cluster.
	Clusters []string `json:"clusters"`
}

// ExportRuleError is what is wrong with one field of an export rule.
type ExportRuleError struct {
	// Path identifies the field by its name, optionally followed by an index.
	Path []string
	err  error
}

// Error names the field.
func (e *ExportRuleError) Error() string {
	at := e.Path[0]
	for _, index := range e.Path[1:] {
		at += "[" + index + "]"
	}
	return at + ": " + e.err.Error()
}

// Unwrap returns what is wrong with the value.
func (e *ExportRuleError) Unwrap() error { return e.err }

// FieldPath returns Path.
func (e *ExportRuleError) FieldPath() []string { return e.Path }

// ValidateExportRule returns everything that is wrong with a rule, each an [ExportRuleError].
func ValidateExportRule(name string, r ExportRule) []error {
	var errs []error
	bad := func(err error, path ...string) {
		if err != nil {
			errs = append(errs, &ExportRuleError{path, err})
		}
	}
	bad(ValidateLabel("export rule", name), "name")
	if n := len(r.Services); n == 0 || n > MaxRulePatterns {
		bad(fmt.Errorf("expected 1 to %d patterns such as payments/* or */*, found %d", MaxRulePatterns, n), "services")
	}
	if n := len(r.Clusters); n > MaxRulePatterns {
		bad(fmt.Errorf("expected at most %d clusters, found %d", MaxRulePatterns, n), "clusters")
	}
	each := func(field string, list []string, check func(string) error) {
		for i, s := range list[:min(len(list), MaxRulePatterns)] {
			at := fmt.Sprint(i)
			bad(check(s), field, at)
			if first := slices.Index(list, s); first < i {
				bad(fmt.Errorf("%q is listed twice; remove the duplicate", s), field, at)
			}
		}
	}
	each("services", r.Services, func(s string) error {
		_, _, err := parseServicePattern(s)
		return err
	})
	each("clusters", r.Clusters, func(s string) error {
		_, err := parseClusterPattern(s)
		return err
	})
	return errs
}

// glob is a name with at most one '*' wildcard.
type glob struct {
	prefix, suffix string
	wildcard       bool
}

func (g glob) matches(s string) bool {
	if !g.wildcard {
		return s == g.prefix
	}
	return len(s) >= len(g.prefix)+len(g.suffix) && strings.HasPrefix(s, g.prefix) && strings.HasSuffix(s, g.suffix)
}

func parseGlob(s string, valid func(string) bool) (glob, bool) {
	prefix, suffix, wildcard := strings.Cut(s, "*")
	switch {
	case !wildcard:
		return glob{prefix: s}, valid(s)
	case prefix == "" && suffix == "":
		return glob{wildcard: true}, true
	}
	return glob{prefix, suffix, true}, valid(prefix+"a"+suffix) || valid(prefix+suffix) // some valid name must match
}

func parseServicePattern(s string) (namespace, name glob, err error) {
	a, b, hasSlash := strings.Cut(s, "/")
	namespace, ok := parseGlob(a, isLabel)
	name, nameOK := parseGlob(b, isLabel)
	if !hasSlash || !ok || !nameOK {
		err = fmt.Errorf("pattern %.100q: expected NAMESPACE/NAME, where each part is a DNS label with at most one '*' wildcard, for example payments/api, payments/* or */*", s)
	}
	return namespace, name, err
}

// clusterPattern selects clusters by name, or by region.
type clusterPattern struct {
	region string // "" selects by name
	name   glob
}

func (p clusterPattern) matches(region, cluster string) bool {
	if p.region != "" {
		return p.region == region
	}
	return p.name.matches(cluster)
}

func parseClusterPattern(s string) (clusterPattern, error) {
	if region, ok := strings.CutPrefix(s, RegionSelector); ok {
		if !isLabel(region) {
			return clusterPattern{}, fmt.Errorf("cluster %.100q: expected the name of a region after %q, for example region:us-west", s, RegionSelector)
		}
		return clusterPattern{region: region}, nil
	}
	name, ok := parseGlob(s, func(s string) bool { return ValidateCluster(s) == nil })
	if !ok {
		return clusterPattern{}, fmt.Errorf("cluster %.100q: expected the name of a cluster with at most one '*' wildcard, or region:NAME, for example west-1, west-* or region:us-west", s)
	}
	return clusterPattern{name: name}, nil
}

// ReadExportRule decodes and validates the spec of an object. A rule for which it returns an error is not enforced.
func ReadExportRule(o *Object) (ExportRule, error) {
	var r ExportRule
	if err := json.Unmarshal(o.Spec, &r); err != nil {
		return r, err
	}
	return r, errors.Join(ValidateExportRule(o.Name, r)...)
}

// ExportRules are the federation's rules, indexed for fast lookups. The zero value allows
// everything. Values are immutable.
type ExportRules struct {
	names       []string                 // the enforced rules, sorted; the fields below refer to a rule by its index here
	exact       map[ServiceName][]int    // the service patterns without a '*'
	inNamespace map[string][]namePattern // the patterns with a '*' only in the name, by namespace
	others      []namePattern            // the patterns with a '*' in the namespace
	clusters    [][]clusterPattern       // the clusters that each rule allows
	beyond      []string                 // see [ExportRules.Beyond]
}

// namePattern is a pattern of services, with the indexes of the rules that have it.
type namePattern struct {
	namespace, name glob
	rules           []int
}

// NewExportRules indexes the rules, which are keyed by name. Invalid patterns match nothing.
// Rules beyond [MaxExportPatterns], in order of name, are ignored.
func NewExportRules(rules map[string]ExportRule) *ExportRules {
	e := &ExportRules{exact: map[ServiceName][]int{}, inNamespace: map[string][]namePattern{}}
	rulesByPattern := map[[2]glob][]int{} // rules often share a pattern such as */*
	patterns := 0
	for _, name := range slices.Sorted(maps.Keys(rules)) {
		r := rules[name]
		patterns += len(r.Services) + len(r.Clusters)
		if patterns > MaxExportPatterns {
			e.beyond = append(e.beyond, name)
			continue
		}
		i := len(e.names)
		e.names = append(e.names, name)
		for _, s := range r.Services {
			if namespace, service, err := parseServicePattern(s); err == nil {
				key := [2]glob{namespace, service}
				rulesByPattern[key] = append(rulesByPattern[key], i)
			}
		}
		var clusters []clusterPattern
		for _, s := range r.Clusters {
			if p, err := parseClusterPattern(s); err == nil {
				clusters = append(clusters, p)
			}
		}
		e.clusters = append(e.clusters, clusters)
	}
	for p, rules := range rulesByPattern {
		e.add(namePattern{p[0], p[1], rules})
	}
	return e
}

func (e *ExportRules) add(p namePattern) {
	switch {
	case !p.namespace.wildcard && !p.name.wildcard:
		e.exact[ServiceName{p.namespace.prefix, p.name.prefix}] = p.rules
	case !p.namespace.wildcard:
		e.inNamespace[p.namespace.prefix] = append(e.inNamespace[p.namespace.prefix], p)
	default:
		e.others = append(e.others, p)
	}
}

// matching returns the indexes of the rules that match a service, in order.
func (e *ExportRules) matching(s ServiceName) []int {
	if len(e.names) == 0 {
		return nil
	}
	found := slices.Clone(e.exact[s])
	for _, p := range e.inNamespace[s.Namespace] {
		if p.name.matches(s.Name) {
			found = append(found, p.rules...)
		}
	}
	for _, p := range e.others {
		if p.namespace.matches(s.Namespace) && p.name.matches(s.Name) {
			found = append(found, p.rules...)
		}
	}
	slices.Sort(found)
	return slices.Compact(found)
}

func (e *ExportRules) allows(rule int, region, cluster string) bool {
	return slices.ContainsFunc(e.clusters[rule], func(p clusterPattern) bool { return p.matches(region, cluster) })
}

// refusing takes the rules that match a service. It returns their names if none of them allows the cluster, and otherwise nil.
func (e *ExportRules) refusing(matching []int, region, cluster string) []string {
	if slices.ContainsFunc(matching, func(i int) bool { return e.allows(i, region, cluster) }) {
		return nil
	}
	return e.named(matching)
}

func (e *ExportRules) named(rules []int) []string {
	return lists.Map(rules, func(i int) string { return e.names[i] })
}

// Beyond returns the names of the rules that are not enforced, because they exceed [MaxExportPatterns].
func (e *ExportRules) Beyond() []string { return slices.Clone(e.beyond) }

// ExportVerdict is the rules' decision on one service of one cluster.
type ExportVerdict struct {
	// Naming are the rules that match the service, in order. Allowing are those of them that
	// allow the cluster.
	Naming, Allowing []string
}

// Refused reports whether the cluster may not export the service.
func (v ExportVerdict) Refused() bool { return len(v.Naming) > 0 && len(v.Allowing) == 0 }

// Verdict decides whether a cluster may export a service. region is the cluster's owner in the registry.
func (e *ExportRules) Verdict(region, cluster string, service ServiceName) ExportVerdict {
	matching := e.matching(service)
	v := ExportVerdict{Naming: e.named(matching)}
	for _, i := range matching {
		if e.allows(i, region, cluster) {
			v.Allowing = append(v.Allowing, e.names[i])
		}
	}
	return v
}
