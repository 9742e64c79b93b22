package kinds_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/federator/federator/catalog/raftprotocol"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/replica/builtin"
)

func ingressDocument(kind, spec string) string {
	return fmt.Sprintf("---\napiVersion: gateway.networking.k8s.io/v1\nkind: %s\nmetadata: {name: a, namespace: shop}\nspec: {%s}\n", kind, spec)
}

func gatewayListening(listener string) string {
	return ingressDocument("Gateway", "gatewayClassName: federator, listeners: [{name: a, port: 443, "+listener+"}]")
}

func TestMistakesInTheObjectsOfGateways(t *testing.T) {
	const toWeb = "rules: [{backendRefs: [{name: web, port: 80}]}]"
	policy := func(validation string) string {
		return ingressDocument("BackendTLSPolicy", "targetRefs: [{group: '', kind: Service, name: web}], validation: {hostname: a, "+validation+"}")
	}
	for _, c := range []struct{ text, want string }{
		{ingressDocument("Gateway", "gatewayClassName: istio, listeners: []"), "gatewayClassName: expected federator"},
		{ingressDocument("Gateway", "gatewayClassName: federator, listeners: []"), "listeners: expected at least one"},
		{gatewayListening("protocol: UDP"), "listeners[0].protocol: expected HTTP"},
		{gatewayListening("protocol: HTTP, hostnam: a"), "hostnam"},
		{gatewayListening("protocol: HTTP, hostname: 192.0.2.1"), "listeners[0].hostname: expected a host name"},
		{gatewayListening("protocol: TCP, hostname: a"), "a TCP listener has no host name"},
		{gatewayListening("protocol: HTTPS"), "listeners[0].tls: a listener of protocol HTTPS requires"},
		{gatewayListening("protocol: HTTPS, tls: {mode: Passthrough}"), "an HTTPS listener terminates TLS"},
		{gatewayListening("protocol: HTTPS, tls: {certificateRefs: [{name: ../key}]}"),
			"certificateRefs[0].name: expected the name of an object"},
		{gatewayListening("protocol: HTTP}, {name: a, port: 80, protocol: HTTP"), "another listener is already named"},
		{gatewayListening("protocol: HTTP}, {name: b, port: 443, protocol: TCP"), "already has this port and host name"},
		{gatewayListening("protocol: HTTP, allowedRoutes: {namespaces: {from: Selector}}"), "from: Selector requires this field"},
		{gatewayListening("protocol: HTTP, filters: {requests: [" + externalAuthFilter + "]}"), "listeners[0].filters: federator does not support"},
		{ingressDocument("ListenerSet", "parentRef: {name: a}, listeners: [{name: a, port: 80, protocol: HTTP, filters: {}}]"),
			"listeners[0].filters: federator does not support"},
		{ingressDocument("Gateway", "gatewayClassName: federator, addresses: [{routability: Cluster}], listeners: [{name: a, port: 80, protocol: HTTP}]"),
			"addresses[0].routability: federator does not support"},
		{onGateway(withFilter(strings.Replace(externalAuthFilter, "maxSize: 9", "maxSize: 65536", 1))),
			"maxSize: expected a number from 0 to 65535, found 65536"},
		{onGateway(withFilter(strings.Replace(externalAuthFilter, "maxSize: 9", "maxSize: -1", 1))),
			"maxSize: expected a number from 0 to 65535, found -1"},
		{ingressDocument("ListenerSet", "listeners: [{name: a, port: 80, protocol: HTTP}]"), "parentRef.name: expected the name"},
		{ingressDocument("TCPRoute", "parentRefs: [{group: '', kind: Service, name: a}], "+toWeb), "expected a Gateway or a ListenerSet"},
		{ingressDocument("TCPRoute", "parentRefs: [{name: a}], rules: [{}]"), "backendRefs: expected at least one"},
		{ingressDocument("TLSRoute", "parentRefs: [{name: a}], hostnames: [A.com], "+toWeb), "hostnames[0]: expected a host name"},
		{ingressDocument("HTTPRoute", "parentRefs: [{name: a}], hostnames: ['*'], "+toWeb), "hostnames[0]: expected a host name"},
		{ingressDocument("HTTPRoute", "parentRefs: [{name: a}], rules: [{filters: [{type: CORS, cors: {allowOrigins: [a.com]}}]}]"),
			"allowOrigins[0]"},
		{policy(""), "expected either caCertificateRefs or wellKnownCACertificates"},
		{policy("caCertificateRefs: [{group: '', kind: Secret, name: ca}]"), "expected a ConfigMap"},
	} {
		if found := fmt.Sprint(load(c.text).Errors); !strings.Contains(found, c.want) {
			t.Errorf("expected %q, found %s in:\n%s", c.want, found, c.text)
		}
	}
}

func TestOnlyWhatConcernsGatewaysRequiresTheirProtocol(t *testing.T) {
	const service = "{group: '', kind: Service, name: a}"
	grant := func(from, to string) string {
		return ingressDocument("ReferenceGrant",
			"from: [{group: gateway.networking.k8s.io, namespace: b, kind: "+from+"}], to: [{group: '', kind: "+to+"}]")
	}
	for text, want := range map[string]int{
		gatewayListening("protocol: HTTP"):                                               raftprotocol.Ingress,
		ingressDocument("HTTPRoute", "parentRefs: ["+service+", {name: a}]"):             raftprotocol.Ingress,
		ingressDocument("HTTPRoute", "parentRefs: ["+service+"], hostnames: [gateways]"): raftprotocol.Traffic,
		grant("HTTPRoute", "Service"):                                                    raftprotocol.Traffic,
		grant("HTTPRoute", "Secret"):                                                     raftprotocol.Ingress,
		grant("TCPRoute", "Service"):                                                     raftprotocol.Ingress,
	} {
		l := load(text)
		if len(l.Objects) != 1 || l.Objects[0].Kind.StoredAs.ProtocolFor(l.Objects[0].Spec) != want {
			t.Errorf("expected protocol %d, found the errors %v or another one in:\n%s", want, l.Errors, text)
		}
	}
}

func TestAChartsObjectsForGatewaysAreReadOnlyBesideOneOfOurClass(t *testing.T) {
	chart := ingressDocument("HTTPRoute", "parentRefs: [{name: a}, {group: '', kind: Service, name: a}]") +
		ingressDocument("GRPCRoute", "parentRefs: [{name: a}], rules: [{}]") +
		ingressDocument("TCPRoute", "parentRefs: [{name: a}], rules: [{backendRefs: [{name: a}]}]") +
		ingressDocument("Gateway", "gatewayClassName: istio") + ingressDocument("GatewayClass", "")
	for text, want := range map[string]string{
		chart: "[httproute/shop/a] 9",
		chart + gatewayListening("protocol: HTTP"): "[httproute/shop/a grpcroute/shop/a tcproute/shop/a gateway/shop/a] 13",
	} {
		l := &kinds.Loader{Kinds: builtin.Kinds(), SkipOthers: true}
		l.Load("f", []byte(text), nil)
		if found := fmt.Sprint(l.Objects, l.Objects[0].Kind.StoredAs.ProtocolFor(l.Objects[0].Spec)); found != want || len(l.Errors) > 0 {
			t.Errorf("expected %s, found %s and the errors %v", want, found, l.Errors)
		}
	}
}

func TestWhatAGatewayOnAMachineIgnoresIsNotStored(t *testing.T) {
	l := load(ingressDocument("Gateway", "gatewayClassName: federator, infrastructure: {labels: {ignored: a}}, "+
		"listeners: [{name: a, port: 443, protocol: TLS, tls: {mode: Passthrough, options: {ignored: a}}}]"))
	if len(l.Objects) != 1 || len(l.Warnings) != 2 || strings.Contains(string(l.Objects[0].Spec), "ignored") {
		t.Errorf("expected two warnings, found %v and the errors %v", l.Warnings, l.Errors)
	}
}

// FuzzLoadGateway checks that the agent accepts every object for Gateways that was loaded, and that printing it
// loses nothing.
func FuzzLoadGateway(f *testing.F) {
	const selector = "namespaces: {from: Selector, selector: {matchLabels: {a: b}, matchExpressions: [{key: c, operator: In, values: [d]}]}}"
	const toWeb = "backendRefs: [{name: web, namespace: b, port: 80, weight: 2}]"
	f.Add(gatewayListening("protocol: HTTPS, hostname: '*.a.com', tls: {certificateRefs: [{name: a, namespace: b}], options: {a: b}}, " +
		"allowedRoutes: {kinds: [{kind: HTTPRoute}], " + selector + "}"))
	f.Add(ingressDocument("Gateway", "gatewayClassName: federator, addresses: [{type: Hostname, value: a}], allowedListeners: {"+selector+"}, "+
		"listeners: [{name: a, port: 1, protocol: TCP}], tls: {backend: {clientCertificateRef: {name: a}}, frontend: {default: {}, "+
		"perPort: [{port: 1, tls: {validation: {mode: AllowValidOnly, caCertificateRefs: [{group: '', kind: ConfigMap, name: a}]}}}]}}"))
	f.Add(ingressDocument("ListenerSet", "parentRef: {name: a}, listeners: [{name: a, port: 1, protocol: TLS, tls: {mode: Passthrough}}]"))
	f.Add(ingressDocument("TLSRoute", "parentRefs: [{name: a, port: 1}], hostnames: [a.com], rules: [{name: a, "+toWeb+"}]"))
	f.Add(ingressDocument("TCPRoute", "parentRefs: [{kind: ListenerSet, name: a, sectionName: b}], rules: [{"+toWeb+"}]"))
	f.Add(ingressDocument("HTTPRoute", "parentRefs: [{name: a, namespace: b}, {group: '', kind: Service, name: a}], hostnames: [a.com], rules: [{"+toWeb+
		", filters: [{type: CORS, cors: {allowOrigins: ['https://*.a.com'], allowMethods: [GET], allowHeaders: [a], "+
		"allowCredentials: true, maxAge: 1}}]}]"))
	f.Add(ingressDocument("ReferenceGrant", "from: [{group: gateway.networking.k8s.io, kind: Gateway, namespace: b}], "+
		"to: [{group: '', kind: Secret, name: a}]"))
	f.Add(ingressDocument("BackendTLSPolicy", "targetRefs: [{group: '', kind: Service, name: a, sectionName: b}], "+
		"validation: {hostname: a, wellKnownCACertificates: System, subjectAltNames: [{type: URI, uri: 'spiffe://a/b'}]}"))
	f.Fuzz(checkRoundTrip)
}
