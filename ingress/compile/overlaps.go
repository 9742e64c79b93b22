package compile

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/federator/federator/catalog/policy/gatewayapi"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/automaton"
	"github.com/federator/federator/ingress/edgepolicy"
)

// A rule with an edge policy claims the requests that it was written for. An overlap is a rule without that policy which
// gets some of them: because it comes first on their host, or because it leads to the same backend on another port, by
// another method or with another path. The analysis may find an overlap that no request has, and misses none.

const (
	// overlapBudget limits the analysis of one Gateway to about a second. It counts the steps of automata.
	overlapBudget = 30_000_000
	// comparisonCost is what a pair of rules counts before any automaton runs.
	comparisonCost = 4
	// maxOverlapsOfRoute limits the findings of one report.
	maxOverlapsOfRoute = 32

	tooManyOverlaps = "it has too many similar matches to compare them all, so a route may take the requests of a protected one; " +
		"attach the policy to the Gateway, and exempt the public routes"
)

// overlap says that a rule gets requests that another rule's policy was written for.
type overlap struct {
	taker, guarded *ingress.Rule
	lost           *edgepolicy.Resolved
	// example describes such a request.
	example string
}

func (o overlap) String() string {
	lost := o.lost.Origin.String()
	if o.lost.Kind != EdgePolicy {
		lost = o.lost.CheckName()
	}
	return fmt.Sprintf("rule %d takes the requests of rule %d of %s, but %s does not protect it (%s)",
		o.taker.Index+1, o.guarded.Index+1, o.guarded.Origin, lost, o.example)
}

// overlaps are those of one version of a Gateway.
type overlaps struct {
	gateway *ingress.Gateway
	all     []overlap
	byTaker map[traffic.Origin][]overlap
	// incomplete is true if the analysis has run out of its budget.
	incomplete bool
}

func (s *Source) overlapsOn(name traffic.Name) *overlaps {
	g := s.gateways[name]
	if known := s.overlaps[name]; known != nil && known.gateway == g {
		return known
	}
	if g == nil || len(s.routes) == 0 {
		return &overlaps{}
	}
	a := newAnalysis(s, g)
	a.run()
	if s.overlaps == nil {
		s.overlaps = map[traffic.Name]*overlaps{}
	}
	s.overlaps[name] = a.overlaps
	return a.overlaps
}

// Overlaps describes the requests that some routes take from protected rules.
func (s *Source) Overlaps(takers []Key) (all []string) {
	s.store.lockUpToDate()
	defer s.store.mu.Unlock()
	for _, name := range slices.SortedFunc(maps.Keys(s.gateways), traffic.Name.Compare) {
		for _, o := range s.overlapsOn(name).all {
			if taker := keyOfOrigin(o.taker.Origin); slices.Contains(takers, taker) {
				all = append(all, fmt.Sprintf("%s: %s", taker, o))
			}
		}
	}
	return all
}

// reportOverlapsWithOthers adds each overlap whose taker has none of some reports to one that has a part in it.
func (r reporter) reportOverlapsWithOthers(reports []Report) {
	byKey := map[Key]*Report{}
	for i, report := range reports {
		byKey[keyOfOrigin(report.Origin)] = &reports[i]
	}
	for _, name := range slices.SortedFunc(maps.Keys(r.gateways), traffic.Name.Compare) {
		found := r.overlapsOn(name)
		for _, o := range found.all {
			taker := keyOfOrigin(o.taker.Origin)
			if byKey[taker] != nil {
				continue
			}
			report := cmp.Or(byKey[keyOfOrigin(o.guarded.Origin)], byKey[keyOfOrigin(o.lost.Origin)], byKey[Key{Gateway, name}])
			for _, policy := range r.policiesOfRoute(taker) {
				report = cmp.Or(report, byKey[keyOfOrigin(policy.Origin)])
			}
			for _, at := range r.routes[taker].plan.placements {
				report = cmp.Or(report, byKey[at.listener.owner])
			}
			if report != nil && len(report.Findings) < maxOverlapsOfRoute {
				report.add(Unprotected, "%s: %s", taker, o)
			}
		}
		if found.incomplete && len(reports) > 0 && byKey[Key{Gateway, name}] == nil {
			reports[0].add(Unprotected, "%s: %s", Key{Gateway, name}, tooManyOverlaps)
		}
	}
}

func keyOfOrigin(o traffic.Origin) Key { return keyOf(o.Kind, o.Namespace, o.Name) }

// policiesOfRoute returns the edge policies that target a route, in order of their names.
func (s *Source) policiesOfRoute(route Key) (all []*edgepolicy.Resolved) {
	for o := range s.attachments[route] {
		if policy := s.edgePolicies[o.key]; policy != nil {
			all = append(all, policy)
		}
	}
	slices.SortFunc(all, func(a, b *edgepolicy.Resolved) int { return a.Origin.Compare(b.Origin) })
	return all
}

// guard is a section of a policy that decides who may call.
type guard struct {
	policy  *edgepolicy.Resolved
	section edgepolicy.Section
}

func guardsOf(e *edgepolicy.Effective) (all []guard) {
	if e == nil {
		return nil
	}
	for _, b := range e.Claims {
		if jwt := b.Policy.Spec.JWT; len(jwt.Providers) > 0 || jwt.DemandsToken() {
			all = append(all, guard{b.Policy, edgepolicy.SectionJWT})
		}
	}
	for _, p := range e.Keys {
		all = append(all, guard{p, edgepolicy.SectionAPIKeys})
	}
	for _, p := range e.Enforced() {
		all = append(all, guard{p, edgepolicy.SectionExternalAuth})
	}
	for _, p := range e.Addresses {
		all = append(all, guard{p, edgepolicy.SectionClientAddresses})
	}
	if e.Processor != nil {
		all = append(all, guard{e.Processor, edgepolicy.SectionExternalProcessor})
	}
	return all
}

// equals reports whether two guards admit the same requests.
func (g guard) equals(other guard) bool {
	a, b := g.policy, other.policy
	switch {
	case g.section != other.section || a == b:
		return g.section == other.section
	case g.section == edgepolicy.SectionJWT:
		return reflect.DeepEqual(a.Spec.JWT, b.Spec.JWT)
	case g.section == edgepolicy.SectionAPIKeys:
		return slices.Equal(a.Keys, b.Keys)
	case g.section == edgepolicy.SectionExternalAuth:
		return a.SameCheck(b)
	case g.section == edgepolicy.SectionExternalProcessor:
		return a.SameProcessor(b)
	}
	return reflect.DeepEqual(a.Spec.ClientAddresses, b.Spec.ClientAddresses)
}

// claim is a protected rule for one host name on one port.
type claim struct {
	rule   *ingress.Rule
	guards []guard
	host   string
	port   uint16
}

// rulePair identifies two rules as they were written.
type rulePair struct {
	taker, guarded           traffic.Origin
	takerIndex, guardedIndex int
}

// analysis finds the overlaps of one Gateway.
type analysis struct {
	source *Source
	automaton.Searcher
	*overlaps
	// claims are listed by their host names.
	claims map[string][]claim
	found  set[rulePair]
	// counts has the number of overlaps in which each route has a part.
	counts map[traffic.Origin]int
	// loose, stems and rewrites remember results.
	loose    map[string]string
	stems    map[*ingress.Rule]string
	rewrites map[*ingress.Rule]rewritten
}

func newAnalysis(s *Source, g *ingress.Gateway) *analysis {
	return &analysis{
		source:   s,
		Searcher: automaton.Searcher{Budget: overlapBudget},
		overlaps: &overlaps{gateway: g, byTaker: map[traffic.Origin][]overlap{}},
		counts:   map[traffic.Origin]int{},
		loose:    map[string]string{},
		stems:    map[*ingress.Rule]string{},
		rewrites: map[*ingress.Rule]rewritten{},
	}
}

func (a *analysis) run() {
	a.collectClaims()
	if len(a.claims) == 0 && guardsOf(a.gateway.Edge.Default) == nil {
		return
	}
	for _, port := range a.gateway.Ports {
		resolved := a.resolveClaims(port)
		for _, l := range port.Listeners {
			for _, host := range l.Hosts {
				a.examineHost(port.Number, host, slices.Concat(resolved[host], a.widerClaims(host.Name)))
			}
		}
	}
	a.incomplete = a.Budget < 0
}

// collectClaims includes the routes that get no traffic, because their requests go to other routes. It leaves out the
// policies of the Gateway, which only an exemption removes.
func (a *analysis) collectClaims() {
	ofGateway := guardsOf(a.gateway.Edge.Default)
	var plans []*plan
	for _, state := range a.source.routes {
		if p := state.plan; p != nil && len(p.rules[a.gateway.Name]) > 0 && a.source.hasOwnPolicies(p) {
			plans = append(plans, p)
		}
	}
	slices.SortFunc(plans, func(a, b *plan) int { return a.key.Compare(b.key) })
	a.claims = map[string][]claim{}
	for _, p := range plans {
		for _, rule := range p.rules[a.gateway.Name] {
			guards := slices.DeleteFunc(guardsOf(rule.Edge), func(g guard) bool { return slices.Contains(ofGateway, g) })
			for _, at := range p.placements {
				if at.gateway != a.gateway.Name || len(guards) == 0 {
					continue
				}
				for _, host := range at.hosts {
					a.claims[host] = append(a.claims[host], claim{rule, guards, host, a.source.listenerAt(at).port})
				}
			}
		}
	}
}

func (s *Source) hasOwnPolicies(p *plan) bool {
	authorizes := func(rule gatewayapi.GatewayRule) bool { return rule.Authorizes }
	return len(s.attachments[p.key]) > 0 || slices.ContainsFunc(p.converted.Rules, authorizes)
}

func (s *Source) listenerAt(at placement) *listener {
	listeners := s.parents[at.listener.owner].listeners
	return listeners[slices.IndexFunc(listeners, func(l *listener) bool { return l.id == at.listener })]
}

// resolveClaims gives each claim to the host of a port that gets the requests for its host name.
func (a *analysis) resolveClaims(port *ingress.Port) map[*ingress.Host][]claim {
	hosts := map[string]*ingress.Host{}
	for _, l := range port.Listeners {
		hosts[l.Hostname] = nil // a listener keeps its requests, also without routes
		for _, host := range l.Hosts {
			hosts[host.Name] = host
		}
	}
	resolved := map[*ingress.Host][]claim{}
	for _, name := range slices.Sorted(maps.Keys(a.claims)) {
		for _, candidate := range slices.AppendSeq([]string{name}, wider(name)) {
			if host, exists := hosts[candidate]; exists {
				resolved[host] = append(resolved[host], a.claims[name]...)
				break
			}
		}
	}
	return resolved
}

func (a *analysis) widerClaims(name string) (all []claim) {
	for wide := range wider(name) {
		all = append(all, a.claims[wide]...)
	}
	a.Budget -= len(all)
	return all
}

func (a *analysis) examineHost(port uint16, host *ingress.Host, claims []claim) {
	if a.Budget < 0 {
		return
	}
	rewriting := slices.DeleteFunc(slices.Clone(host.Rules), func(rule *ingress.Rule) bool { return rewriteOf(rule) == nil })
	for _, taker := range rewriting {
		reached := claims
		if name, _, _ := strings.Cut(strings.ToLower(rewriteOf(taker).Hostname), ":"); name != "" {
			reached = slices.Concat(a.claims[name], a.widerClaims(name))
		}
		for _, c := range reached {
			a.examineRewrite(taker, c.rule, a.lostGuard(c, taker))
		}
		if taker.Edge.PathRewrite() != nil {
			a.examineExemptRewrite(taker, host)
		}
	}
	if len(claims) == 0 {
		return
	}
	index := a.newRuleIndex(host.Rules)
	for _, c := range claims {
		where := fmt.Sprintf("%s:%d", cmp.Or(narrower(host.Name, c.host), "*"), port)
		own, isHere := index.positions[c.rule]
		if !isHere {
			own = len(host.Rules)
		}
		a.examine(index, c, inquiry{match: c.rule.Match, where: where, before: own, sameBackend: !isHere && c.port != port})
		atBackend := inquiry{match: a.asSent(c.rule), where: where, before: len(host.Rules), sameBackend: true}
		if rewriteOf(c.rule).ChangesPath() || c.rule.Edge.PathRewrite() != nil {
			a.examine(index, c, atBackend)
		}
		if atBackend.match.Method == http.MethodGet { // servers answer HEAD with the handler of GET
			atBackend.match.Method = http.MethodHead
			a.examine(index, c, atBackend)
		}
	}
}

func narrower(a, b string) string {
	if ingress.Covers(a, b) {
		return b
	}
	return a
}

// inquiry asks which rules of a host get some requests.
type inquiry struct {
	match traffic.Match
	// where is the host and the port.
	where string
	// before is the position of the first rule that does not matter.
	before int
	// sameBackend is true if only the rules that share a backend with the claim matter.
	sameBackend bool
}

func (a *analysis) examine(index *ruleIndex, c claim, q inquiry) {
	// shields are the earlier rules whose requests are safe.
	var shields []*ingress.Rule
	for _, taker := range index.related(stemOf(&q.match), q.before) {
		lost := a.lostGuard(c, taker)
		switch {
		case a.Budget < 0:
			return
		case lost == nil:
			shields = append(shields, taker)
		case a.isKnown(taker, c.rule):
		case !sharesBackend(taker, c.rule) && (q.sameBackend || a.valuesDiffer(&taker.Match, &q.match)):
		default:
			if path, exists := a.commonPath(&taker.Match, &q.match, shields); exists {
				request := strings.TrimSpace(cmp.Or(taker.Match.Method, q.match.Method) + " " + q.where + cmp.Or(path, "/..."))
				a.add(overlap{taker, c.rule, lost, "for example " + request})
			}
		}
	}
}

// examineRewrite compares the paths that a backend gets from two rules. lost is a policy that only the second has, or nil.
func (a *analysis) examineRewrite(taker, guarded *ingress.Rule, lost *edgepolicy.Resolved) {
	if lost == nil || a.Budget < 0 || !sharesBackend(taker, guarded) || a.isKnown(taker, guarded) {
		return
	}
	sent, claimed := a.asSent(taker), a.asSent(guarded)
	how := "its rewrite leads to "
	if taker.Edge.PathRewrite() != nil && a.rewrittenBy(taker).escapes {
		sent.Path = "/.*"
		how = "a group of its rewrite is not whole segments, so a path with dots or slashes there may lead to "
	}
	if sent.Method == http.MethodHead && claimed.Method == http.MethodGet {
		claimed.Method = http.MethodHead
	}
	if path, exists := a.commonPath(&sent, &claimed, nil); exists {
		target := rewriteOf(taker).Hostname + cmp.Or(path, "/...")
		a.add(overlap{taker, guarded, lost, how + target + " of the same backend"})
	}
}

// lostGuard returns a policy of a claim that a rule should have and does not, or nil. A rule need not have it if it
// forwards nothing, if it leads to the policy's own server, or if a policy in the same namespace says that it is exempt.
func (a *analysis) lostGuard(c claim, taker *ingress.Rule) *edgepolicy.Resolved {
	a.Budget -= comparisonCost
	if taker.Failure != "" || len(taker.Backends) == 0 {
		return nil
	}
	own := guardsOf(taker.Edge)
	for _, g := range c.guards {
		if g.section == edgepolicy.SectionExternalAuth && isServerOf(g.policy, taker) {
			continue
		}
		exempts := func(p *edgepolicy.Resolved) bool {
			return p.Namespace == g.policy.Namespace && slices.Contains(p.Spec.Exempt, g.section) &&
				p.Covers(edgepolicy.Rule{Route: taker.Origin, Name: taker.Name})
		}
		if !slices.ContainsFunc(own, g.equals) && !slices.ContainsFunc(a.source.policiesOfRoute(keyOfOrigin(taker.Origin)), exempts) {
			return g.policy
		}
	}
	return nil
}

func pairOf(taker, guarded *ingress.Rule) rulePair {
	return rulePair{taker.Origin, guarded.Origin, taker.Index, guarded.Index}
}

// isKnown reports whether an overlap of two rules would tell nothing new.
func (a *analysis) isKnown(taker, guarded *ingress.Rule) bool {
	a.Budget -= 4 * comparisonCost
	return a.found.has(pairOf(taker, guarded)) || min(a.counts[taker.Origin], a.counts[guarded.Origin]) >= maxOverlapsOfRoute
}

func (a *analysis) add(o overlap) {
	a.found.add(pairOf(o.taker, o.guarded))
	a.counts[o.taker.Origin]++
	a.counts[o.guarded.Origin]++
	a.all = append(a.all, o)
	if len(a.byTaker[o.taker.Origin]) < maxOverlapsOfRoute {
		a.byTaker[o.taker.Origin] = append(a.byTaker[o.taker.Origin], o)
	}
}

func sharesBackend(a, b *ingress.Rule) bool {
	return slices.ContainsFunc(a.Backends, func(x traffic.Backend) bool {
		return slices.ContainsFunc(b.Backends, func(y traffic.Backend) bool { return x.Service == y.Service && x.Port == y.Port })
	})
}
