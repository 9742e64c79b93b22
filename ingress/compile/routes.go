package compile

import (
	"fmt"
	"slices"

	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog/policy/gatewayapi"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/internal/brief"
)

// route is a route with a parent of this controller.
type route struct {
	// plan is nil while the route is being removed. installed is the plan whose entries are in the tables, or nil.
	plan, installed *plan
}

// plan is what one version of a route adds to the Gateways. It is never changed.
type plan struct {
	*object
	converted  *gatewayapi.GatewayRoute
	refs       []reference
	placements []placement
	// cost is the weight of its entries in all tables.
	cost int
	// policyBytes has what the route's own edge policies add to each match of each rule.
	policyBytes []int

	// invalid says why the route is not accepted, and dropped which rules of an accepted route are invalid.
	invalid, dropped, unresolved problem
	// rules has those of an HTTPRoute or a GRPCRoute on each Gateway, and streams those of other kinds for each host name.
	rules   map[traffic.Name][]*ingress.Rule
	streams map[string]*ingress.Stream
	// actions are those of its rules, and backends the usable ones among theirs.
	actions  []traffic.Action
	backends []ingress.BackendPort

	// What became of its policies.
	policies  []traffic.Status
	edgeNotes []edgepolicy.Note
	failures  map[traffic.Name]problem
	// doubts describe the valid rules that do less than they seem to.
	doubts []string
}

// reference is a parent reference to a Gateway or a ListenerSet of this controller.
type reference struct {
	written gateway.ParentReference
	gateway traffic.Name
	refusal problem
}

// placement is a listener to which a route is attached.
type placement struct {
	listener listenerID
	gateway  traffic.Name
	hosts    []string
	// These are the listener's.
	opaque, asksClients bool
}

func (p *plan) isStream() bool { return p.key.Kind == TLSRoute || p.key.Kind == TCPRoute }

// weight is what one match of a rule counts towards the limits.
func (p *plan) weight(rule int) int {
	return 1 + (p.converted.Rules[rule].BytesPerMatch+p.policyBytes[rule])/bytesPerWeight
}

func parentRefs(o *object) []gateway.ParentReference {
	switch spec := o.value.(type) {
	case *gateway.HTTPRouteSpec:
		return spec.ParentRefs
	case *gateway.GRPCRouteSpec:
		return spec.ParentRefs
	case *traffic.Route:
		return gatewayapi.ParentRefs(o.key.Namespace, spec)
	case *gateway.TLSRouteSpec:
		return spec.ParentRefs
	}
	return valueOf[gateway.TCPRouteSpec](o).ParentRefs
}

func convert(o *object) gatewayapi.GatewayRoute {
	switch spec := o.value.(type) {
	case *gateway.HTTPRouteSpec:
		return gatewayapi.HTTPRouteOfGateway(o.key.Namespace, spec)
	case *gateway.GRPCRouteSpec:
		return gatewayapi.GRPCRouteOfGateway(o.key.Namespace, spec)
	case *traffic.Route:
		return gatewayapi.StoredRouteOfGateway(o.key.Kind, spec)
	case *gateway.TLSRouteSpec:
		return gatewayapi.TLSRoute(o.key.Namespace, spec)
	}
	return gatewayapi.TCPRoute(o.key.Namespace, valueOf[gateway.TCPRouteSpec](o))
}

// planRoute attaches a route to listeners, and resolves its backends and policies.
func (r reader) planRoute(key Key) {
	state := valueOr(r.routes[key], route{})
	old := state.plan
	state.plan = r.newPlan(r.objects[key], valueOr(old, plan{}))
	if old == nil && state.plan == nil {
		return
	}
	r.routes[key] = &state
	r.overlaps = nil
	r.charge(key, old, state.plan)
	r.mark(installRoute, key)
	r.touch(result, key)
}

// newPlan returns nil if the route does not exist, or has no parent of this controller. It reuses the parts of the
// old plan that have not changed.
func (r reader) newPlan(o *object, old plan) *plan {
	if o == nil {
		return nil
	}
	p := &plan{object: o}
	if old.object == o {
		p.converted = old.converted
	}
	for _, ref := range parentRefs(o) {
		if gatewayapi.IsGateway(ref) {
			r.attachRoute(p, ref)
		}
	}
	if len(p.refs) == 0 {
		return nil
	}
	p.judgeRules()
	rules := r.resolveRules(p)
	if p.isStream() {
		r.buildStreams(p, rules, old.streams)
	} else {
		r.buildRules(p, rules, old.rules)
	}
	r.weighEdgePolicies(p)
	perHost := 0
	for i, rule := range p.converted.Rules {
		perHost += len(rule.Matches) * p.weight(i)
	}
	for _, at := range p.placements {
		p.cost += len(at.hosts) * perHost
	}
	return p
}

// attachRoute judges one parent reference, unless it is another controller's.
func (r reader) attachRoute(p *plan, written gateway.ParentReference) {
	ref := gatewayapi.GatewayParent(p.key.Namespace, written)
	key := Key{ref.Kind, ref.Name}
	r.dependOn(result, key)
	to := r.parents[key]
	if to == nil && !r.onMachines() {
		return
	}
	if p.converted == nil {
		p.converted = new(convert(p.object))
		p.converted.RefuseUnknown(p.unknown)
	}
	written.Group, written.Kind = new(gateway.Group(gateway.GroupName)), new(gateway.Kind(ref.Kind))
	judged := reference{written: written}
	switch {
	case to == nil:
		judged.refusal = problemf(traffic.NoMatchingParent, "%s does not exist, or its Gateway does not", key)
		if key.Kind == Gateway {
			judged.refusal = problemf(traffic.NoMatchingParent, "%s does not exist", key)
		}
	case !to.refusal.ok():
		judged.refusal = problemf(traffic.NoMatchingParent, "%s is not accepted: %s", key, to.refusal.message)
	default:
		judged.gateway, judged.refusal = to.gateway, r.place(p, ref, to)
	}
	p.refs = append(p.refs, judged)
}

// place adds the listeners that a reference selects and that take the route. If there are none, it says why.
func (r reader) place(p *plan, ref traffic.GatewayParent, to *parent) problem {
	var selected, ofKind, allowed, matched bool
	for _, l := range to.listeners {
		if ref.Listener != "" && ref.Listener != l.id.name || ref.Port != 0 && ref.Port != l.port {
			continue
		}
		selected = true
		if !slices.Contains(l.kinds, p.key.Kind) {
			continue
		}
		ofKind = true
		if !r.admits(l.namespaces, p.key.Namespace) {
			continue
		}
		allowed = true
		hosts := intersect(l.hostname, p.converted.Hostnames)
		matched = matched || len(hosts) > 0
		if len(hosts) > 0 && !slices.ContainsFunc(p.placements, func(at placement) bool { return at.listener == l.id }) {
			p.placements = append(p.placements, placement{l.id, to.gateway, hosts, l.opaque, l.asksClients})
		}
	}
	switch {
	case !selected:
		return problemf(traffic.NoMatchingParent, "%s has no listener%s", to.key, describeSelection(ref))
	case !ofKind:
		return problemf(gateway.RouteReasonNotAllowedByListeners, "no listener of %s takes routes of kind %s", ref, p.key.Kind)
	case !allowed:
		return problemf(gateway.RouteReasonNotAllowedByListeners,
			"no listener of %s takes routes from namespace %s; set its allowedRoutes.namespaces", ref, p.key.Namespace)
	case !matched:
		return problemf(gateway.RouteReasonNoMatchingListenerHostname, "no listener of %s matches a host name of the route", ref)
	}
	return problem{}
}

func describeSelection(ref traffic.GatewayParent) (text string) {
	if ref.Listener != "" {
		text += " named " + ref.Listener
	}
	if ref.Port != 0 {
		text += fmt.Sprint(" on port ", ref.Port)
	}
	return text
}

// judgeRules accepts a route that has a valid rule. The invalid rules of an HTTPRoute or a GRPCRoute stay in the
// tables in any case and answer 500, because their requests would otherwise reach a wider rule without their filters.
func (p *plan) judgeRules() {
	errs := p.converted.AllErrors()
	switch {
	case len(errs) == 0:
	case slices.ContainsFunc(p.converted.Rules, func(rule gatewayapi.GatewayRule) bool { return len(rule.Errors) == 0 }):
		p.dropped = problemf(traffic.UnsupportedValue, "Dropped Rule: %s", brief.OneLine(errs...))
	default:
		p.invalid = problemf(traffic.UnsupportedValue, "%s", brief.OneLine(errs...))
		if p.isStream() || len(p.converted.Rules) == 0 {
			p.placements = nil
		}
	}
}

// resolveRules returns the rules of a route with their backends filled in.
func (r reader) resolveRules(p *plan) (rules []traffic.RouteRule) {
	for _, written := range p.converted.Rules {
		rule := written.RouteRule
		rule.Action = rule.MapBackends(func(b *traffic.Backend) {
			failed := r.resolveBackend(p.key, b)
			b.Problem = failed.message
			p.unresolved.or(failed)
			p.use(*b)
		})
		rules, p.actions = append(rules, rule), append(p.actions, rule.Action)
	}
	return rules
}

func (r reader) buildStreams(p *plan, rules []traffic.RouteRule, old map[string]*ingress.Stream) {
	p.streams = map[string]*ingress.Stream{}
	for _, at := range p.placements {
		for _, host := range at.hosts {
			if p.streams[host] == nil {
				p.streams[host] = reuse(old[host], &ingress.Stream{Origin: r.origin(p.key), Hostname: host, Backends: rules[0].Backends})
			}
		}
	}
}

func (r reader) buildRules(p *plan, rules []traffic.RouteRule, old map[traffic.Name][]*ingress.Rule) {
	var trafficPolicies []*traffic.Object
	for _, o := range append(r.attachedTo(p.key, operatorPolicy), r.attachedTo(p.key, traffic.TrafficPolicy)...) {
		trafficPolicies = append(trafficPolicies, valueOf[traffic.Object](o))
	}
	origin := r.origin(p.key)
	var effective []traffic.Effective
	effective, p.policies = traffic.RulePolicies(origin, rules, trafficPolicies)
	p.rules = map[traffic.Name][]*ingress.Rule{}
	for _, at := range p.placements {
		if _, built := p.rules[at.gateway]; built {
			continue
		}
		var all []*ingress.Rule
		for i, protection := range r.mergeEdgePolicies(p, at.gateway) {
			rule := ingress.Rule{
				Origin: origin,
				Index:  i,
				Name:   rules[i].Name,
				Action: rules[i].Action,
				CORS:   rules[i].CORS,
				Policy: effective[i],
				Edge:   protection,
			}
			if errs := p.converted.Rules[i].Errors; len(errs) > 0 {
				rule.Failure = problemf(traffic.UnsupportedValue, "the rule is invalid: %s", brief.OneLine(errs...)).message
			} else if protection != nil {
				rule.Failure = protection.Failure
			}
			r.examineRule(p, i, &rules[i], protection)
			for _, written := range rules[i].Matches {
				for _, rule.Match = range ingress.Spellings(written) {
					all = append(all, new(rule))
				}
			}
		}
		for i, previous := range old[at.gateway][:min(len(all), len(old[at.gateway]))] {
			all[i] = reuse(previous, all[i])
		}
		p.rules[at.gateway] = all
	}
}
