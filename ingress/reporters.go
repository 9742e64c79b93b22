package ingress

import (
	"maps"
	"strings"
	"sync"
	"weak"

	"github.com/federator/federator/catalog/policy/traffic"
)

// Reporters knows which identities are those of Gateways, and which rules these have, so that no report can invent either.
// nil knows no Gateway, and so does a value without a directory.
type Reporters struct {
	Directory Directory

	mu    sync.Mutex
	rules map[traffic.Name]ruleNames
}

// ruleNames belong to one version of a Gateway, which they do not keep in memory.
type ruleNames struct {
	of    weak.Pointer[Gateway]
	names map[string]bool
}

// GatewayOf returns the Gateway whose Envoys have a SPIFFE ID, or nil.
func (r *Reporters) GatewayOf(id string) *Gateway {
	_, path, _ := strings.Cut(id, "/ns/")
	namespace, account, _ := strings.Cut(path, "/sa/")
	name, isGateway := strings.CutSuffix(account, Account(""))
	if !isGateway || !r.ready() {
		return nil
	}
	return r.Directory.Gateway(traffic.Name{Namespace: namespace, Name: name})
}

func (r *Reporters) ready() bool { return r != nil && r.Directory != nil && r.Directory.Ready() }

// All returns the Gateways.
func (r *Reporters) All() []*Gateway {
	if !r.ready() {
		return nil
	}
	return r.Directory.Gateways()
}

// HasRule reports whether a Gateway has a rule with a name of [traffic.Origin.Rule].
func (r *Reporters) HasRule(g *Gateway, rule string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.rules[g.Name].of.Value() != g {
		maps.DeleteFunc(r.rules, func(_ traffic.Name, known ruleNames) bool { return known.of.Value() == nil })
		if r.rules == nil {
			r.rules = map[traffic.Name]ruleNames{}
		}
		r.rules[g.Name] = ruleNames{weak.Make(g), g.ruleNames()}
	}
	return r.rules[g.Name].names[rule]
}

func (g *Gateway) ruleNames() map[string]bool {
	names := map[string]bool{}
	for name := range g.namedRules {
		names[name] = true
	}
	return names
}

// namedRules yields the rules with their names. The matches of one rule have the same name.
func (g *Gateway) namedRules(yield func(string, *Rule) bool) {
	seen := map[*Rule]bool{} // the rules of a wildcard belong to many hosts
	for _, port := range g.Ports {
		for _, l := range port.Listeners {
			for _, host := range l.Hosts {
				for _, rule := range host.Rules {
					if !seen[rule] && !yield(rule.Origin.Rule(rule.Index), rule) {
						return
					}
					seen[rule] = true
				}
			}
		}
	}
}

// fewRules leaves each rule about 30 of an Envoy's series for services. It needs one for each cluster of endpoints and outcome.
const fewRules = 64

// HasFewRules reports whether the series of the Gateway's services have room for its rules. A rule counts once for each backend.
func (g *Gateway) HasFewRules() bool {
	counted := map[string]bool{}
	total := 0
	for name, rule := range g.namedRules {
		if !counted[name] {
			counted[name] = true
			total += max(1, len(rule.Backends))
		}
		if total > fewRules {
			return false
		}
	}
	return true
}

// AsService returns the name under which the answers of the Gateway itself are counted. Unlike the name of a Gateway,
// that of a service has no dots and at most 63 characters.
func (g *Gateway) AsService() traffic.Name {
	name := strings.ReplaceAll(g.Name.Name, ".", "-")
	return traffic.Name{Namespace: g.Name.Namespace, Name: strings.TrimRight(name[:min(len(name), 63)], "-")}
}
