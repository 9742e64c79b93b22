package compile

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog/policy/gatewayapi"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/lists"
)

// Report is the status of an object in words, for the command line.
type Report struct {
	Origin traffic.Origin
	// Spec points to the spec of the Gateway API's object, to the [traffic.Route] that an operator has applied, or to the
	// [traffic.Object] of a policy.
	Spec any
	// Reason is [traffic.Accepted] if the object takes effect anywhere.
	Reason   traffic.Reason
	Findings []Finding
	// MissingTarget describes a target of a restricting edge policy that does not exist. It is empty if there is none.
	MissingTarget string
}

// Has reports whether a finding has an effect.
func (r *Report) Has(effect Effect) bool {
	return slices.ContainsFunc(r.Findings, func(f Finding) bool { return f.Effect == effect })
}

// Concerns reports whether the object was written for the traffic to a host and a port. Policies are not considered,
// because the routes that they break say so.
func (r *Report) Concerns(host string, port uint16) bool {
	var hostnames []gateway.Hostname
	listens := func(l gateway.Listener) bool {
		return l.Port == gateway.PortNumber(port) && ingress.Covers(string(valueOr(l.Hostname, "")), host)
	}
	switch spec := r.Spec.(type) {
	case *gateway.GatewaySpec:
		return slices.ContainsFunc(spec.Listeners, listens)
	case *gateway.ListenerSetSpec:
		return slices.ContainsFunc(gatewayapi.Listeners(spec.Listeners), listens)
	case *gateway.HTTPRouteSpec:
		hostnames = spec.Hostnames
	case *gateway.GRPCRouteSpec:
		hostnames = spec.Hostnames
	case *gateway.TLSRouteSpec:
		hostnames = spec.Hostnames
	case *traffic.Route:
		return len(spec.Hostnames) == 0 || slices.ContainsFunc(spec.Hostnames, func(name string) bool { return ingress.Covers(name, host) })
	case *gateway.TCPRouteSpec:
	default:
		return false
	}
	return len(hostnames) == 0 || slices.ContainsFunc(hostnames, func(name gateway.Hostname) bool { return ingress.Covers(string(name), host) })
}

// Finding is something that keeps an object, or a part of it, from taking effect.
type Finding struct {
	Effect  Effect
	Message string
}

// Effect is what follows from a [Finding].
type Effect int

// The effects.
const (
	// Rejected means that the object is not accepted, for one of its parents or targets.
	Rejected Effect = iota
	// ListenerDown means that a listener is not served, or not as it was written.
	ListenerDown
	// NotDeployed means that a Gateway has no Envoy or no address.
	NotDeployed
	// BackendUnusable means that a backend which gets no requests cannot be used.
	BackendUnusable
	// BackendFails means that requests fail for want of a backend.
	BackendFails
	// RequestsFail means that requests fail because a rule or a policy is invalid.
	RequestsFail
	// Shadowed means that a part has no effect.
	Shadowed
	// Unprotected means that requests may get past the edge policy that was written for them.
	Unprotected
	// NoTarget means that a policy which restricts requests names a target that does not exist.
	NoTarget
	// LenientJWT means that a policy admits the tokens of other applications, or tokens that never expire.
	LenientJWT
)

func (r *Report) add(effect Effect, format string, args ...any) {
	if f := (Finding{effect, fmt.Sprintf(format, args...)}); !slices.Contains(r.Findings, f) {
		r.Findings = append(r.Findings, f)
	}
}

// judge notes the acceptance for one parent or target, and reports whether that is accepted.
func (r *Report) judge(reason traffic.Reason, message string) bool {
	if reason == traffic.Accepted {
		r.Reason = reason
		return true
	}
	r.Reason = cmp.Or(r.Reason, reason)
	r.add(Rejected, "%s", message)
	return false
}

func (r *Report) judgeConditions(conditions []metav1.Condition) bool {
	c := meta.FindStatusCondition(conditions, accepted)
	if c.Status == metav1.ConditionTrue {
		return r.judge(traffic.Accepted, "")
	}
	return r.judge(traffic.Reason(c.Reason), c.Message)
}

// addCondition adds the message of a condition if that has a certain status.
func (r *Report) addCondition(effect Effect, conditions []metav1.Condition, kind string, status metav1.ConditionStatus) {
	if c := meta.FindStatusCondition(conditions, kind); c != nil && c.Status == status {
		r.add(effect, "%s", c.Message)
	}
}

// Reports returns those of the objects of a kind in all sources, in order. The empty kind stands for all.
func (s *Store) Reports(kind traffic.Kind) (all []Report) {
	s.lockUpToDate()
	defer s.mu.Unlock()
	r := reporter{shadows: map[hostID]map[*entry]*entry{}}
	for _, r.Source = range s.sources {
		for key := range r.objects {
			if kind == "" || key.Kind == kind {
				all = append(all, r.report(key)...)
			}
		}
	}
	slices.SortFunc(all, func(a, b Report) int { return a.Origin.Compare(b.Origin) })
	return all
}

// Reports returns those of some objects that have been changed together. An object that concerns no Gateway has none.
// They include the overlaps that these objects have with the routes of other reports.
func (s *Source) Reports(keys ...Key) (all []Report) {
	s.store.lockUpToDate()
	defer s.store.mu.Unlock()
	r := reporter{s, map[hostID]map[*entry]*entry{}}
	all = lists.FlatMap(keys, r.report)
	r.reportOverlapsWithOthers(all)
	return all
}

// Judges reports whether the reference of a policy names a Gateway or one of its routes.
func (s *Store) Judges(policy traffic.Origin, ref int) bool {
	s.lockUpToDate()
	defer s.mu.Unlock()
	for _, source := range s.sources {
		if source.cluster == policy.Cluster {
			targets := source.targetsOf(keyOf(policy.Kind, policy.Namespace, policy.Name))
			return slices.ContainsFunc(targets, func(t traffic.Status) bool { return t.Ref == ref })
		}
	}
	return false
}

// targetsOf returns the verdicts on a policy, also those on an operator's policy for the cluster's Gateways and routes.
func (s *Source) targetsOf(key Key) []traffic.Status {
	targets := valueOr(s.statuses[key], Status{}).Targets
	if shared, ok := s.inCluster(key); ok {
		return slices.Concat(targets, valueOr(s.store.cluster.statuses[shared], Status{}).Targets)
	}
	return targets
}

// Expiry is the end of a certificate's validity.
type Expiry struct {
	Secret traffic.Name
	At     time.Time
}

// Expiries returns those of the certificates that the cluster's Gateways refer to, in order of their names.
func (s *Store) Expiries() (all []Expiry) {
	s.lockUpToDate()
	defer s.mu.Unlock()
	if s.cluster == nil {
		return nil
	}
	for name := range s.cluster.wantedSecrets {
		if found := valueOf[secret](s.cluster.objects[Key{traffic.Secret, name}]); found != nil && found.pair != nil {
			all = append(all, Expiry{name, found.expires})
		}
	}
	slices.SortFunc(all, func(a, b Expiry) int { return a.Secret.Compare(b.Secret) })
	return all
}

type hostID struct {
	table *table
	name  string
}

type reporter struct {
	*Source
	// shadows has, for the entries of a host that never apply, the entry that comes first.
	shadows map[hostID]map[*entry]*entry
}

// report returns at most one report.
func (r reporter) report(key Key) []Report {
	o, status := r.objects[key], valueOr(r.statuses[key], Status{})
	if o == nil || key.Kind == operatorPolicy || key.Kind == operatorTelemetry {
		return nil
	}
	report := &Report{Origin: r.origin(key), Spec: o.value}
	switch {
	case status.Class != nil:
		report.judgeConditions(status.Class.Conditions)
	case status.Gateway != nil:
		r.reportGateway(report, key, status.Gateway.Conditions)
	case status.ListenerSet != nil:
		report.judgeConditions(status.ListenerSet.Conditions)
		r.reportListeners(report, key)
	case len(status.Parents) > 0:
		r.reportRoute(report, r.routes[key], status.Parents)
	case key.Kind == BackendTLSPolicy && len(status.Ancestors) == 0 && r.onMachines():
		report.judge(traffic.TargetNotFound, "no route of a Gateway sends requests to its targets")
	}
	for _, ancestor := range status.Ancestors {
		report.judgeConditions(ancestor.Conditions)
		report.addCondition(RequestsFail, ancestor.Conditions, resolvedRefs, metav1.ConditionFalse)
	}
	for _, target := range r.targetsOf(key) {
		if key.Kind != EdgePolicy || !r.reportRestriction(report, key, target) {
			report.judge(target.Acceptance.Reason, target.Acceptance.Message)
		}
		for _, note := range target.Shadowed {
			report.add(Shadowed, "%s", note)
		}
	}
	if report.Reason == "" {
		return nil
	}
	if key.Kind == EdgePolicy && r.edgePolicies[key].Spec.JWT != nil {
		for i, provider := range r.edgePolicies[key].Spec.JWT.Providers {
			if provider.AnyAudience {
				report.add(LenientJWT, "jwt.providers[%d] has no audiences, so it admits the tokens of other applications", i)
			}
			if !provider.RequiresExpiration() {
				report.add(LenientJWT, "jwt.providers[%d] admits tokens that never expire", i)
			}
		}
	}
	return []Report{*report}
}

// reportRestriction says what happens to the requests of a target that a restricting policy is not accepted for. It
// returns false in all other cases.
func (r reporter) reportRestriction(report *Report, key Key, status traffic.Status) bool {
	policy, verdict := r.edgePolicies[key], status.Acceptance
	if verdict.Reason == traffic.Accepted || !policy.MayRestrict() || len(policy.Spec.TargetRefs) == 0 {
		return false
	}
	report.Reason = cmp.Or(report.Reason, verdict.Reason)
	if verdict.Reason == traffic.TargetNotFound {
		report.MissingTarget = cmp.Or(report.MissingTarget, verdict.Message)
	}
	ref := policy.Spec.TargetRefs[status.Ref]
	p := valueOr(r.routes[keyOf(traffic.Kind(ref.Kind), key.Namespace, ref.Name)], route{}).plan
	switch {
	case policy.Invalid != "" || p != nil && len(p.placements) > 0:
		report.add(RequestsFail, "the requests of its target get status 500: %s", verdict.Message)
	case len(policy.Spec.TargetRefs) > 1:
		report.add(NoTarget, "it does not protect one of its targets, because %s; if that was renamed, its successor may be public",
			verdict.Message)
	default:
		report.add(NoTarget, "it protects nothing, because %s; if that was renamed, its successor may be public", verdict.Message)
	}
	return true
}

func (r reporter) reportGateway(report *Report, key Key, conditions []metav1.Condition) {
	f := r.frames[key.Name]
	if report.judgeConditions(conditions) && slices.ContainsFunc(f.parents, (*parent).serves) {
		report.addCondition(NotDeployed, conditions, programmed, metav1.ConditionFalse)
	}
	r.reportListeners(report, key)
	if !f.unresolved.ok() {
		report.add(RequestsFail, "it presents no certificate to backends: %s", f.unresolved.message)
	}
	report.addCondition(RequestsFail, conditions, PolicyFailed, metav1.ConditionTrue)
	if r.overlapsOn(key.Name).incomplete {
		report.add(Unprotected, tooManyOverlaps)
	}
}

func (r reporter) reportListeners(report *Report, key Key) {
	for _, l := range valueOr(r.parents[key], parent{}).listeners {
		switch t := r.tables[l.id]; {
		case !l.whyNotServed().ok():
			report.add(ListenerDown, "listener %s is not served: %s", l.id.name, l.whyNotServed().message)
		case !l.unresolved.ok():
			report.add(ListenerDown, "listener %s: %s", l.id.name, l.unresolved.message)
		case t != nil && len(t.truncated) > 0:
			report.add(ListenerDown, "listener %s: %s", l.id.name, droppedMatches().message)
		}
	}
}

func (r reporter) reportRoute(report *Report, state *route, parents []gateway.RouteParentStatus) {
	for _, parent := range parents {
		report.judgeConditions(parent.Conditions)
		report.addCondition(RequestsFail, parent.Conditions, PolicyFailed, metav1.ConditionTrue)
	}
	p := state.installed
	if p == nil || len(p.placements) == 0 {
		return
	}
	for i, rule := range p.converted.Rules {
		if len(rule.Errors) > 0 {
			report.add(RequestsFail, "rule %d is invalid, so %s: %s", i+1, fateOfInvalid(rule), brief.OneLine(rule.Errors...))
		} else if why := p.actions[i].WhyRequestsFail(); why != "" && !p.answersItself(i) {
			report.add(BackendFails, "requests that match rule %d fail: %s", i+1, why)
		}
	}
	mentions := func(f Finding) bool { return strings.Contains(f.Message, p.unresolved.message) }
	if !p.unresolved.ok() && !report.Has(BackendFails) && !slices.ContainsFunc(report.Findings, mentions) {
		report.add(BackendUnusable, "%s", p.unresolved.message)
	}
	for _, warning := range p.converted.Warnings {
		report.add(Shadowed, "%v", warning)
	}
	r.reportPlacements(report, p)
	for _, warning := range p.doubts {
		report.add(Shadowed, "%s", warning)
	}
	for _, name := range slices.SortedFunc(maps.Keys(p.rules), traffic.Name.Compare) {
		for _, o := range r.overlapsOn(name).byTaker[report.Origin] {
			report.add(Unprotected, "%s", o)
		}
		for _, rule := range p.rules[name] {
			if rule.Edge != nil && rule.Edge.Cache && !rule.Caches() && len(rule.Match.Headers) == 0 && rule.Filters.Redirect == nil {
				report.add(Shadowed, "the cache is off on rule %d, because it would skip the filters of that rule", rule.Index+1)
			}
		}
	}
}

func fateOfInvalid(rule gatewayapi.GatewayRule) string {
	if len(rule.Matches) == 0 {
		return "it matches no request"
	}
	return "its requests get status 500"
}

// reportPlacements says where a route gets no traffic although it is accepted.
func (r reporter) reportPlacements(report *Report, p *plan) {
	reachable := false
	for _, at := range p.placements {
		t := r.tables[at.listener]
		l := r.listenerAt(at)
		if !l.unserved.ok() || !r.frames[at.gateway].refusal.ok() {
			continue
		}
		for _, host := range at.hosts {
			if !ownedByAnother(host, l.hostname, t.port.served) {
				reachable = true
				r.reportShadows(report, p, hostID{t, host})
			}
		}
	}
	if !reachable {
		report.add(Shadowed, "it gets no traffic, because its listeners are not served, or other listeners match its host names better")
	}
}

func (r reporter) reportShadows(report *Report, p *plan, host hostID) {
	if r.shadows[host] == nil {
		r.shadows[host] = findShadows(host.table.entries[host.name])
	}
	var notes []string
	for e, first := range r.shadows[host] {
		switch {
		case e.route != p.object:
		case e.stream != nil:
			notes = append(notes, fmt.Sprintf("%s has the same listener and host name, and comes first", first.route.key))
		case e.route != first.route || e.rule.Index != first.rule.Index:
			notes = append(notes, fmt.Sprintf("a match of rule %d never applies, because rule %d of %s has the same match and comes first",
				e.rule.Index+1, first.rule.Index+1, first.route.key))
		}
	}
	slices.Sort(notes)
	for _, note := range notes {
		report.add(Shadowed, "%s", note)
	}
}

func findShadows(entries []*entry) map[*entry]*entry {
	shadows := map[*entry]*entry{}
	// Grouping by the path first spares most entries the cost of their keys.
	byPath := map[string][]*entry{}
	for _, e := range entries {
		if e.stream == nil {
			byPath[e.rule.Match.Path] = append(byPath[e.rule.Match.Path], e)
		} else if e != entries[0] {
			shadows[e] = entries[0]
		}
	}
	for _, group := range byPath {
		if len(group) == 1 {
			continue
		}
		first := map[string]*entry{}
		for _, e := range group {
			key := string(e.route.key.Kind) + e.rule.Match.Key()
			if first[key] == nil {
				first[key] = e
			} else {
				shadows[e] = first[key]
			}
		}
	}
	return shadows
}

// PoliciesWithoutTargets returns, by namespace, a warning for each restricting policy whose target is gone. A route of
// that namespace may have replaced the target.
func PoliciesWithoutTargets(reports []Report) map[string][]string {
	warnings := map[string][]string{}
	for _, report := range reports {
		for _, f := range report.Findings {
			if o := report.Origin; o.Kind == EdgePolicy && f.Effect == NoTarget {
				warnings[o.Namespace] = append(warnings[o.Namespace], fmt.Sprintf("%s: %s", o, f.Message))
			}
		}
	}
	return warnings
}

// Problems returns the findings in words.
func (r *Report) Problems() (problems []string) {
	for _, f := range r.Findings {
		if f.Effect == Rejected {
			problems = append(problems, "not in effect: "+f.Message)
		} else {
			problems = append(problems, f.Message)
		}
	}
	return problems
}

// answersItself reports whether a rule has a fixed response in place of backends.
func (p *plan) answersItself(index int) bool {
	isFixed := func(r *ingress.Rule) bool {
		return r.Index == index && len(r.Backends) == 0 && r.Policy.FixedResponse != nil
	}
	for _, rules := range p.rules {
		if slices.ContainsFunc(rules, isFixed) {
			return true
		}
	}
	return false
}
