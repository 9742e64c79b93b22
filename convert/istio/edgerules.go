package istio

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress/automaton"
	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/internal/lists"
)

// This file converts the policies of a gateway that name hosts, ports, paths or methods. They go onto the rules of its routes.

// routedAlternative is an alternative that the rules enforce.
type routedAlternative struct {
	alternative
	policy *authorization
	tests  []requestTest
}

// moveToRules decides which policies the rules enforce. If any policy names a place, the Gateway keeps only the plain lists of
// addresses, which also hold for its TCP and TLS listeners.
func (e *edge) moveToRules() {
	someConstraint := func(p *authorization, test func(constraint) bool) bool {
		return slices.ContainsFunc(p.alternatives, func(t alternative) bool {
			constraints, _ := e.withoutPeers(t)
			return slices.ContainsFunc(constraints, test)
		})
	}
	namesPlace := func(p *authorization) bool {
		return someConstraint(p, func(con constraint) bool { return con.isPlace(p) })
	}
	isBound := func(vs *virtualService) bool {
		return e.spend(len(vs.gateways)) && slices.ContainsFunc(vs.gateways, func(name string) bool { return slices.Contains(e.gateway.gateways, name) })
	}
	// Without a VirtualService, the user will write the routes, and only the Gateway can protect them.
	if !slices.ContainsFunc(e.virtualServices, isBound) || !slices.ContainsFunc(e.policies, namesPlace) {
		return
	}
	needsRules := func(p *authorization) bool {
		return p.provider != nil || someConstraint(p, func(con constraint) bool { return con.key != "ipBlocks" && con.key != "remoteIpBlocks" })
	}
	movesAllowing := slices.ContainsFunc(e.policies, func(p *authorization) bool { return !p.denies && needsRules(p) })
	e.policies = slices.DeleteFunc(e.policies, func(p *authorization) bool {
		if !needsRules(p) && (p.denies || !movesAllowing) {
			return false
		}
		e.note(p.source.root, "it is attached to the converted routes of the Gateway %s; give each later route its own policy", e.gateway.name)
		for _, t := range p.alternatives {
			e.routed = append(e.routed, routedAlternative{t, p, requestTests(t, p)})
		}
		return true
	})
}

// sampleRequests returns requests that stand for all others, as far as some tests and the paths of a table tell them apart.
func (e *edge) sampleRequests(s *solution, tests []requestTest) (all []request, complete bool) {
	expressions := lists.Map(s.candidates, func(cand *candidate) string { return pathExpression(cand.Match) })
	values := map[attribute][]string{}
	for _, test := range tests {
		switch {
		case test.isOnPath():
			for _, m := range test.values {
				expressions = append(expressions, m.expression())
			}
		case test.attribute == method:
			values[method] = traffic.HTTPMethods() // a request without one stands for the others
		default:
			values[test.attribute] = []string{""}
		}
	}
	paths, complete := e.witnesses(expressions, "/", automaton.RawPath)
	all = lists.Map(paths, func(path string) request { return request{path, map[attribute]string{}} })
	for a, choices := range values {
		if !e.spend(1000 * len(all) * len(choices)) {
			return nil, false
		}
		for _, without := range all {
			for _, value := range choices {
				with := request{without.path, maps.Clone(without.values)}
				with.values[a] = value
				all = append(all, with)
			}
		}
	}
	return all, complete
}

// takers returns those of some candidates that may get a sample, whose path they accept. The sample decides only the conditions
// on the tested attributes. So a candidate is ruled out by an earlier one only if it has all other conditions of that one.
func (s *solution) takers(r request, candidates []*candidate, tests []requestTest) (all []*candidate) {
	isTested := func(cond condition) bool {
		return slices.ContainsFunc(tests, func(test requestTest) bool { return test.attribute == cond.attribute })
	}
	isUnmet := func(cond condition) bool {
		value, isPresent := r.values[cond.attribute]
		return isTested(cond) && (!isPresent || cond.attribute == method && value != cond.value)
	}
	for _, cand := range candidates {
		mayFail := func(cond condition) bool {
			isMet := isTested(cond) && (cond.attribute == method || cond.stringMatch == stringMatch{})
			return !isMet && !slices.Contains(cand.conditions, cond)
		}
		shields := func(earlier *candidate) bool {
			// The age of two routes breaks a tie between them, and may change.
			comesFirst := earlier.Compare(&cand.Match) < 0 || s.entries[earlier.entry].rule.owner == s.entries[cand.entry].rule.owner
			return comesFirst && !slices.ContainsFunc(earlier.conditions, mayFail)
		}
		if !slices.ContainsFunc(cand.conditions, isUnmet) && !slices.ContainsFunc(all, shields) {
			all = append(all, cand)
		}
	}
	return all
}

// testCandidates says for each candidate whether its requests pass some tests. One that no sample reaches is missing.
func (e *edge) testCandidates(s *solution, tests []requestTest) map[*candidate]truth {
	samples, complete := e.sampleRequests(s, tests)
	if !complete || !e.spend(len(s.candidates)*(1000+len(samples))) {
		return nil
	}
	var paths []*regexp.Regexp
	for _, cand := range s.candidates {
		paths = append(paths, regexOf(pathExpression(cand.Match)).regex)
	}
	found := map[*candidate]truth{}
	for _, r := range samples {
		var matching []*candidate
		for i, cand := range s.candidates {
			if paths[i].MatchString(r.path) {
				matching = append(matching, cand)
			}
		}
		for _, cand := range s.takers(r, matching, tests) {
			found[cand] |= truthOf(!slices.ContainsFunc(tests, r.fails))
		}
	}
	return found
}

// guardsOf returns the policies of each candidate of a host.
func (e *edge) guardsOf(h virtualHost, s *solution) map[*candidate][]edgepolicy.Policy {
	if e.routed == nil || !e.spend(10*len(e.routed)*len(s.candidates)) {
		return nil
	}
	if s.mayLeak {
		e.refuseAll(e.routed[0].node, "a request to "+h.name+" may take a rule of a wider host name; simplify its matches")
	}
	truths := map[*candidate][]truth{}
	for _, t := range e.routed {
		ofHost := h.meets(t.alternative)
		var tested map[*candidate]truth
		if ofHost != noneMeets && t.tests != nil {
			tested = e.testCandidates(s, t.tests)
		}
		for _, cand := range s.candidates {
			ofRequests := allMeet
			if t.tests != nil {
				ofRequests = cmp.Or(tested[cand], someMeet)
			}
			truths[cand] = append(truths[cand], ofHost.and(ofRequests))
		}
	}
	guards := map[*candidate][]edgepolicy.Policy{}
	for _, cand := range s.candidates {
		if cand.entry < len(s.entries)-1 { // the last one answers 404
			guards[cand] = e.restrictedBy(truths[cand], s.entries[cand.entry].rule.node).withTokens().specs()
		}
	}
	return guards
}

// restrictedBy returns the conversion for one rule, whose requests meet the places of the routed alternatives as given. If only some
// do, an alternative that denies applies to all of them, and one that allows to none.
func (e *edge) restrictedBy(truths []truth, rule *node) *edge {
	own := &edge{conversion: e.conversion, gateway: e.gateway, whole: e, from: e.routed[0].policy.source, issuers: e.issuers}
	for i, t := range e.routed {
		p := *t.policy
		p.alternatives = nil
		if truths[i] == someMeet {
			e.warn(t.node, "%s of %s refuses more than in Istio, because this rule may cover only some of its requests; "+
				"give those a match or a host of their own, or for ports add the gateway's Service to the input", rule.path(), rule.source.name)
		}
		if truths[i] == allMeet || truths[i] == someMeet && p.denies {
			rest := slices.DeleteFunc(slices.Clone(t.constraints), func(con constraint) bool { return con.isPlace(t.policy) })
			p.alternatives = []alternative{{t.node, rest}}
		}
		own.policies = append(own.policies, &p)
	}
	own.restrict()
	return own
}

// admitsStreams reports whether the routed alternatives leave a listener of TCP or TLS open. Its routes can have no policies.
func (e *edge) admitsStreams(l *listener) bool {
	if e.routed == nil {
		return true
	}
	h := newVirtualHost(e.gateway, l, anything, nil)
	var truths []truth
	for _, t := range e.routed {
		// Istio drops the conditions of HTTP from a rule that denies, and ignores a rule with them that allows.
		applies := t.policy.denies || t.tests == nil && !t.has("hosts")
		t.constraints = slices.DeleteFunc(slices.Clone(t.constraints), func(con constraint) bool { return con.key == "hosts" })
		truths = append(truths, h.meets(t.alternative).and(truthOf(applies)))
	}
	own := e.restrictedBy(truths, l.servers[0].node)
	if !own.needsToken && own.specs() == nil {
		return true
	}
	e.warn(l.servers[0].node, "its routes are left out, because a policy restricts this port, and only routes of HTTP can have "+
		"their own; move it to another Gateway")
	return false
}

// markExceptions exempts each rule from the sections that other rules of its hosts have. That removes no restriction, and tells
// "federator check" that the difference is meant. A rewrite may lead to the path of another rule, which is left to be reported.
func (e *edge) markExceptions(routes []*gatewayRoute) {
	for _, r := range routes {
		var neighbours []routeRule
		for _, other := range routes {
			if e.routed != nil && e.spend(len(r.attachments)*len(other.attachments)+10*len(r.rules)*len(other.rules)) && r.sharesHost(other) {
				neighbours = append(neighbours, other.rules...)
			}
		}
		for i := range r.rules {
			if rule := &r.rules[i]; rule.Backends != nil && rule.Filters.Rewrite == nil {
				rule.exempt = rule.sectionsOfOthers(neighbours)
			}
		}
	}
}

func (r *gatewayRoute) sharesHost(other *gatewayRoute) bool {
	return slices.ContainsFunc(r.attachments, func(own attachment) bool {
		return slices.ContainsFunc(other.attachments, func(a attachment) bool { return covers(a.host, own.host) || covers(own.host, a.host) })
	})
}

func (r *routeRule) sectionsOfOthers(rules []routeRule) (sections []edgepolicy.Section) {
	for _, other := range rules {
		if (r.pattern == nil || reflect.DeepEqual(r.pattern, other.pattern)) && !reflect.DeepEqual(other.guards, r.guards) {
			for _, p := range other.guards {
				sections = append(sections, p.Sections()...)
			}
		}
	}
	slices.Sort(sections)
	return slices.Compact(sections)
}

// edgeSpecs returns the rule's edge policies, without their targets.
func (r *routeRule) edgeSpecs() []edgepolicy.Policy {
	if r.pattern == nil && r.exempt == nil {
		return r.guards
	}
	specs := make([]edgepolicy.Policy, max(1, len(r.guards)))
	copy(specs, r.guards)
	specs[0].Rewrite = r.pattern
	specs[0].Exempt = r.exempt
	return specs
}

// writeEdgePolicies reports whether it has written all that the rules of a route need. They all target rules, or all the
// route, because an exemption would remove a wider policy.
func (c *conversion) writeEdgePolicies(from *source, route traffic.Name, rules []routeRule) bool {
	for i, first := range rules {
		isAlike := func(r routeRule) bool { return reflect.DeepEqual(r.edgeSpecs(), first.edgeSpecs()) }
		if slices.ContainsFunc(rules[:i], isAlike) {
			continue
		}
		var targets []edgepolicy.TargetRef
		for _, r := range rules {
			if isAlike(r) {
				targets = append(targets, edgepolicy.TargetRef{Kind: string(traffic.HTTPRoute), Name: route.Name, SectionName: r.Name})
			}
		}
		name := traffic.Name{Namespace: route.Namespace, Name: fmt.Sprint(route.Name, "-", first.Name)}
		if len(targets) == len(rules) {
			name = route
			targets = []edgepolicy.TargetRef{{Kind: string(traffic.HTTPRoute), Name: route.Name}}
		}
		if !c.writeSpecs(from, name, first.edgeSpecs(), targets) {
			return false
		}
	}
	return true
}
