package compile

import (
	"slices"

	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog/policy/gatewayapi"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/internal/brief"
)

// listenerID identifies a listener of a Gateway or a ListenerSet.
type listenerID struct {
	owner Key
	name  string
}

// socket is the part of a listener that decides which routes attach to it.
type socket struct {
	id         listenerID
	port       uint16
	hostname   string
	kinds      []traffic.Kind
	namespaces namespaceRule
	// opaque is true if the gateway forwards the client's bytes, and so adds no TLS for the backend.
	opaque bool
	// asksClients is true if the listener asks its clients for a certificate.
	asksClients bool
}

// listener is a listener with the verdicts on it.
type listener struct {
	socket
	protocol     ingress.Protocol
	certificates []ingress.Certificate
	// unserved says why Envoy does not get the listener. A listener with a refusal or a conflict has one.
	refusal, conflict, unresolved, unserved, overlap problem
	// closed is set if the listener has an unknown field, such as a filter that authorizes requests. Its status is then that of
	// a refused listener. But it keeps its host name and serves no route, because a refused listener would leave its requests
	// to one with a wider host name, to which the same routes may be attached.
	closed problem
}

// whyNotServed returns the problem of the condition Programmed.
func (l *listener) whyNotServed() problem {
	if l.unserved.ok() && !l.closed.ok() {
		return problemf(gateway.ListenerReasonInvalid, "%s", l.closed.message)
	}
	return l.unserved
}

func (l *listener) refuse(p problem) {
	l.refusal.or(p)
	l.unserved.or(problemf(gateway.ListenerReasonInvalid, "%s", p.message))
}

func (l *listener) conflictWith(p problem) {
	l.conflict, l.refusal, l.unserved = p, p, p
}

func (l *listener) usesTLS() bool { return l.protocol == ingress.HTTPS || l.protocol == ingress.TLS }

// routeKinds returns the kinds of routes that a protocol can serve.
func routeKinds(protocol ingress.Protocol) []traffic.Kind {
	switch protocol {
	case ingress.HTTP, ingress.HTTPS:
		return []traffic.Kind{traffic.HTTPRoute, traffic.GRPCRoute}
	case ingress.TLS:
		return []traffic.Kind{TLSRoute}
	case ingress.TCP:
		return []traffic.Kind{TCPRoute}
	}
	return nil
}

// newListener judges a listener by itself.
func (r reader) newListener(owner Key, spec *gateway.Listener) *listener {
	l := &listener{protocol: ingress.Protocol(spec.Protocol), socket: socket{
		id:         listenerID{owner, string(spec.Name)},
		port:       uint16(spec.Port),
		hostname:   string(valueOr(spec.Hostname, "")),
		namespaces: namespaceRule{own: owner.Namespace, from: gateway.NamespacesFromSame},
	}}
	if routeKinds(l.protocol) == nil {
		l.refuse(problemf(gateway.ListenerReasonUnsupportedProtocol, "expected the protocol HTTP, HTTPS, TLS or TCP, found %.100q", l.protocol))
		return l
	}
	l.allow(valueOr(spec.AllowedRoutes, gateway.AllowedRoutes{}))
	if errs := gatewayapi.ValidateListener(spec); len(errs) > 0 {
		l.refuse(problemf(gateway.ListenerReasonUnsupportedValue, "%s", brief.OneLine(errs...)))
		return l
	}
	if l.port == ingress.StatusPort {
		l.refuse(problemf(gateway.ListenerReasonPortUnavailable, "port %d serves the gateway's readiness and metrics; choose another", l.port))
	}
	terminates := spec.TLS != nil && valueOr(spec.TLS.Mode, gateway.TLSModeTerminate) == gateway.TLSModeTerminate
	l.opaque = !terminates && l.protocol != ingress.HTTP
	if terminates {
		r.addCertificates(l, spec.TLS.CertificateRefs)
	}
	if len(l.kinds) == 0 {
		l.unserved.or(problemf(gateway.ListenerReasonInvalid, "%s", l.unresolved.message))
	}
	return l
}

func (l *listener) allow(allowed gateway.AllowedRoutes) {
	if allowed.Namespaces != nil {
		l.namespaces.from, l.namespaces.selector = valueOr(allowed.Namespaces.From, gateway.NamespacesFromSame), allowed.Namespaces.Selector
	}
	if len(allowed.Kinds) == 0 {
		l.kinds = routeKinds(l.protocol)
	}
	for _, written := range allowed.Kinds {
		kind := traffic.Kind(written.Kind)
		switch {
		case valueOr(written.Group, gateway.GroupName) != gateway.GroupName || !slices.Contains(routeKinds(l.protocol), kind):
			l.unresolved.or(problemf(gateway.ListenerReasonInvalidRouteKinds,
				"a listener of protocol %s serves the kinds %v, and not %.100q", l.protocol, routeKinds(l.protocol), kind))
		case !slices.Contains(l.kinds, kind):
			l.kinds = append(l.kinds, kind)
		}
	}
}

// addCertificates leaves out the invalid ones. The listener is served as long as it has one.
func (r reader) addCertificates(l *listener, refs []gateway.SecretObjectReference) {
	var first problem
	for _, ref := range refs {
		certificate, p := r.certificate(l.id.owner, ref, traffic.Reason(gateway.ListenerReasonInvalidCertificateRef))
		first.or(p)
		if p.ok() && !slices.Contains(l.certificates, certificate) {
			l.certificates = append(l.certificates, certificate)
		}
	}
	l.unresolved.or(first)
	if len(l.certificates) == 0 {
		l.unserved.or(problemf(gateway.ListenerReasonInvalid, "%s", first.message))
	}
}

// port has the listeners that have claimed a port number. A listener keeps its claim while it lacks a certificate,
// so that a newer one cannot take its host name.
type port struct {
	number    uint16
	listeners []*listener
	claimed   set[string]
	// served are the host names of the listeners that are served.
	served  set[string]
	clients *ingress.ClientValidation
}

// sharePort reports whether two listeners can be told apart by their host names.
func sharePort(a, b *listener) bool {
	return a.protocol == ingress.HTTP && b.protocol == ingress.HTTP || a.usesTLS() && b.usesTLS()
}

// conflictOf says why a listener cannot join the listeners of a port, of which other is one. The messages do not name
// the other listener, which may be another tenant's.
func conflictOf(l, other *listener, hostnameTaken bool) problem {
	switch {
	case !sharePort(l, other):
		return problemf(gateway.ListenerReasonProtocolConflict, "another listener uses port %d for the protocol %s", l.port, other.protocol)
	case hostnameTaken:
		return problemf(gateway.ListenerReasonHostnameConflict, "another listener has the same host name on port %d", l.port)
	}
	return problem{}
}

// claim adds the listeners of one Gateway or ListenerSet to their ports. Earlier claims win. Listeners of the same
// object that conflict all lose.
func (f *frame) claim(listeners []*listener) {
	var candidates []*listener
	for _, l := range listeners {
		if p := f.ports[l.port]; p != nil && l.refusal.ok() {
			if conflict := conflictOf(l, p.listeners[0], p.claimed.has(l.hostname)); !conflict.ok() {
				l.conflictWith(conflict)
			}
		}
		if l.refusal.ok() {
			candidates = append(candidates, l)
		}
	}
	for _, l := range candidates {
		var conflict problem
		for _, other := range candidates {
			if other != l && other.port == l.port {
				conflict.or(conflictOf(l, other, other.hostname == l.hostname))
			}
		}
		switch {
		case !conflict.ok():
			l.conflictWith(conflict)
		case f.claims == MaxListeners:
			l.refuse(problemf(gateway.ListenerEntryReasonTooManyListeners, "the Gateway already has %d listeners", MaxListeners))
		default:
			f.addToPort(l)
		}
	}
}

func (f *frame) addToPort(l *listener) {
	if f.ports[l.port] == nil {
		f.ports[l.port] = &port{number: l.port}
	}
	p := f.ports[l.port]
	p.listeners = append(p.listeners, l)
	p.claimed.add(l.hostname)
	f.claims++
}

// validateClients applies the Gateway's validation of client certificates to the HTTPS listeners of a port.
func (r reader) validateClients(owner Key, p *port, frontend *gateway.FrontendTLSConfig) {
	if frontend == nil || !slices.ContainsFunc(p.listeners, func(l *listener) bool { return l.protocol == ingress.HTTPS }) {
		return
	}
	validation := frontend.Default.Validation
	for _, own := range frontend.PerPort {
		if own.Port == gateway.PortNumber(p.number) {
			validation = own.TLS.Validation
		}
	}
	if validation == nil {
		return
	}
	found := r.authorities(owner, validation.CACertificateRefs, traffic.Reason(gateway.ListenerReasonInvalidCACertificateKind))
	if found.found() {
		optional := validation.Mode == gateway.AllowInsecureFallback
		p.clients = &ingress.ClientValidation{Authorities: found.pem, AuthoritiesIn: found.file, Optional: optional}
	}
	for _, l := range p.listeners {
		if l.protocol != ingress.HTTPS {
			continue
		}
		l.asksClients = true
		l.unresolved.or(found.problem)
		if mode := validation.Mode; mode != "" && mode != gateway.AllowValidOnly && mode != gateway.AllowInsecureFallback {
			l.refuse(problemf(gateway.ListenerReasonUnsupportedValue, "the validation mode %.100q is not supported", mode))
		}
		if !found.found() {
			l.refuse(problemf(gateway.ListenerReasonNoValidCACertificate, "no CA can validate client certificates: %s", found.problem.message))
		}
	}
}

// finish finds the listeners that are served, and those whose certificates a browser may use for each other.
func (p *port) finish() {
	secure := map[string]*listener{}
	for _, l := range p.listeners {
		if l.unserved.ok() {
			p.served.add(l.hostname)
			if l.usesTLS() {
				secure[l.hostname] = l
			}
		}
	}
	overlap := problemf(gateway.ListenerReasonOverlappingHostnames, "the host name overlaps with that of another listener on port %d", p.number)
	for hostname, l := range secure {
		for name := range wider(hostname) {
			if other := secure[name]; other != nil {
				l.overlap, other.overlap = overlap, overlap
			}
		}
	}
}
