package gatewayapi

import (
	"math"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gateway "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/lists"
)

// This file validates Gateways, ListenerSets and BackendTLSPolicies. The counts are those of the CRDs.

const (
	maxListeners    = 64
	maxCertificates = 64
	maxList         = 16
	maxRouteKinds   = 8
	maxPolicyCAs    = 8
	maxAltNames     = 5
)

// Listeners converts the listeners of a ListenerSet, which have the fields of a Gateway's.
func Listeners(entries []gateway.ListenerEntry) []gateway.Listener {
	return lists.Map(entries, func(e gateway.ListenerEntry) gateway.Listener { return gateway.Listener(e) })
}

// ValidateGateway returns everything that is wrong with the spec of a Gateway in a file.
func ValidateGateway(spec *gateway.GatewaySpec) Problems {
	var c converter
	c.refuseUnimplemented(spec)
	c.listeners(spec.Listeners)
	if c.count("addresses", len(spec.Addresses), 0, maxList) {
		for i, address := range spec.Addresses {
			c.address(index("addresses", i), address)
		}
	}
	if allowed := spec.AllowedListeners; allowed != nil && allowed.Namespaces != nil {
		c.namespaces("allowedListeners.namespaces", allowed.Namespaces.From, allowed.Namespaces.Selector)
	}
	if spec.TLS != nil {
		c.gatewayTLS(spec.TLS)
	}
	if spec.Infrastructure != nil {
		c.warn("infrastructure", "takes effect only if you apply the Gateway with kubectl, because federator starts Envoy only on Kubernetes")
	}
	if spec.DefaultScope != "" && spec.DefaultScope != gateway.GatewayDefaultScopeNone {
		c.warn("defaultScope", "ignored, because federator has no default Gateways")
	}
	return c.Problems
}

// ValidateListenerSet returns everything that is wrong with the spec of a ListenerSet in a file.
func ValidateListenerSet(spec *gateway.ListenerSetSpec) Problems {
	var c converter
	ref := spec.ParentRef
	if valueOr(ref.Group, gateway.GroupName) != gateway.GroupName || valueOr(ref.Kind, "Gateway") != "Gateway" {
		c.fail("parentRef", "expected a Gateway of group %s", gateway.GroupName)
	}
	c.objectName("parentRef", ref.Namespace, ref.Name)
	c.refuseUnimplemented(spec)
	c.listeners(Listeners(spec.Listeners))
	return c.Problems
}

func (c *converter) refuseUnimplemented(spec any) {
	for _, field := range Unimplemented(spec) {
		c.fail(field, "federator does not support this field, and ignoring it could admit traffic; remove it")
	}
}

// DropIgnored removes the fields of which the validation warns that they are ignored. spec points to any spec.
func DropIgnored(spec any) {
	dropOptions := func(tls *gateway.ListenerTLSConfig) {
		if tls != nil {
			tls.Options = nil
		}
	}
	switch spec := spec.(type) {
	case *gateway.GatewaySpec:
		spec.Infrastructure = nil
		spec.DefaultScope = ""
		for _, l := range spec.Listeners {
			dropOptions(l.TLS)
		}
	case *gateway.ListenerSetSpec:
		for _, l := range spec.Listeners {
			dropOptions(l.TLS)
		}
	case *gateway.BackendTLSPolicySpec:
		spec.Options = nil
	}
}

// ValidateListener returns what is wrong with a listener of a supported protocol, apart from its references.
func ValidateListener(l *gateway.Listener) []error {
	var c converter
	c.listener("listener", l)
	return c.Errors
}

func (c *converter) listeners(listeners []gateway.Listener) {
	if !c.count("listeners", len(listeners), 1, maxListeners) {
		return
	}
	for i := range listeners {
		l := &listeners[i]
		at := index("listeners", i)
		c.listener(at, l)
		if slices.ContainsFunc(listeners[:i], func(earlier gateway.Listener) bool { return earlier.Name == l.Name }) {
			c.fail(at+".name", "another listener is already named %.100q", l.Name)
		}
		if slices.ContainsFunc(listeners[:i], func(earlier gateway.Listener) bool {
			return earlier.Port == l.Port && valueOr(earlier.Hostname, "") == valueOr(l.Hostname, "")
		}) {
			c.fail(at, "another listener already has this port and host name")
		}
		if l.TLS == nil {
			continue
		}
		for j, ref := range l.TLS.CertificateRefs {
			c.secretRef(index(at+".tls.certificateRefs", j), ref)
		}
		if len(l.TLS.Options) > 0 {
			c.warn(at+".tls.options", "ignored, because federator defines no options")
		}
	}
}

func (c *converter) listener(at string, l *gateway.Listener) {
	if !traffic.IsSubdomain(string(l.Name)) {
		c.fail(at+".name", "expected a name of lower-case letters, digits, '-' and '.', found %.100q", l.Name)
	}
	c.number(at+".port", int(l.Port), 1, math.MaxUint16)
	switch hostname := string(valueOr(l.Hostname, "")); {
	case hostname == "":
	case l.Protocol == gateway.TCPProtocolType:
		c.fail(at+".hostname", "a TCP listener has no host name; use the protocol TLS to route by SNI")
	case !traffic.IsHostname(hostname):
		c.fail(at+".hostname", `expected a host name in lower case, which may start with "*.", found %.100q`, hostname)
	}
	switch l.Protocol {
	case gateway.HTTPProtocolType, gateway.TCPProtocolType:
		if l.TLS != nil {
			c.fail(at+".tls", "a listener of protocol %s has no TLS; use the protocol HTTPS or TLS", l.Protocol)
		}
	case gateway.HTTPSProtocolType, gateway.TLSProtocolType:
		c.listenerTLS(at+".tls", l)
	default:
		c.fail(at+".protocol", "expected HTTP, HTTPS, TLS or TCP, found %.100q", l.Protocol)
	}
	if allowed := l.AllowedRoutes; allowed != nil {
		c.count(at+".allowedRoutes.kinds", len(allowed.Kinds), 0, maxRouteKinds)
		if allowed.Namespaces != nil {
			c.namespaces(at+".allowedRoutes.namespaces", allowed.Namespaces.From, allowed.Namespaces.Selector)
		}
	}
}

func (c *converter) listenerTLS(at string, l *gateway.Listener) {
	if l.TLS == nil {
		c.fail(at, "a listener of protocol %s requires this field", l.Protocol)
		return
	}
	switch mode := valueOr(l.TLS.Mode, gateway.TLSModeTerminate); {
	case mode == gateway.TLSModeTerminate:
		c.count(at+".certificateRefs", len(l.TLS.CertificateRefs), 1, maxCertificates)
	case mode != gateway.TLSModePassthrough:
		c.fail(at+".mode", "expected Terminate or Passthrough, found %.100q", mode)
	case l.Protocol == gateway.HTTPSProtocolType:
		c.fail(at+".mode", "an HTTPS listener terminates TLS; use the protocol TLS for Passthrough")
	}
}

func (c *converter) namespaces(at string, written *gateway.FromNamespaces, selector *metav1.LabelSelector) {
	switch from := valueOr(written, gateway.NamespacesFromSame); from {
	case gateway.NamespacesFromAll, gateway.NamespacesFromSame, gateway.NamespacesFromNone:
	case gateway.NamespacesFromSelector:
		if selector == nil {
			c.fail(at+".selector", "from: Selector requires this field")
		}
	default:
		c.fail(at+".from", "expected All, Same, Selector or None, found %.100q", from)
	}
	// The library reports any one of several invalid labels, and a status must be the same on every replica.
	if _, err := metav1.LabelSelectorAsSelector(selector); err != nil {
		c.fail(at+".selector", "expected valid names and values of labels, and the operators In, NotIn, Exists or DoesNotExist")
	}
}

func (c *converter) address(at string, address gateway.GatewaySpecAddress) {
	switch kind := valueOr(address.Type, gateway.IPAddressType); {
	case kind != gateway.IPAddressType && kind != gateway.HostnameAddressType:
		c.fail(at+".type", "expected IPAddress or Hostname, found %.100q", kind)
	case address.Value == "":
	case kind == gateway.HostnameAddressType && !traffic.IsSubdomain(address.Value):
		c.fail(at+".value", "expected a host name in lower case, found %.100q", address.Value)
	case kind == gateway.IPAddressType:
		if _, err := netip.ParseAddr(address.Value); err != nil {
			c.fail(at+".value", "expected an IP address, found %.100q", address.Value)
		}
	}
}

func (c *converter) gatewayTLS(tls *gateway.GatewayTLSConfig) {
	if tls.Backend != nil && tls.Backend.ClientCertificateRef != nil {
		c.secretRef("tls.backend.clientCertificateRef", *tls.Backend.ClientCertificateRef)
	}
	if tls.Frontend == nil {
		return
	}
	c.clientValidation("tls.frontend.default.validation", tls.Frontend.Default.Validation)
	if !c.count("tls.frontend.perPort", len(tls.Frontend.PerPort), 0, maxListeners) {
		return
	}
	for i, p := range tls.Frontend.PerPort {
		at := index("tls.frontend.perPort", i)
		c.port(at+".port", &p.Port)
		if slices.ContainsFunc(tls.Frontend.PerPort[:i], func(earlier gateway.TLSPortConfig) bool { return earlier.Port == p.Port }) {
			c.fail(at+".port", "another entry already has port %d", p.Port)
		}
		c.clientValidation(at+".tls.validation", p.TLS.Validation)
	}
}

func (c *converter) clientValidation(at string, v *gateway.FrontendTLSValidation) {
	if v == nil {
		return
	}
	if v.Mode != "" && v.Mode != gateway.AllowValidOnly && v.Mode != gateway.AllowInsecureFallback {
		c.fail(at+".mode", "expected AllowValidOnly or AllowInsecureFallback, found %.100q", v.Mode)
	}
	if c.count(at+".caCertificateRefs", len(v.CACertificateRefs), 1, 1) { // Envoy reads one file
		ref := v.CACertificateRefs[0]
		c.coreRef(at+".caCertificateRefs[0]", traffic.ConfigMap, ref.Group, ref.Kind)
		c.objectName(at+".caCertificateRefs[0]", ref.Namespace, ref.Name)
	}
}

func (c *converter) secretRef(at string, ref gateway.SecretObjectReference) {
	c.coreRef(at, traffic.Secret, valueOr(ref.Group, ""), valueOr(ref.Kind, "Secret"))
	c.objectName(at, ref.Namespace, ref.Name)
}

func (c *converter) coreRef(at string, expected traffic.Kind, group gateway.Group, kind gateway.Kind) {
	if group != "" || traffic.Kind(kind) != expected {
		c.fail(at+".kind", `expected a %s of group "", found kind %.100q of group %.100q`, expected, kind, group)
	}
}

// objectName checks a reference. On plain machines it becomes part of a path.
func (c *converter) objectName(at string, namespace *gateway.Namespace, name gateway.ObjectName) {
	if namespace != nil && !traffic.IsLabel(string(*namespace)) {
		c.fail(at+".namespace", "expected the name of a namespace, found %.100q", *namespace)
	}
	if !traffic.IsSubdomain(string(name)) {
		c.fail(at+".name", "expected the name of an object, without its namespace, found %.100q", name)
	}
}

// ValidateStreamParents checks the parents of a TLSRoute or a TCPRoute in a file.
func ValidateStreamParents(parents []gateway.ParentReference) []error {
	var c converter
	c.count("parentRefs", len(parents), 1, math.MaxInt)
	for i, ref := range parents {
		if !IsGateway(ref) {
			c.fail(index("parentRefs", i), "expected a Gateway or a ListenerSet of group %s", gateway.GroupName)
		}
		c.objectName(index("parentRefs", i), ref.Namespace, ref.Name)
	}
	return c.Errors
}

// TargetService converts the target of a BackendTLSPolicy. ok is false if it is not a Service or a ServiceImport.
func TargetService(ref gateway.LocalPolicyTargetReference) (isImport, ok bool) {
	return serviceType(ref.Group, ref.Kind)
}

// ValidateBackendTLS returns what is wrong with the validation of a BackendTLSPolicy, apart from its references.
func ValidateBackendTLS(v *gateway.BackendTLSPolicyValidation) []error {
	var c converter
	c.backendTLS(v)
	return c.Errors
}

// ValidateBackendTLSPolicy returns everything that is wrong with the spec of a BackendTLSPolicy in a file.
func ValidateBackendTLSPolicy(spec *gateway.BackendTLSPolicySpec) Problems {
	var c converter
	if c.count("targetRefs", len(spec.TargetRefs), 1, maxList) {
		for i, ref := range spec.TargetRefs {
			if _, ok := serviceType(ref.Group, ref.Kind); !ok {
				c.fail(index("targetRefs", i)+".kind", `expected a Service of group "" or a ServiceImport of group %s`, importGroup)
			}
			c.objectName(index("targetRefs", i), nil, ref.Name)
		}
	}
	c.backendTLS(&spec.Validation)
	refs := spec.Validation.CACertificateRefs
	if c.count("validation.caCertificateRefs", len(refs), 0, 1) && len(refs) == 1 { // Envoy reads one file
		c.coreRef("validation.caCertificateRefs[0]", traffic.ConfigMap, refs[0].Group, refs[0].Kind)
		c.objectName("validation.caCertificateRefs[0]", nil, refs[0].Name)
	}
	if len(spec.Options) > 0 {
		c.warn("options", "ignored, because federator defines no options")
	}
	return c.Problems
}

func (c *converter) backendTLS(v *gateway.BackendTLSPolicyValidation) {
	if !traffic.IsSubdomain(string(v.Hostname)) {
		c.fail("validation.hostname", "expected a host name in lower case, found %.100q", v.Hostname)
	}
	switch wellKnown := valueOr(v.WellKnownCACertificates, ""); {
	case (wellKnown == "") == (len(v.CACertificateRefs) == 0):
		c.fail("validation", "expected either caCertificateRefs or wellKnownCACertificates")
	case wellKnown != "" && wellKnown != gateway.WellKnownCACertificatesSystem:
		c.fail("validation.wellKnownCACertificates", "expected System, found %.100q", wellKnown)
	}
	c.count("validation.caCertificateRefs", len(v.CACertificateRefs), 0, maxPolicyCAs)
	if !c.count("validation.subjectAltNames", len(v.SubjectAltNames), 0, maxAltNames) {
		return
	}
	for i, name := range v.SubjectAltNames {
		isHostname := name.Type == gateway.HostnameSubjectAltNameType && name.URI == "" && traffic.IsHostname(string(name.Hostname))
		isURI := name.Type == gateway.URISubjectAltNameType && name.Hostname == "" && isAbsoluteURI(string(name.URI))
		if !isHostname && !isURI {
			c.fail(index("validation.subjectAltNames", i), "expected type Hostname with a host name, or type URI with an absolute URI")
		}
	}
}

func isAbsoluteURI(text string) bool {
	parsed, err := url.Parse(text)
	return err == nil && parsed.IsAbs() && len(text) <= 253 && !strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' })
}
