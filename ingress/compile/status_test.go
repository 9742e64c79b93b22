package compile

import (
	"fmt"
	"strings"
	"testing"
)

// scenario has objects, and what must become of them. A key of want that starts with an upper-case letter is an
// argument of [world.status], and any other one of [world.answer].
type scenario struct {
	objects []string
	want    map[string]string
}

func runScenarios(t *testing.T, scenarios map[string]scenario) {
	for name, s := range scenarios {
		t.Run(name, func(t *testing.T) {
			w := newWorld(s.objects...)
			for subject, want := range s.want {
				describe := w.answer
				if subject[0] >= 'A' && subject[0] <= 'Z' {
					describe = w.status
				}
				if found := describe(subject); found != want {
					t.Errorf("%s:\nexpected %s\nfound    %s", subject, want, found)
				}
			}
		})
	}
}

type expect = map[string]string

func objects(written ...string) []string { return written }

func gatewayWith(listeners ...string) string {
	return "Gateway gw: listeners: [{" + strings.Join(listeners, "}, {") + "}]"
}

func httpsWith(ref string) string {
	return "name: https, port: 443, protocol: HTTPS, tls: {certificateRefs: [{" + ref + "}]}"
}

func httpRoute(name, parent, more string) string {
	return fmt.Sprintf("HTTPRoute %s: parentRefs: [{%s}], %s", name, parent, more)
}

func pathTo(path, backend string) string {
	return fmt.Sprintf("{matches: [{path: {value: %s}}], backendRefs: [{%s}]}", path, backend)
}

const (
	plainHTTP   = "name: http, port: 80, protocol: HTTP"
	openHTTP    = plainHTTP + ", allowedRoutes: {namespaces: {from: All}}"
	passthrough = "name: tls, port: 443, protocol: TLS, tls: {mode: Passthrough}"
	plainTCP    = "name: tcp, port: 9000, protocol: TCP"
	toA         = "rules: [{backendRefs: [{name: a, port: 80}]}]"
	toGateway   = "name: gw, namespace: infra"

	notServed       = " Programmed=False/Invalid"
	badCertificate  = "[HTTP GRPC] 0 ResolvedRefs=False/InvalidCertificateRef" + notServed
	someListenerBad = "Accepted=True/ListenersNotValid"
	noValidListener = "Accepted=False/ListenersNotValid Programmed=False/ListenersNotValid"
)

// The names in these tables are those of the conformance tests whose expectations they have.

func TestStatusesOfGateways(t *testing.T) {
	clientCertificate := func(ref string) []string {
		return objects(gatewayWith(plainHTTP) + ", tls: {backend: {clientCertificateRef: {" + ref + "}}}")
	}
	badClientCertificate := expect{"Gateway gw": "ResolvedRefs=False/InvalidClientCertificateRef"}
	validating := func(ref, more string) []string {
		return objects(gatewayWith(plainHTTP, httpsWith("name: cert"), "name: other, port: 8443, protocol: HTTPS, tls: {certificateRefs: [{name: cert}]}") +
			", tls: {frontend: {default: {validation: {caCertificateRefs: [{group: '', " + ref + "}]" + more + "}}, perPort: [{port: 8443, tls: {}}]}}")
	}
	noCA := func(reason string) expect {
		return expect{
			"Gateway gw:https": "[HTTP GRPC] 0 Accepted=False/NoValidCACertificate ResolvedRefs=False/" + reason + notServed,
			"Gateway gw:http":  "[HTTP GRPC] 0 ok", "Gateway gw:other": "[HTTP GRPC] 0 ok", "x:443": "refused",
		}
	}
	runScenarios(t, map[string]scenario{
		"GatewayClassObservedGenerationBump": {
			objects("GatewayClass other: controllerName: example.com/other", "Gateway theirs: gatewayClassName: other, listeners: [{"+plainHTTP+"}]",
				httpRoute("r", "name: theirs", toA)),
			expect{"GatewayClass federator": "ok", "GatewayClass other": "none", "Gateway theirs": "none", "HTTPRoute r": "none"},
		},
		"GatewayObservedGenerationBump": {
			objects(gatewayWith(plainHTTP), "Gateway new: listeners: [{"+plainHTTP+"}]"),
			expect{"Gateway gw": "ok", "Gateway gw:http": "[HTTP GRPC] 0 ok", "Gateway new": "Programmed=False/Pending"},
		},
		"GatewayInvalidParametersRef": {
			objects(gatewayWith(plainHTTP) + ", infrastructure: {parametersRef: {group: example.com, kind: Other, name: x}}"),
			expect{"Gateway gw": "Accepted=False/InvalidParameters" + notServed, "x:80": "refused"},
		},
		"GatewayStaticAddresses": {
			objects(gatewayWith(plainHTTP) + ", addresses: [{type: example.com/other, value: x}, {value: 192.0.2.1}]"),
			expect{"Gateway gw": "Accepted=False/UnsupportedAddress" + notServed},
		},
		"GatewayOptionalAddressValue": {objects(gatewayWith(plainHTTP) + ", addresses: [{type: IPAddress}]"), expect{"Gateway gw": "ok"}},
		"GatewayListenerUnsupportedProtocol, alone": {
			objects(gatewayWith("name: udp, port: 53, protocol: UDP")),
			expect{"Gateway gw": "Accepted=False/ListenersNotValid" + notServed, "Gateway gw:udp": "[] 0 Accepted=False/UnsupportedProtocol" + notServed},
		},
		"GatewayListenerUnsupportedProtocol, with another": {
			objects(gatewayWith(plainHTTP, "name: udp, port: 80, protocol: UDP")),
			expect{"Gateway gw": someListenerBad, "Gateway gw:http": "[HTTP GRPC] 0 ok"},
		},
		"GatewayInvalidRouteKind, TLSRouteListenerPassthroughSupportedKinds": {
			objects(gatewayWith(plainHTTP+", allowedRoutes: {kinds: [{kind: Other}]}",
				"name: some, port: 81, protocol: HTTP, allowedRoutes: {kinds: [{kind: Other}, {kind: HTTPRoute}]}",
				passthrough+", allowedRoutes: {kinds: [{kind: TCPRoute}, {kind: TLSRoute}]}")),
			expect{
				"Gateway gw:http": "[] 0 ResolvedRefs=False/InvalidRouteKinds" + notServed,
				"Gateway gw:some": "[HTTP] 0 ResolvedRefs=False/InvalidRouteKinds",
				"Gateway gw:tls":  "[TLS] 0 ResolvedRefs=False/InvalidRouteKinds",
			},
		},
		"GatewayInvalidTLSConfiguration, missing": {
			objects(gatewayWith(httpsWith("name: missing"))),
			expect{"Gateway gw:https": badCertificate, "Gateway gw": someListenerBad + notServed + " ResolvedRefs=False/ListenersNotResolved"},
		},
		"GatewayInvalidTLSConfiguration, group":     {objects(gatewayWith(httpsWith("name: cert, group: x"))), expect{"Gateway gw:https": badCertificate}},
		"GatewayInvalidTLSConfiguration, kind":      {objects(gatewayWith(httpsWith("name: cert, kind: X"))), expect{"Gateway gw:https": badCertificate}},
		"GatewayInvalidTLSConfiguration, malformed": {objects(gatewayWith(httpsWith("name: broken"))), expect{"Gateway gw:https": badCertificate}},
		"GatewaySecretMissingReferenceGrant, GatewaySecretInvalidReferenceGrant": {
			objects(gatewayWith(httpsWith("name: cert, namespace: web")),
				grant("web/kind", "HTTPRoute", "infra", "Secret", ""), grant("web/from", "Gateway", "other", "Secret", ""),
				grant("web/to", "Gateway", "infra", "Service", ""), grant("web/name", "Gateway", "infra", "Secret", "other"),
				grant("other/place", "Gateway", "infra", "Secret", "")),
			expect{"Gateway gw:https": "[HTTP GRPC] 0 ResolvedRefs=False/RefNotPermitted" + notServed},
		},
		"GatewaySecretReferenceGrantAllInNamespace": {
			objects(gatewayWith(httpsWith("name: cert, namespace: web")), grant("web/g", "Gateway", "infra", "Secret", "")),
			expect{"Gateway gw:https": "[HTTP GRPC] 0 ok"},
		},
		"GatewaySecretReferenceGrantSpecific": {
			objects(gatewayWith(httpsWith("name: cert, namespace: web")), grant("web/g", "Gateway", "infra", "Secret", "cert")),
			expect{"Gateway gw:https": "[HTTP GRPC] 0 ok"},
		},
		"GatewayWithAttachedRoutes, GatewayWithAttachedRoutesWithPort8080": {
			objects(gatewayWith(plainHTTP+", hostname: a.com", "name: unused, port: 8080, protocol: HTTP", httpsWith("name: missing")),
				httpRoute("one", "name: gw, sectionName: http", toA), httpRoute("two", "name: gw, port: 80}, {name: gw, sectionName: http", toA),
				httpRoute("elsewhere", "name: gw, port: 80", "hostnames: [b.com], "+toA),
				httpRoute("unresolved", "name: gw, port: 443", "rules: [{backendRefs: [{name: missing, port: 80}]}]")),
			expect{
				"Gateway gw:http": "[HTTP GRPC] 2 ok", "Gateway gw:unused": "[HTTP GRPC] 0 ok",
				"Gateway gw:https":     strings.Replace(badCertificate, "0", "1", 1),
				"HTTPRoute elsewhere":  "gw Accepted=False/NoMatchingListenerHostname",
				"HTTPRoute unresolved": "gw ResolvedRefs=False/BackendNotFound",
			},
		},
		"GatewayModifyListeners": {
			objects(gatewayWith(plainHTTP, httpsWith("name: cert")), httpRoute("r", "name: gw", toA),
				gatewayWith(plainHTTP, "name: new, port: 81, protocol: HTTP")),
			expect{"Gateway gw:new": "[HTTP GRPC] 1 ok", "x:81": "r", "x:443": "refused"},
		},
		"GatewayTLSBackendClientCertificate":             {clientCertificate("name: cert"), expect{"Gateway gw": "ok"}},
		"GatewayInvalidTLSBackendConfiguration, missing": {clientCertificate("name: missing"), badClientCertificate},
		"GatewayInvalidTLSBackendConfiguration, group":   {clientCertificate("name: cert, group: x"), badClientCertificate},
		"GatewayInvalidTLSBackendConfiguration, kind":    {clientCertificate("name: cert, kind: X"), badClientCertificate},
		"GatewayInvalidTLSBackendConfiguration, broken":  {clientCertificate("name: broken"), badClientCertificate},
		"GatewayInvalidTLSBackendConfiguration, grant": {
			clientCertificate("name: cert, namespace: web"), expect{"Gateway gw": "ResolvedRefs=False/RefNotPermitted"},
		},
		"GatewayFrontendClientCertificateValidation": {validating("kind: ConfigMap, name: ca", ""), expect{"Gateway gw": "ok"}},
		"GatewayFrontendClientCertificateValidationInsecureFallback": {
			validating("kind: ConfigMap, name: ca", ", mode: AllowInsecureFallback"),
			expect{"Gateway gw": "InsecureFrontendValidationMode=True/ConfigurationChanged"},
		},
		"GatewayFrontendInvalidDefaultClientCertificateValidation": {validating("kind: ConfigMap, name: missing", ""), noCA("InvalidCACertificateRef")},
		"GatewayInvalidFrontendClientCertificateValidation, kind":  {validating("kind: Service, name: ca", ""), noCA("InvalidCACertificateKind")},
		"GatewayInvalidFrontendClientCertificateValidation, grant": {validating("kind: ConfigMap, name: ca, namespace: web", ""), noCA("RefNotPermitted")},
		"listeners of one Gateway that conflict all lose": {
			objects(gatewayWith(plainHTTP, "name: tcp, port: 80, protocol: TCP", httpsWith("name: cert"), passthrough,
				"name: fine, port: 81, protocol: HTTP")),
			expect{
				"Gateway gw": someListenerBad, "x:80": "refused", "x:443": "refused", "x:81": "404",
				"Gateway gw:http": "[HTTP GRPC] 0 " + conflicted("Protocol"), "Gateway gw:tcp": "[TCP] 0 " + conflicted("Protocol"),
				"Gateway gw:https": "[HTTP GRPC] 0 " + conflicted("Hostname"), "Gateway gw:tls": "[TLS] 0 " + conflicted("Hostname"),
			},
		},
		"the status port is not available": {
			objects(gatewayWith(plainHTTP, "name: status, port: 27445, protocol: TCP")),
			expect{"Gateway gw:status": "[TCP] 0 Accepted=False/PortUnavailable" + notServed},
		},
		"overlapping host names of TLS": {
			objects(gatewayWith(httpsWith("name: cert")+", hostname: '*.a.com'", passthrough+", hostname: x.a.com",
				"name: apart, port: 443, protocol: TLS, hostname: a.com, tls: {certificateRefs: [{name: cert}]}")),
			expect{"Gateway gw:tls": "[TLS] 0 OverlappingTLSConfig=True/OverlappingHostnames", "Gateway gw:apart": "[TLS] 0 ok"},
		},
	})
}

func conflicted(what string) string {
	return strings.ReplaceAll("Accepted=False/# Programmed=False/# Conflicted=True/#", "#", what+"Conflict")
}

func TestStatusesOfRoutes(t *testing.T) {
	gw := gatewayWith(plainHTTP, passthrough+", hostname: '*.a.com'", plainTCP)
	// The backends of all kinds of routes have the same verdicts.
	backend := func(ref string, more ...string) []string {
		rules := "rules: [{backendRefs: [{" + ref + "}]}]"
		return append(more, gw, httpRoute("r", "name: gw", rules), "GRPCRoute r: parentRefs: [{name: gw}], hostnames: [grpc], "+rules,
			"TLSRoute r: parentRefs: [{name: gw}], hostnames: [x.a.com], "+rules, "TCPRoute r: parentRefs: [{name: gw}], "+rules)
	}
	all := func(status, answer string) expect {
		return expect{
			"HTTPRoute r": status, "GRPCRoute r": status, "TLSRoute r": status, "TCPRoute r": status,
			"x:80": answer, "grpc:80": answer, "x.a.com:443": answer, "x:9000": answer,
		}
	}
	grants := func(name string) (all []string) {
		for _, kind := range []string{"HTTPRoute", "GRPCRoute", "TLSRoute", "TCPRoute"} {
			all = append(all, grant("web/"+strings.ToLower(kind), kind, "infra", "Service", name))
		}
		return all
	}
	refused := func(reason string) expect {
		return expect{"HTTPRoute r": "gw Accepted=False/" + reason, "Gateway gw:http": "[HTTP GRPC] 0 ok", "x:80": "404"}
	}
	runScenarios(t, map[string]scenario{
		"SimpleSameNamespace":          {backend("name: a, port: 80"), all("gw ok", "r")},
		"InvalidBackendRefNonexistent": {backend("name: missing, port: 80"), all("gw ResolvedRefs=False/BackendNotFound", "500")},
		"InvalidBackendRefUnknownKind": {backend("name: a, port: 80, group: x, kind: Other"), all("gw ResolvedRefs=False/InvalidKind", "500")},
		"InvalidCrossNamespaceBackendRef": {
			backend("name: a, namespace: web, port: 80"), all("gw ResolvedRefs=False/RefNotPermitted", "500"),
		},
		"InvalidReferenceGrant":  {backend("name: a, namespace: web, port: 80", grants("b")...), all("gw ResolvedRefs=False/RefNotPermitted", "500")},
		"ReferenceGrant":         {backend("name: a, namespace: web, port: 80", grants("a")...), all("gw ok", "r")},
		"a port that is missing": {backend("name: a, port: 81"), all("gw ResolvedRefs=False/BackendNotFound", "500")},
		"one of several ports":   {backend("name: a"), all("gw ResolvedRefs=False/BackendNotFound", "500")},
		"a ServiceImport":        {backend("name: global, group: multicluster.x-k8s.io, kind: ServiceImport"), all("gw ok", "r")},
		"HTTPRoutePartiallyInvalidViaInvalidReferenceGrant": {
			objects(gw, httpRoute("r", "name: gw", "rules: ["+pathTo("/v2", "name: b, namespace: web, port: 80")+", "+pathTo("/", "name: a, port: 80")+"]")),
			expect{"HTTPRoute r": "gw ResolvedRefs=False/RefNotPermitted", "x:80/v2": "500", "x:80/": "r"},
		},
		"HTTPRouteNoBackendRefs":                           {objects(gw, httpRoute("r", "name: gw", "rules: [{}]")), expect{"HTTPRoute r": "gw ok", "x:80": "500"}},
		"HTTPRouteInvalidParentRefNotMatchingListenerPort": {objects(gw, httpRoute("r", "name: gw, port: 81", toA)), refused("NoMatchingParent")},
		"HTTPRouteInvalidParentRefNotMatchingSectionName":  {objects(gw, httpRoute("r", "name: gw, sectionName: x", toA)), refused("NoMatchingParent")},
		"HTTPRouteInvalidParentRefSectionNameNotMatchingPort": {
			objects(gw, httpRoute("r", "name: gw, sectionName: http, port: 443", toA)), refused("NoMatchingParent"),
		},
		"HTTPRouteDisallowedKind": {objects(gw, httpRoute("r", "name: gw, sectionName: tls", toA)), refused("NotAllowedByListeners")},
		"HTTPRouteInvalidCrossNamespaceParentRef": {
			objects(gw, httpRoute("web/r", toGateway, toA)), expect{"HTTPRoute web/r": "gw Accepted=False/NotAllowedByListeners", "x:80": "404"},
		},
		"HTTPRouteCrossNamespace": {
			objects(gatewayWith(plainHTTP+", allowedRoutes: {namespaces: {from: Selector, selector: {matchLabels: {team: web}}}}",
				"name: named, port: 81, protocol: HTTP, allowedRoutes: {namespaces: {from: Selector, selector: {matchLabels: {"+nameLabel+": infra}}}}"),
				httpRoute("own", "name: gw", toA), httpRoute("web/r", toGateway, toA)),
			expect{"HTTPRoute web/r": "gw ok", "x:80": "r", "x:81": "own"},
		},
		"HTTPRouteMultipleGateways": {
			objects(gw, "Gateway second: listeners: [{"+plainHTTP+"}]",
				httpRoute("r", "name: gw}, {name: a, group: '', kind: Service}, {name: absent}, {name: second", toA)),
			expect{"HTTPRoute r": "gw ok, second ok"},
		},
		"TLSRouteInvalidNoMatchingListener, TLSRouteInvalidNoMatchingListenerHostname, TCPRouteInvalidNonTCPListener": {
			objects(gw, "TLSRoute protocol: parentRefs: [{name: gw, port: 80}], hostnames: [x.a.com], "+toA,
				"TLSRoute section: parentRefs: [{name: gw, sectionName: x}], hostnames: [x.a.com], "+toA,
				"TLSRoute host: parentRefs: [{name: gw}], hostnames: [a.com], "+toA, "TCPRoute r: parentRefs: [{name: gw, port: 80}], "+toA),
			expect{
				"TLSRoute protocol": "gw Accepted=False/NotAllowedByListeners", "TLSRoute section": "gw Accepted=False/NoMatchingParent",
				"TLSRoute host": "gw Accepted=False/NoMatchingListenerHostname", "TCPRoute r": "gw Accepted=False/NotAllowedByListeners",
				"Gateway gw:tls": "[TLS] 0 ok",
			},
		},
		"TCPRouteMultipleRoutesAttachment": {
			objects(gw, "TCPRoute older: parentRefs: [{name: gw}], "+toA, "TCPRoute newer: parentRefs: [{name: gw}], "+toA),
			expect{"TCPRoute newer": "gw ok", "Gateway gw:tcp": "[TCP] 2 ok", "x:9000": "older"},
		},
		"TLSRouteMixedTerminationSameNamespace, TLSRouteListenerTerminateSupportedKinds": {
			objects(gatewayWith(passthrough+", hostname: a.com",
				"name: ends, port: 443, protocol: TLS, hostname: b.com, tls: {certificateRefs: [{name: cert}]}"),
				"TLSRoute a: parentRefs: [{name: gw}], hostnames: [a.com], "+toA, "TLSRoute b: parentRefs: [{name: gw}], hostnames: [b.com], "+toA),
			expect{"Gateway gw:tls": "[TLS] 1 ok", "Gateway gw:ends": "[TLS] 1 ok", "a.com:443": "a", "b.com:443": "b"},
		},
	})
}

func TestStatusesOfListenerSets(t *testing.T) {
	allowing := func(namespaces string) string {
		return gatewayWith(plainHTTP+", hostname: gw.com") + ", allowedListeners: {namespaces: {" + namespaces + "}}"
	}
	set := func(name string, listeners ...string) string {
		return "ListenerSet " + name + ": parentRef: {" + toGateway + "}, listeners: [{" + strings.Join(listeners, "}, {") + "}]"
	}
	on := func(hostname string) string {
		return "name: " + hostname + ", port: 80, protocol: HTTP, hostname: " + hostname + ".com"
	}
	two := []string{set("own", on("own")), set("web/other", on("other"))}
	const notAllowed = "Accepted=False/NotAllowed Programmed=False/NotAllowed"
	const toSet = "kind: ListenerSet, name: other, namespace: web"
	runScenarios(t, map[string]scenario{
		"ListenerSetDefaultNotAllowed":    {append(two, gatewayWith(plainHTTP)), expect{"Gateway gw": "ok", "ListenerSet own": notAllowed}},
		"ListenerSetAllowedNamespaceNone": {append(two, allowing("from: None")), expect{"Gateway gw": "ok", "ListenerSet own": notAllowed}},
		"ListenerSetAllowedNamespaceSame": {append(two, allowing("from: Same")), expect{
			"Gateway gw": "ok, 1 sets", "ListenerSet own": "ok", "ListenerSet own:own": "[HTTP GRPC] 0 ok", "ListenerSet web/other": notAllowed,
			"own.com:80": "404", "other.com:80": "refused",
		}},
		"ListenerSetAllowedNamespaceSelector": {
			append(two, allowing("from: Selector, selector: {matchLabels: {team: web}}")),
			expect{"Gateway gw": "ok, 1 sets", "ListenerSet own": notAllowed, "ListenerSet web/other": "ok"},
		},
		"ListenerSetAllowedRoutesNamespaces, ListenerSetRouteStatusScopedToParentRef, ListenerSetHTTPRouting": {
			append(two, allowing("from: All"), httpRoute("beside", toSet, toA), httpRoute("web/r", toSet, toA), httpRoute("ofgateway", "name: gw", toA)),
			expect{
				"HTTPRoute beside": "other Accepted=False/NotAllowedByListeners", "HTTPRoute web/r": "other ok",
				"ListenerSet web/other:other": "[HTTP GRPC] 1 ok", "other.com:80": "r", "gw.com:80": "ofgateway", "own.com:80": "404",
			},
		},
		"ListenerSetDualParentRefIndependence, ListenerSetGatewayParentSectionNameNotFound": {
			append(two, allowing("from: All"), httpRoute("r", "name: gw, sectionName: own}, {kind: ListenerSet, name: own, sectionName: own", toA)),
			expect{"HTTPRoute r": "gw Accepted=False/NoMatchingParent, own ok", "own.com:80": "r", "gw.com:80": "404"},
		},
		"ListenerSetAllowedRoutesSupportedKinds": {
			objects(allowing("from: All"), set("s", on("s")+", allowedRoutes: {kinds: [{kind: TLSRoute}]}")),
			expect{"ListenerSet s:s": "[] 0 ResolvedRefs=False/InvalidRouteKinds" + notServed},
		},
		"ListenerSetHostnameConflict": {
			objects(allowing("from: All"), set("z", on("gw"), on("shared")), set("yy", on("gw")), set("x", on("shared"), on("own")), set("w", on("shared"))),
			expect{
				"Gateway gw": "ok, 2 sets", "Gateway gw:http": "[HTTP GRPC] 0 ok",
				"ListenerSet z": someListenerBad, "ListenerSet yy": noValidListener, "ListenerSet x": someListenerBad, "ListenerSet w": noValidListener,
				"ListenerSet z:gw": "[HTTP GRPC] 0 " + conflicted("Hostname"), "ListenerSet z:shared": "[HTTP GRPC] 0 ok",
				"ListenerSet x:shared": "[HTTP GRPC] 0 " + conflicted("Hostname"),
			},
		},
		"ListenerSetProtocolConflict": {
			objects(allowing("from: All"), set("z", "name: tcp, port: 80, protocol: TCP"), set("yy", on("later"))),
			expect{
				"Gateway gw": "ok, 1 sets", "ListenerSet z": noValidListener, "ListenerSet yy": "ok",
				"ListenerSet z:tcp": "[TCP] 0 " + conflicted("Protocol"),
			},
		},
		"ListenerSetReferenceGrant": {
			objects(allowing("from: All"), grant("web/g", "ListenerSet", "infra", "Secret", ""), grant("web/h", "Gateway", "third", "Secret", ""),
				set("with", httpsWith("name: cert, namespace: web")+", hostname: a.com"), set("third/without", httpsWith("name: cert, namespace: web"))),
			expect{
				"ListenerSet with": "ok", "ListenerSet third/without": noValidListener,
				"ListenerSet third/without:https": "[HTTP GRPC] 0 ResolvedRefs=False/RefNotPermitted" + notServed,
			},
		},
		"a listener without its certificate keeps its host name": {
			objects(allowing("from: All"), set("first", httpsWith("name: missing")), set("web/second", httpsWith("name: cert"))),
			expect{"ListenerSet web/second:https": "[HTTP GRPC] 0 " + conflicted("Hostname"), "x:443": "refused"},
		},
		"the Gateway is not accepted": {
			append(two, allowing("from: All")+", addresses: [{type: Hostname, value: x}]"),
			expect{"ListenerSet own": "Accepted=False/ParentNotAccepted Programmed=False/ParentNotAccepted"},
		},
	})
}

func tlsPolicy(name, target, validation string) string {
	return fmt.Sprintf("BackendTLSPolicy %s: targetRefs: [{group: '', kind: Service, %s}], validation: {hostname: %s.com, %s}",
		name, target, name, validation)
}

const trustCA = "caCertificateRefs: [{group: '', kind: ConfigMap, name: ca}]"

func TestStatusesOfBackendTLSPolicies(t *testing.T) {
	with := func(policies ...string) []string {
		return append(policies, gatewayWith(plainHTTP), httpRoute("r", "name: gw", toA))
	}
	trusting := func(ref string) []string {
		return with(tlsPolicy("p", "name: a", "caCertificateRefs: [{group: '', "+ref+"}]"))
	}
	const noCA = "gw Accepted=False/NoValidCACertificate ResolvedRefs=False/"
	runScenarios(t, map[string]scenario{
		"BackendTLSPolicy, BackendTLSPolicyObservedGenerationBump": {
			with(tlsPolicy("p", "name: a", trustCA), tlsPolicy("unused", "name: b", trustCA)),
			expect{"BackendTLSPolicy p": "gw ok", "BackendTLSPolicy unused": "none"},
		},
		"BackendTLSPolicySANValidation": {
			with(tlsPolicy("p", "name: a", trustCA+", subjectAltNames: [{type: Hostname, hostname: a.com}, {type: URI, uri: 'spiffe://a/b'}]")),
			expect{"BackendTLSPolicy p": "gw ok"},
		},
		"BackendTLSPolicyInvalidCACertificateRef, missing": {
			trusting("kind: ConfigMap, name: missing"), expect{"BackendTLSPolicy p": noCA + "InvalidCACertificateRef", "HTTPRoute r": "gw ok"},
		},
		"BackendTLSPolicyInvalidCACertificateRef, malformed": {
			trusting("kind: ConfigMap, name: empty"), expect{"BackendTLSPolicy p": noCA + "InvalidCACertificateRef"},
		},
		"BackendTLSPolicyInvalidKind": {trusting("kind: Other, name: ca"), expect{"BackendTLSPolicy p": noCA + "InvalidKind"}},
		"BackendTLSPolicyConflictResolution": {
			with(tlsPolicy("z", "name: a", trustCA), tlsPolicy("yy", "name: a", trustCA),
				tlsPolicy("x", "name: a, sectionName: http", trustCA), tlsPolicy("w", "name: a, sectionName: http", trustCA),
				tlsPolicy("v", "name: a, sectionName: other", trustCA)),
			expect{
				"BackendTLSPolicy z": "gw ok", "BackendTLSPolicy yy": "gw Accepted=False/Conflicted",
				"BackendTLSPolicy x": "gw ok", "BackendTLSPolicy w": "gw Accepted=False/Conflicted",
				"BackendTLSPolicy v": "gw Accepted=False/TargetNotFound",
			},
		},
	})
}
