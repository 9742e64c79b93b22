package compile

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/test/support/must"
)

func TestRequestsMeetTheRuleThatTheSpecificationPrescribes(t *testing.T) {
	on := func(name, hostnames, path string) string {
		return httpRoute(name, "name: gw", "hostnames: ["+hostnames+"], rules: ["+pathTo(path, "name: a, port: 80")+"]")
	}
	runScenarios(t, map[string]scenario{
		"the host name comes before the path, and wider names follow": {
			objects(gatewayWith(plainHTTP), on("any", "", "/a/b/c"), on("wide", "'*.com'", "/a/b"), on("wide2", "'*.com'", "/z"), on("exact", "a.com", "/a"),
				on("last", "", "/")),
			expect{"a.com:80/a/b/c": "exact", "b.com:80/a/b/c": "wide", "com:80/a/b/c": "any", "a.com:80/z": "wide2", "a.com:80/y": "last"},
		},
		"the longer path, and then the older route": {
			objects(gatewayWith(plainHTTP), on("z", "", "/a"), on("y", "", "/a"), on("x", "", "/a/b")),
			expect{"x:80/a": "z", "x:80/a/b": "x", "x:80/ab": "404"},
		},
		"host names intersect": {
			objects(gatewayWith(plainHTTP+", hostname: '*.a.com'"), on("r", "'*.com', b.org", "/r"), on("s", "x.y.a.com, a.com", "/s")),
			expect{"x.a.com:80/r": "r", "x.y.a.com:80/r": "r", "x.y.a.com:80/s": "s", "x.a.com:80/s": "404", "a.com:80/s": "refused", "b.org:80/r": "refused"},
		},
		"a listener that changes its protocol takes the other routes": {
			objects(gatewayWith(passthrough), "TLSRoute r: parentRefs: [{name: gw}], "+toA, on("short", "", "/"), on("long", "", "/a"),
				"TLSRoute s: parentRefs: [{name: gw}], "+toA, gatewayWith("name: tls, port: 443, protocol: HTTP")),
			expect{"x:443/a": "long", "x:443/b": "short"},
		},
		"listeners are isolated": {
			objects(gatewayWith(plainHTTP, "name: narrow, port: 80, protocol: HTTP, hostname: '*.a.com'"),
				httpRoute("r", "name: gw, sectionName: http", "hostnames: [x.a.com, '*.com'], "+toA)),
			expect{"x.a.com:80": "404", "b.com:80": "r"},
		},
	})
}

// Envoy refuses a configuration that has a domain or a server name twice.
func TestAHostNameIsOnOnlyOneListenerOfAPort(t *testing.T) {
	w := newWorld(
		gatewayWith(httpsWith("name: cert")+", hostname: x.a.com", passthrough,
			"name: narrow, port: 443, protocol: TLS, hostname: '*.a.com', tls: {mode: Passthrough}"),
		httpRoute("r", "name: gw", toA),
		"TLSRoute r: parentRefs: [{name: gw}], hostnames: [x.a.com, y.a.com, '*.a.com', b.com], "+toA,
		"TLSRoute s: parentRefs: [{name: gw}], hostnames: [b.com], "+toA,
	)
	var found []string
	for _, l := range w.gateway().Port(443).Listeners {
		for _, h := range l.Hosts {
			found = append(found, l.Name+" "+h.Name)
		}
		for _, s := range l.Streams {
			found = append(found, l.Name+" "+s.Hostname)
		}
	}
	if want := []string{"https x.a.com", "tls b.com", "narrow *.a.com", "narrow y.a.com"}; !slices.Equal(found, want) {
		t.Errorf("expected %q, found %q", want, found)
	}
}

func TestABadObjectAffectsOnlyItself(t *testing.T) {
	gw, public := gatewayWith(openHTTP), httpRoute("public", "name: gw", toA)
	admin := func(more string) string {
		return httpRoute("web/r", toGateway, "rules: [{name: admin, matches: [{path: {value: /admin}}], backendRefs: [{name: a, port: 80}]"+more+"}, "+
			pathTo("/fine", "name: a, port: 80")+"]")
	}
	const dropped = "gw PartiallyInvalid=True/UnsupportedValue federator.dev/FullyApplied=False/UnsupportedValue"
	const failed = "gw " + PolicyFailed + "=True/InvalidPolicy"
	protect := func(section, spec string) string {
		return "EdgePolicy web/p: targetRefs: [{kind: HTTPRoute, name: r, sectionName: " + section + "}], " + spec
	}
	runScenarios(t, map[string]scenario{
		"a regular expression": {
			objects(gw, public, httpRoute("web/r", toGateway,
				"rules: [{matches: [{path: {type: RegularExpression, value: '/(a'}}, {path: {value: /b}}]}, "+pathTo("/fine", "name: a, port: 80")+"]")),
			expect{"HTTPRoute web/r": dropped, "x:80/a": "public", "x:80/b": "500", "x:80/fine": "r"},
		},
		"a match of an unknown type does not become a wider one": {
			objects(gw, public, httpRoute("web/r", toGateway, "rules: [{matches: [{path: {type: Other, value: /a}}]}]")),
			expect{"HTTPRoute web/r": "gw Accepted=False/UnsupportedValue", "x:80/a": "public", "Gateway gw:http": "[HTTP GRPC] 1 ok"},
		},
		"a filter that may authorize": {
			objects(gw, public, admin(", filters: [{type: ExtensionRef, extensionRef: {group: x, kind: Auth, name: auth}}]")),
			expect{"HTTPRoute web/r": dropped, "x:80/admin": "500", "x:80/fine": "r", "x:80/": "public"},
		},
		"a change of the Host header": {
			objects(gw, public, admin(", filters: [{type: RequestHeaderModifier, requestHeaderModifier: {add: [{name: Host, value: x}]}}]")),
			expect{"HTTPRoute web/r": dropped, "x:80/admin": "500"},
		},
		"an origin of CORS": {
			objects(gw, public, admin(", filters: [{type: CORS, cors: {allowOrigins: ['https://(']}}]")),
			expect{"HTTPRoute web/r": dropped, "x:80/admin": "500"},
		},
		"a host name": {
			objects(gw, public, httpRoute("web/r", toGateway, "hostnames: ['a.*.com'], "+toA)),
			expect{"HTTPRoute web/r": "gw Accepted=False/UnsupportedValue", "a.*.com:80": "public"},
		},
		"a valid edge policy": {
			objects(gw, public, admin(""), protect("admin", "clientAddresses: {allow: [10.0.0.0/8]}")),
			expect{"HTTPRoute web/r": "gw ok", "EdgePolicy web/p": "Accepted", "x:80/admin": "r"},
		},
		"an invalid edge policy": {
			objects(gw, public, admin(""), protect("admin", "clientAddresses: {allow: [nonsense]}")),
			expect{"HTTPRoute web/r": failed, "EdgePolicy web/p": "UnsupportedValue", "x:80/admin": "500", "x:80/fine": "r", "x:80/": "public"},
		},
		"API keys whose Secret is missing": {
			objects(gw, public, admin(""), protect("admin", "apiKeys: {sources: [{secret: missing}]}")),
			expect{"HTTPRoute web/r": failed, "x:80/admin": "500", "x:80/": "public"},
		},
		"an edge policy whose rule was renamed": {
			objects(gw, public, admin(""), protect("old", "clientAddresses: {allow: [10.0.0.0/8]}")),
			expect{"EdgePolicy web/p": "TargetNotFound", "x:80/admin": "500"},
		},
		"an invalid edge policy of the Gateway": {
			objects(gw, public, "EdgePolicy p: targetRefs: [{kind: Gateway, name: gw}], clientAddresses: {allow: [nonsense]}"),
			expect{"Gateway gw": PolicyFailed + "=True/InvalidPolicy", "x:80": "500"},
		},
		"an edge policy of another namespace": {
			objects(gw, public, "EdgePolicy web/p: targetRefs: [{kind: Gateway, name: gw}], clientAddresses: {allow: [nonsense]}"),
			expect{"Gateway gw": "ok", "x:80": "public"},
		},
	})
}

func TestOnlyKeyPairsThatEnvoyLoadsAreValid(t *testing.T) {
	_, edwards, _ := ed25519.GenerateKey(rand.Reader)
	mustStaple := pkix.Extension{Id: []int{1, 3, 6, 1, 5, 5, 7, 1, 24}, Value: []byte{0x30, 3, 2, 1, 5}}
	changed := func(key string, value []byte) *Secret {
		data := map[string][]byte{"tls.crt": validSecret().Data["tls.crt"], "tls.key": validSecret().Data["tls.key"]}
		data[key] = value
		return &Secret{Data: data}
	}
	chain := validSecret().Data["tls.crt"]
	for want, s := range map[string]*Secret{
		"lacks the key":               changed("tls.key", nil),
		"its unencrypted private key": changed("tls.key", renewedSecret().Data["tls.key"]),
		"certificate 2":               changed("tls.crt", slices.Concat(chain, encodeCertificate([]byte("broken")))),
		"more than":                   changed("tls.crt", slices.Repeat(chain, 500)),
		"at least 2048 bits":          newSecret(must.Get(rsa.GenerateKey(rand.Reader, 1024)), nil),
		"must be RSA":                 newSecret(edwards, nil),
		"neither a common name":       newSecret(newKey(), func(c *x509.Certificate) { c.Subject = pkix.Name{} }),
		"OCSP":                        newSecret(newKey(), func(c *x509.Certificate) { c.ExtraExtensions = []pkix.Extension{mustStaple} }),
	} {
		if parsed := parseSecret(s); parsed.pair != nil || !strings.Contains(parsed.problem, want) {
			t.Errorf("expected no key pair, and a problem with %q; found %q", want, parsed.problem)
		}
	}
	if pair := parseSecret(changed("tls.crt", slices.Concat([]byte("a comment\n"), chain))).pair; string(pair.Chain) != string(chain) {
		t.Errorf("expected only the certificate, found %s", pair.Chain)
	}
}

func TestARenewalChangesOnlyTheKeyPair(t *testing.T) {
	w := newWorld(gatewayWith(httpsWith("name: cert")), httpRoute("r", "name: gw", toA))
	if found := w.Expiries(); len(found) != 1 || !found[0].At.Equal(epoch.AddDate(1, 0, 0)) {
		t.Errorf("expected the end of one certificate, found %v", found)
	}
	before, pair, watch, statuses := w.gateway(), w.KeyPair(nameOf("cert")), w.Watch(), w.Cluster().Watch()
	watch.Take()
	statuses.Take()
	w.Cluster().SetSecret(nameOf("cert"), renewedSecret())
	<-watch.Changed()
	changes := watch.Take()
	if len(changes.Gateways) > 0 || !slices.Equal(changes.KeyPairs, []traffic.Name{nameOf("cert")}) || len(statuses.Take()) > 0 {
		t.Errorf("expected only the key pair to change, found %v", changes)
	}
	if w.gateway() != before || w.KeyPair(nameOf("cert")) == pair {
		t.Error("expected the same Gateway with another key pair")
	}
}

func TestOnlyPermittedSecretsAreRequestedAlsoBeforeTheSourceIsReady(t *testing.T) {
	store := New(Config{Cluster: testCluster})
	watch := store.Watch()
	for i, written := range objects(
		"GatewayClass federator: controllerName: "+ingress.ControllerName,
		gatewayWith(httpsWith("name: own}, {name: granted, namespace: web}, {name: private, namespace: web")),
		"Gateway theirs: gatewayClassName: other, listeners: [{"+httpsWith("name: theirs")+"}]",
		grant("web/g", "Gateway", "infra", "Secret", "granted"),
		"EdgePolicy p: targetRefs: [{kind: HTTPRoute, name: absent}], apiKeys: {sources: [{secret: keys1}, {secret: keys2}]}",
	) {
		put(store.Cluster(), i, written)
	}
	if found := fmt.Sprint(store.Cluster().Secrets()); found != "[infra/keys1 infra/keys2 infra/own web/granted]" {
		t.Errorf("found the Secrets %s", found)
	}
	if store.Ready() || len(watch.Take().Gateways) > 0 {
		t.Error("expected no changes before the source is ready")
	}
	store.Cluster().SetReady()
	<-watch.Changed()
	if g := store.Gateway(nameOf("gw")); !store.Ready() || len(watch.Take().Gateways) != 1 || len(g.Ports) != 0 || len(g.PortNumbers) != 1 {
		t.Errorf("expected a Gateway that keeps the number of its port, found %+v", g)
	}
}

func TestAListenerWithoutItsCertificateAwaitsItsHostName(t *testing.T) {
	w := newWorld(gatewayWith(plainHTTP+", hostname: b.example", httpsWith("name: absent")+", hostname: a.example"))
	if found := fmt.Sprint(w.gateway().AwaitedHosts); found != "[a.example]" {
		t.Errorf("found %s", found)
	}
}

func TestBackendTLSPoliciesApplyToPortsAndNeverFallBackToPlaintext(t *testing.T) {
	w := newWorld(gatewayWith(plainHTTP, plainTCP),
		httpRoute("r", "name: gw", "rules: [{backendRefs: [{name: a, port: 80}, {name: a, port: 443}]}]"),
		"TCPRoute r: parentRefs: [{name: gw}], rules: [{backendRefs: [{name: b, port: 80}]}]",
		tlsPolicy("whole", "name: a", trustCA), tlsPolicy("port", "name: a, sectionName: https", "wellKnownCACertificates: System"),
		tlsPolicy("tcp", "name: b", trustCA))
	of := func(port uint16) *ingress.BackendTLS {
		return w.gateway().BackendTLS[ingress.BackendPort{Service: nameOf("a"), Port: port}]
	}
	if len(w.gateway().BackendTLS) != 2 || of(80).Hostname != "whole.com" || of(80).Authorities != *validAuthority() ||
		of(443).Hostname != "port.com" || of(443).Authorities != "" {
		t.Errorf("found %+v and %+v among %d", of(80), of(443), len(w.gateway().BackendTLS))
	}
	w.Cluster().SetConfigMap(nameOf("ca"), nil)
	if of(80).Problem == "" || of(443).Problem != "" {
		t.Errorf("expected only the port without its CA to fail, found %+v and %+v", of(80), of(443))
	}
}

func TestTrafficPoliciesApplyToTheRulesOfAGateway(t *testing.T) {
	w := newWorld(gatewayWith(plainHTTP),
		httpRoute("r", "name: gw", "rules: [{name: own, matches: [{path: {value: /own}}], timeouts: {request: 1s}, backendRefs: [{name: a, port: 80}]}, "+
			pathTo("/", "name: a, port: 80")+"]"),
		"TrafficPolicy p: targetRefs: [{kind: Service, name: a}, {kind: HTTPRoute, name: r}], timeouts: {request: 2s}, retry: {attempts: 1}",
		"TrafficPolicy unrelated: targetRefs: [{kind: HTTPRoute, name: other}], timeouts: {request: 9s}")
	put(w.Operator(), 0, "TrafficPolicy p: targetRefs: [{kind: HTTPRoute, name: r}], retry: {attempts: 5}")
	for path, want := range map[string]time.Duration{"x:80/own": time.Second, "x:80/": 2 * time.Second} {
		if policy := ruleFor(w.gateway(), path).Policy; time.Duration(*policy.Timeouts.Request) != want || *policy.Retry.Attempts != 5 {
			t.Errorf("%s: expected a timeout of %s and the operator's retries, found %s and %d", path, want, policy.Timeouts.Request, *policy.Retry.Attempts)
		}
	}
	own := w.Cluster().origin(keyNamed("TrafficPolicy p"))
	if w.status("TrafficPolicy p") != "Accepted" || w.status("TrafficPolicy unrelated") != "none" || w.Judges(own, 0) || !w.Judges(own, 1) {
		t.Errorf("expected a verdict only on the reference to the route, found %+v", w.Cluster().Status(keyNamed("TrafficPolicy p")))
	}
}

func TestAnOperatorsGatewayHasFilesAndFederatedBackendsAndComesFirst(t *testing.T) {
	w := newWorld(gatewayWith(plainHTTP))
	put(w.Operator(), 0, gatewayWith(httpsWith("name: files"))+", addresses: [{type: Hostname, value: lb.example}], "+
		"tls: {frontend: {default: {validation: {caCertificateRefs: [{group: '', kind: ConfigMap, name: clients}]}}}}")
	put(w.Operator(), 0, httpRoute("r", "name: gw", "rules: [{backendRefs: [{name: global}]}]"))
	g := w.gateway()
	certificates, backend := g.Port(443).Listeners[0].Certificates, ruleFor(g, "x:443").Backends[0]
	if g.Cluster != "" || g.Addresses[0] != "lb.example" || certificates[0] != (ingress.Certificate{Secret: nameOf("files"), InFiles: true}) ||
		g.Port(443).Clients.AuthoritiesIn != nameOf("clients") || !backend.Import || backend.Port != 80 || backend.Problem != "" {
		t.Errorf("found %+v with %+v and %+v", g, certificates, backend)
	}
	if found := w.status("Gateway gw"); found != "Programmed=False/Invalid" {
		t.Errorf("expected the cluster's Gateway to say that it is hidden, found %s", found)
	}
	put(w.Operator(), 0, gatewayWith(httpsWith("name: ../../key")))
	if len(w.gateway().Ports) != 0 {
		t.Error("expected no listener for a certificate outside the directory")
	}
	w.Operator().Delete(keyNamed("Gateway gw"))
	if w.gateway().Cluster != testCluster || w.status("Gateway gw") != "ok" {
		t.Errorf("expected the cluster's Gateway again, found %s", w.status("Gateway gw"))
	}
}

// wideRoute has 64 matches for each of some host names.
func wideRoute(name string, hostnames ...string) string {
	var matches []string
	for i := range 64 {
		matches = append(matches, fmt.Sprintf("{path: {value: /%s/%02d}}", nameOf(name).Name, i))
	}
	return httpRoute(name, toGateway, fmt.Sprintf("hostnames: [%s], rules: [{matches: [%s], backendRefs: [{name: a, port: 80}]}]",
		strings.Join(hostnames, ", "), strings.Join(matches, ", ")))
}

func numbered(format string, from, count int) (all []string) {
	for i := range count {
		all = append(all, fmt.Sprintf(format, from+i))
	}
	return all
}

func TestANamespacePastItsLimitLosesOnlyItsNewestRoutes(t *testing.T) {
	w := newWorld(gatewayWith(openHTTP))
	fitting := MaxNamespaceMatches / (64 * 16)
	for i := range fitting + 1 {
		w.put(wideRoute(fmt.Sprint("web/r", i), numbered("h%d", i*16, 16)...))
	}
	w.put(httpRoute("other", "name: gw", "hostnames: [other], "+toA))
	last := fmt.Sprint("HTTPRoute web/r", fitting)
	if w.status(last) != "gw Accepted=False/LimitExceeded" || w.status("HTTPRoute web/r0") != "gw ok" || w.answer("other:80") != "other" {
		t.Errorf("expected only the newest route to be refused, found %s", w.status(last))
	}
	w.Cluster().Delete(keyNamed("HTTPRoute web/r0"))
	if w.status(last) != "gw ok" {
		t.Errorf("expected it to be accepted once there is room, found %s", w.status(last))
	}
}

func TestALargeRuleCountsForItsSize(t *testing.T) {
	headers := numbered("{name: h%d, value: "+strings.Repeat("a", 4096)+"}", 0, 16)
	filter := "filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [" + strings.Join(headers, ", ") + "]}}], backendRefs"
	w := newWorld(gatewayWith(openHTTP), strings.Replace(wideRoute("web/r", numbered("h%d", 0, 16)...), "backendRefs", filter, 1))
	if found := w.status("HTTPRoute web/r"); found != "gw Accepted=False/LimitExceeded" {
		t.Errorf("expected a route that would take 64 MiB in Envoy to be refused, found %s", found)
	}
}

func TestWildcardRoutesCannotMultiplyWithoutLimit(t *testing.T) {
	w := newWorld(gatewayWith(openHTTP))
	for i := range 64 {
		w.put(httpRoute(fmt.Sprint("r", i), "name: gw",
			"hostnames: ["+strings.Join(numbered("h%d", i*16, 16), ", ")+"], rules: ["+pathTo("/own", "name: a, port: 80")+"]"))
	}
	w.put(wideRoute("web/a"), wideRoute("web/b"))
	if found := w.status("Gateway gw:http"); found != "[HTTP GRPC] 66 ok" || w.answer("h0:80/b/63") != "b" {
		t.Errorf("expected all matches within the limit, found %s", found)
	}
	w.put(wideRoute("web/c"))
	if found := w.status("Gateway gw:http"); !strings.Contains(found, MatchesDropped) {
		t.Errorf("expected the listener to report the limit, found %s", found)
	}
	if w.answer("h0:80/own") != "r0" || w.answer("h0:80/c/00") != "404" || w.answer("x:80/c/00") != "c" {
		t.Error("expected only the inherited matches to be dropped")
	}
}

func TestListenersPastTheLimitAreRefused(t *testing.T) {
	w := newWorld()
	for i := range MaxListeners / 64 {
		w.put(fmt.Sprintf("ListenerSet s%d: parentRef: {name: gw}, listeners: [%s]", i,
			strings.Join(numbered("{name: l%[1]d, port: 80, protocol: HTTP, hostname: h%[1]d}", i*64, 64), ", ")))
	}
	w.put(gatewayWith(plainHTTP) + ", allowedListeners: {namespaces: {from: Same}}")
	if found := w.status("ListenerSet s15:l1023"); !strings.Contains(found, "Accepted=False/TooManyListeners") ||
		len(w.gateway().Port(80).Listeners) != MaxListeners {
		t.Errorf("expected the last listener to be refused, found %s", found)
	}
}

func TestReportsSayWhySomethingIsNotInEffect(t *testing.T) {
	w := newWorld(gatewayWith(plainHTTP, httpsWith("name: broken"), plainTCP),
		httpRoute("first", "name: gw, port: 80", toA), httpRoute("second", "name: gw, port: 80", toA), httpRoute("dark", "name: gw, port: 443", toA),
		httpRoute("lost", "name: gw, port: 81", toA), httpRoute("theirs", "name: other", toA),
		httpRoute("failing", "name: gw, port: 80",
			"hostnames: [a], rules: ["+pathTo("/a", "name: missing, port: 80")+", "+pathTo("/b", "name: a, port: 0")+"]"),
		"TCPRoute older: parentRefs: [{name: gw}], "+toA,
		"TCPRoute newer: parentRefs: [{name: gw}], rules: [{backendRefs: [{name: a, port: 80}, {name: missing, port: 80, weight: 0}]}]")
	want := map[string][]Finding{
		"federator": nil, "first": nil, "older": nil,
		"gw":      {{ListenerDown, "listener https is not served: Secret infra/broken cannot be used"}},
		"second":  {{Shadowed, "rule 1 of httproute/infra/first has the same match"}},
		"dark":    {{Shadowed, "it gets no traffic"}},
		"lost":    {{Rejected, "has no listener on port 81"}},
		"failing": {{BackendFails, "rule 1 fail: there is no Service infra/missing"}, {RequestsFail, "rule 2 is invalid, so its requests get status 500"}},
		"newer":   {{BackendUnusable, "there is no Service"}, {Shadowed, "tcproute/infra/older has the same listener"}},
	}
	reports := w.Reports("")
	if len(reports) != len(want) {
		t.Errorf("expected %d reports, found %d", len(want), len(reports))
	}
	for _, r := range reports {
		matches := func(found, want Finding) bool {
			return found.Effect == want.Effect && strings.Contains(found.Message, want.Message)
		}
		if !slices.EqualFunc(r.Findings, want[r.Origin.Name], matches) {
			t.Errorf("%s: expected %v, found %v", r.Origin, want[r.Origin.Name], r.Findings)
		}
	}
}
