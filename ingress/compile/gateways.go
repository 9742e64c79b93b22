package compile

import (
	"cmp"
	"maps"
	"net/netip"
	"reflect"
	"slices"

	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog/policy/gatewayapi"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/edgepolicy"
)

// frame is a Gateway of this controller with its ListenerSets, before routes attach.
type frame struct {
	spec *gateway.GatewaySpec
	// parents has the Gateway first, and then its ListenerSets.
	parents []*parent
	ports   map[uint16]*port
	// claims is the number of listeners in ports.
	claims int

	clientCertificate *ingress.Certificate
	edge              edgepolicy.Gateway
	accessLog         *traffic.AccessLog
	// refusal says why the Gateway is not accepted, and unresolved why its client certificate is not used.
	refusal, unresolved problem
}

// parent is a Gateway or a ListenerSet.
type parent struct {
	*object
	gateway traffic.Name
	// refusal is set for a ListenerSet that its Gateway does not take. It then has no listeners.
	refusal   problem
	listeners []*listener
}

// sameForRoutes reports whether routes attach to two versions of a parent in the same way. Either may be nil.
func sameForRoutes(a, b *parent) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.gateway == b.gateway && a.refusal == b.refusal &&
		slices.EqualFunc(a.listeners, b.listeners, func(x, y *listener) bool { return reflect.DeepEqual(&x.socket, &y.socket) })
}

func (p *parent) serves() bool {
	return slices.ContainsFunc(p.listeners, func(l *listener) bool { return l.whyNotServed().ok() })
}

// judgeListeners builds the frame of a Gateway.
func (r reader) judgeListeners(key Key) {
	old, next := r.frames[key.Name], r.newFrame(key)
	delete(r.frames, key.Name)
	if next != nil {
		r.frames[key.Name] = next
		for _, p := range next.parents {
			r.setParent(p.key, p)
		}
	}
	if old != nil {
		for _, p := range old.parents {
			if r.parents[p.key] == p { // a ListenerSet may have moved to another Gateway
				r.setParent(p.key, nil)
			}
		}
	}
	r.mark(assembleGateway, key)
}

func (s *Source) setParent(key Key, next *parent) {
	old := s.parents[key]
	if !sameForRoutes(old, next) {
		s.touch(result, key)
	}
	if key.Kind == Gateway || !reflect.DeepEqual(old, next) {
		s.mark(writeStatus, key)
	}
	s.parents[key] = next
	if next == nil {
		delete(s.parents, key)
	}
}

// newFrame returns nil if the Gateway does not exist, or is another controller's.
func (r reader) newFrame(key Key) *frame {
	o := r.objects[key]
	if o == nil {
		return nil
	}
	f := &frame{spec: valueOf[gateway.GatewaySpec](o), ports: map[uint16]*port{}}
	if !r.judgeClassOf(f) {
		return nil
	}
	f.refusal.or(unsupported(o.unknown.Outside("listeners")))
	f.refusal.or(r.judgeInfrastructure(f.spec))
	f.parents = []*parent{r.newParent(f, key.Name, o, f.spec.Listeners)}
	for _, set := range r.attachedTo(key, ListenerSet) {
		f.parents = append(f.parents, r.newListenerSet(f, key, set))
	}
	tls := valueOr(f.spec.TLS, gateway.GatewayTLSConfig{})
	for _, p := range f.ports {
		r.validateClients(key, p, tls.Frontend)
		p.finish()
	}
	if f.claims == 0 {
		f.refusal.or(problemf(gateway.GatewayReasonListenersNotValid, "no listener is valid; see the status of each"))
	}
	if tls.Backend != nil && tls.Backend.ClientCertificateRef != nil {
		var certificate ingress.Certificate
		const invalid = traffic.Reason(gateway.GatewayReasonInvalidClientCertificateRef)
		certificate, f.unresolved = r.certificate(key, *tls.Backend.ClientCertificateRef, invalid)
		if f.unresolved.ok() {
			f.clientCertificate = &certificate
		}
	}
	f.edge = edgepolicy.MergeGateway(r.edgePoliciesOf(key))
	if policy := r.telemetryOf(key); policy != nil {
		f.accessLog = policy.Telemetry.AccessLog
	}
	return f
}

// judgeClassOf reports whether a Gateway belongs to this controller.
func (r reader) judgeClassOf(f *frame) bool {
	name := f.spec.GatewayClassName
	if r.onMachines() {
		return name == ingress.ClassName
	}
	key := keyOf(GatewayClass, "", name)
	class := read[gateway.GatewayClassSpec](r, key)
	if class == nil || class.ControllerName != ingress.ControllerName {
		return false
	}
	if p := judgeClass(r.objects[key]); !p.ok() {
		f.refusal = problemf(p.reason, "GatewayClass %s is not accepted: %s", name, p.message)
	}
	return true
}

func judgeClass(class *object) problem {
	if p := unsupported(class.unknown); !p.ok() {
		return p
	}
	if ref := valueOf[gateway.GatewayClassSpec](class).ParametersRef; ref != nil {
		return judgeParameters(ref.Group, ref.Kind)
	}
	return problem{}
}

// judgeParameters checks only the kind. The controller that deploys the Gateway reads the content.
func judgeParameters(group gateway.Group, kind gateway.Kind) problem {
	if group == "" && traffic.Kind(kind) == traffic.ConfigMap {
		return problem{}
	}
	return problemf(gateway.GatewayReasonInvalidParameters, `parametersRef must be a ConfigMap of group "", found kind %q of group %q`, kind, group)
}

func (s *Source) judgeInfrastructure(spec *gateway.GatewaySpec) problem {
	for _, address := range spec.Addresses {
		kind := valueOr(address.Type, gateway.IPAddressType)
		_, err := netip.ParseAddr(address.Value)
		switch {
		case kind == gateway.HostnameAddressType && s.onMachines():
		case kind != gateway.IPAddressType:
			return problemf(gateway.GatewayReasonUnsupportedAddress, "expected addresses of type IPAddress, found %.100q", kind)
		case address.Value != "" && err != nil:
			return problemf(gateway.GatewayReasonUnsupportedAddress, "expected an IP address, found %.100q", address.Value)
		}
	}
	if infrastructure := spec.Infrastructure; infrastructure != nil && infrastructure.ParametersRef != nil && !s.onMachines() {
		return judgeParameters(infrastructure.ParametersRef.Group, infrastructure.ParametersRef.Kind)
	}
	return problem{}
}

func (r reader) newListenerSet(f *frame, owner Key, set *object) *parent {
	rule := namespaceRule{own: owner.Namespace}
	if allowed := f.spec.AllowedListeners; allowed != nil && allowed.Namespaces != nil {
		rule.from, rule.selector = valueOr(allowed.Namespaces.From, gateway.NamespacesFromNone), allowed.Namespaces.Selector
	}
	refused := &parent{object: set, gateway: owner.Name}
	switch {
	case !r.admits(rule, set.key.Namespace):
		refused.refusal = problemf(gateway.ListenerSetReasonNotAllowed,
			"the allowedListeners of Gateway %s do not include namespace %s", owner.Name, set.key.Namespace)
	case !f.refusal.ok():
		refused.refusal = problemf(gateway.ListenerSetReasonParentNotAccepted, "Gateway %s is not accepted", owner.Name)
	default:
		return r.newParent(f, owner.Name, set, gatewayapi.Listeners(valueOf[gateway.ListenerSetSpec](set).Listeners))
	}
	return refused
}

func (r reader) newParent(f *frame, name traffic.Name, o *object, specs []gateway.Listener) *parent {
	p := &parent{object: o, gateway: name}
	var names set[gateway.SectionName]
	for i := range specs {
		if !names.has(specs[i].Name) { // validation refuses a repeated name
			names.add(specs[i].Name)
			l := r.newListener(o.key, &specs[i])
			l.closed = unsupported(append(o.unknown.Outside("listeners"), o.unknown.In("listeners", i)...))
			p.listeners = append(p.listeners, l)
		}
	}
	f.claim(p.listeners)
	return p
}

// assembleGateway builds a Gateway from its frame and the tables of its listeners.
func (r reader) assembleGateway(key Key) {
	old := r.gateways[key.Name]
	var next *ingress.Gateway
	if f := r.frames[key.Name]; f != nil {
		next = r.assemble(key.Name, f, old)
	}
	if next == old {
		return
	}
	r.gateways[key.Name] = next
	if next == nil {
		delete(r.gateways, key.Name)
	}
	r.store.notify(func(w *watcher) { w.gateways.add(key.Name) })
	if cluster := r.store.cluster; r.onMachines() && cluster != nil && (old == nil || next == nil) {
		cluster.mark(writeStatus, key)
	}
}

// assemble returns old if nothing has changed, and nil for a Gateway that is not accepted.
func (r reader) assemble(name traffic.Name, f *frame, old *ingress.Gateway) *ingress.Gateway {
	before := valueOr(old, ingress.Gateway{})
	g := &ingress.Gateway{
		Name:              name,
		Cluster:           r.cluster,
		Addresses:         r.addresses(name, f),
		BackendTLS:        r.backendTLS[name],
		ClientCertificate: reuse(before.ClientCertificate, f.clientCertificate),
		Edge:              f.edge,
		AccessLog:         f.accessLog,
	}
	g.Edge.Default = reuse(before.Edge.Default, f.edge.Default)
	g.PortNumbers = slices.AppendSeq(g.PortNumbers, maps.Keys(f.ports))
	slices.Sort(g.PortNumbers)
	for _, number := range g.PortNumbers {
		var previous *ingress.Port
		i, found := slices.BinarySearchFunc(before.Ports, number, func(p *ingress.Port, n uint16) int { return cmp.Compare(p.Number, n) })
		if found {
			previous = before.Ports[i]
		}
		if p := r.assemblePort(f.ports[number], previous); p != nil {
			g.Ports = append(g.Ports, p)
		}
		for _, l := range f.ports[number].listeners {
			if !l.unserved.ok() && l.hostname != "" {
				g.AwaitedHosts = append(g.AwaitedHosts, l.hostname)
			}
		}
	}
	if !f.refusal.ok() {
		return nil
	}
	if old != nil && slices.Equal(old.Ports, g.Ports) && reflect.DeepEqual(old, g) {
		return old
	}
	return g
}

// reuse returns old if it equals next.
func reuse[T any](old, next *T) *T {
	if reflect.DeepEqual(old, next) {
		return old
	}
	return next
}

func (r reader) addresses(name traffic.Name, f *frame) (addresses []string) {
	if !r.onMachines() {
		return valueOr(read[Deployment](r, Key{deployment, name}), Deployment{}).Addresses
	}
	for _, address := range f.spec.Addresses {
		if address.Value != "" {
			addresses = append(addresses, address.Value)
		}
	}
	return addresses
}

// assemblePort returns nil if no listener of the port is served.
func (r reader) assemblePort(p *port, old *ingress.Port) *ingress.Port {
	before := valueOr(old, ingress.Port{})
	previous := make(map[string]*ingress.Listener, len(before.Listeners))
	for _, l := range before.Listeners {
		previous[l.Name] = l
	}
	next := &ingress.Port{Number: p.number, Clients: reuse(before.Clients, p.clients)}
	for _, l := range p.listeners {
		if l.unserved.ok() {
			next.Listeners = append(next.Listeners, r.assembleListener(l, p, previous[l.id.String()]))
		}
	}
	switch {
	case len(next.Listeners) == 0:
		return nil
	case next.Clients == before.Clients && slices.Equal(next.Listeners, before.Listeners):
		return old
	}
	return next
}

func (r reader) assembleListener(l *listener, p *port, old *ingress.Listener) *ingress.Listener {
	next := &ingress.Listener{Name: l.id.String(), Protocol: l.protocol, Hostname: l.hostname, Certificates: l.certificates}
	if t := r.tables[l.id]; t != nil {
		wasComplete := len(t.truncated) == 0
		t.refresh(l.hostname, p)
		if wasComplete != (len(t.truncated) == 0) {
			r.mark(writeStatus, l.id.owner)
		}
		if l.closed.ok() {
			next.Hosts, next.Streams = t.hosts, t.streams
		}
	}
	same := old != nil && old.Protocol == next.Protocol && old.Hostname == next.Hostname && slices.Equal(old.Certificates, next.Certificates)
	if same && slices.Equal(old.Hosts, next.Hosts) && slices.Equal(old.Streams, next.Streams) {
		return old
	}
	return next
}

// String returns the value of [ingress.Listener.Name].
func (id listenerID) String() string {
	if id.owner.Kind == Gateway {
		return id.name
	}
	return id.owner.Name.String() + "/" + id.name
}
