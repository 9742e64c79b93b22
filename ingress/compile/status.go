package compile

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog/policy/gatewayapi"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
)

// writeStatus brings the status of an object up to date.
func (r reader) writeStatus(key Key) {
	old := r.statuses[key]
	next := reuse(old, r.newStatus(r.objects[key]))
	if next == old {
		return
	}
	r.statuses[key] = next
	if next == nil {
		delete(r.statuses, key)
	}
	r.notify(func(w *StatusWatcher) { w.addObject(key) })
}

func (r reader) newStatus(o *object) *Status {
	if o == nil {
		return nil
	}
	s := &Status{UID: o.uid, Generation: o.generation}
	switch kind := o.key.Kind; {
	case kind == GatewayClass:
		s.Class = classStatus(o)
	case kind == Gateway:
		s.Gateway = r.gatewayStatus(o)
	case kind == ListenerSet:
		s.ListenerSet = r.listenerSetStatus(o)
	case isRoute(kind):
		s.Parents = r.routeStatus(o)
	case kind == BackendTLSPolicy:
		s.Ancestors = r.ancestors(o)
	case kind == EdgePolicy:
		s.Targets = r.edgeTargets(o.key)
	case kind == traffic.TelemetryPolicy || kind == operatorTelemetry:
		s.Targets = r.telemetryTargets(o)
	default:
		s.Targets = r.trafficTargets(o)
	}
	if s.Class == nil && s.Gateway == nil && s.ListenerSet == nil && len(s.Parents)+len(s.Ancestors)+len(s.Targets) == 0 {
		return nil
	}
	return s
}

func classStatus(o *object) *gateway.GatewayClassStatus {
	spec := valueOf[gateway.GatewayClassSpec](o)
	if spec.ControllerName != ingress.ControllerName {
		return nil
	}
	c := conditions{generation: o.generation}
	c.healthy(accepted, judgeClass(o))
	return &gateway.GatewayClassStatus{Conditions: c.list}
}

func (r reader) gatewayStatus(o *object) *gateway.GatewayStatus {
	f := r.frames[o.key.Name]
	if f == nil {
		return nil
	}
	own := f.parents[0]
	status := &gateway.GatewayStatus{Listeners: r.listenerStatuses(own), AttachedListenerSets: new(int32)}
	for _, set := range f.parents[1:] {
		if set.serves() {
			*status.AttachedListenerSets++
		}
	}
	c := conditions{generation: o.generation}
	c.acceptance(f.refusal, own)
	c.healthy(programmed, r.whyNotProgrammed(o.key.Name, f))
	unresolved := f.unresolved
	if names := own.listenerNames(func(l *listener) problem { return l.unresolved }); names != "" {
		unresolved.or(problemf(gateway.GatewayReasonListenersNotResolved, "the references of these listeners are not valid: %s", names))
	}
	c.healthy(resolvedRefs, unresolved)
	c.warning(string(gateway.GatewayConditionInsecureFrontendValidationMode), insecureValidation(f.spec))
	c.warning(PolicyFailed, policyFailure(f.edge.Default))
	c.ignored(gatewayapi.Ignored(o.value))
	status.Conditions = c.list
	if f.refusal.ok() {
		status.Addresses = statusAddresses(r.addresses(o.key.Name, f))
	}
	return status
}

// acceptance adds the condition Accepted of a Gateway or a ListenerSet, which names its invalid listeners.
func (c *conditions) acceptance(refusal problem, p *parent) {
	names := p.listenerNames((*listener).whyNotServed)
	if !refusal.ok() || names == "" {
		c.healthy(accepted, refusal)
		return
	}
	c.add(accepted, metav1.ConditionTrue, problemf(gateway.GatewayReasonListenersNotValid, "these listeners are not valid: %s", names))
}

// listenerNames lists the listeners that have a certain problem.
func (p *parent) listenerNames(problemOf func(*listener) problem) string {
	var names []string
	for _, l := range p.listeners {
		if !problemOf(l).ok() {
			names = append(names, l.id.name)
		}
	}
	return strings.Join(names, ", ")
}

func (r reader) whyNotProgrammed(name traffic.Name, f *frame) problem {
	switch {
	case !f.refusal.ok():
		return problemf(gateway.GatewayReasonInvalid, "%s", f.refusal.message)
	case !slices.ContainsFunc(f.parents, (*parent).serves):
		return problemf(gateway.GatewayReasonInvalid, "no listener is valid; see the status of each")
	case r.onMachines():
		return problem{}
	case r.store.operator.gateways[name] != nil:
		return problemf(gateway.GatewayReasonInvalid, "an operator has applied a Gateway of the same name, which takes precedence; rename one of them")
	}
	d := read[Deployment](r, Key{deployment, name})
	if d == nil {
		return problemf(gateway.GatewayReasonPending, "the gateway has not been deployed yet")
	}
	return problem{string(d.Reason), d.Message}
}

func insecureValidation(spec *gateway.GatewaySpec) problem {
	if spec.TLS == nil || spec.TLS.Frontend == nil {
		return problem{}
	}
	insecure := func(c gateway.TLSConfig) bool {
		return c.Validation != nil && c.Validation.Mode == gateway.AllowInsecureFallback
	}
	frontend := spec.TLS.Frontend
	if insecure(frontend.Default) || slices.ContainsFunc(frontend.PerPort, func(p gateway.TLSPortConfig) bool { return insecure(p.TLS) }) {
		return problemf(gateway.GatewayReasonConfigurationChanged, "clients without a valid certificate are accepted")
	}
	return problem{}
}

func statusAddresses(addresses []string) (all []gateway.GatewayStatusAddress) {
	const most = 16
	for _, address := range addresses[:min(len(addresses), most)] {
		kind := gateway.IPAddressType
		if _, err := netip.ParseAddr(address); err != nil {
			kind = gateway.HostnameAddressType
		}
		all = append(all, gateway.GatewayStatusAddress{Type: &kind, Value: address})
	}
	return all
}

func (r reader) listenerSetStatus(o *object) *gateway.ListenerSetStatus {
	p := r.parents[o.key]
	if p == nil && !r.onMachines() {
		return nil
	}
	if p == nil {
		p = &parent{object: o, refusal: problemf(gateway.ListenerSetReasonParentNotAccepted, "its Gateway does not exist")}
	}
	refusal := p.refusal
	if !p.serves() {
		refusal.or(problemf(gateway.ListenerSetReasonListenersNotValid, "no listener is valid; see the status of each"))
	}
	c := conditions{generation: o.generation}
	c.acceptance(refusal, p)
	c.healthy(programmed, refusal)
	c.ignored(gatewayapi.Ignored(o.value))
	status := &gateway.ListenerSetStatus{Conditions: c.list}
	for _, l := range r.listenerStatuses(p) {
		status.Listeners = append(status.Listeners, gateway.ListenerEntryStatus(l))
	}
	return status
}

func (s *Source) listenerStatuses(p *parent) (all []gateway.ListenerStatus) {
	for _, l := range p.listeners {
		status := gateway.ListenerStatus{Name: gateway.SectionName(l.id.name), SupportedKinds: []gateway.RouteGroupKind{}}
		for _, kind := range l.kinds {
			supported := gateway.RouteGroupKind{Group: new(gateway.Group(gateway.GroupName)), Kind: gateway.Kind(kind)}
			status.SupportedKinds = append(status.SupportedKinds, supported)
		}
		unserved := l.whyNotServed()
		if !s.frames[p.gateway].refusal.ok() {
			unserved.or(problemf(gateway.ListenerReasonInvalid, "the Gateway is not accepted"))
		}
		c := conditions{generation: p.generation}
		c.healthy(accepted, cmp.Or(l.refusal, l.closed))
		c.healthy(resolvedRefs, l.unresolved)
		c.healthy(programmed, unserved)
		c.warning(string(gateway.ListenerConditionConflicted), l.conflict)
		c.warning(string(gateway.ListenerConditionOverlappingTLSConfig), l.overlap)
		if t := s.tables[l.id]; t != nil {
			status.AttachedRoutes = int32(t.accepted)
			if len(t.truncated) > 0 && unserved.ok() {
				c.warning(MatchesDropped, droppedMatches())
			}
		}
		status.Conditions = c.list
		all = append(all, status)
	}
	return all
}

func droppedMatches() problem {
	return problemf(limitExceeded, "its hosts would take more than %d matches from routes with wider host names, "+
		"so some requests get status 404; give those routes exact host names", MaxInheritedMatches)
}

func (s *Source) routeStatus(o *object) (all []gateway.RouteParentStatus) {
	state := s.routes[o.key]
	if state == nil {
		return nil
	}
	p := state.plan
	var overBudget problem
	if state.installed == nil {
		overBudget = problemf(limitExceeded, "the routes of namespace %s would have more than %d matches, counted for each listener and host name",
			o.key.Namespace, MaxNamespaceMatches)
	}
	for _, ref := range p.refs {
		refusal := cmp.Or(ref.refusal, p.invalid, overBudget)
		c := conditions{generation: o.generation}
		c.healthy(accepted, refusal)
		c.healthy(resolvedRefs, p.unresolved)
		if refusal.ok() {
			c.warning(string(gateway.RouteConditionPartiallyInvalid), p.dropped)
			c.warning(PolicyFailed, p.failures[ref.gateway])
			c.ignored(append(p.converted.AllErrors(), p.converted.Warnings...))
		}
		all = append(all, gateway.RouteParentStatus{ParentRef: ref.written, ControllerName: ingress.ControllerName, Conditions: c.list})
	}
	return all
}
