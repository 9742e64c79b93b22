//go:build e2e

package ingress

import (
	"crypto/tls"
	"fmt"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/ingresstest"
	"github.com/federator/federator/test/support/must"
)

// underLoad sends requests until the function that it returns is called. Each must be answered by a backend.
func underLoad(t *testing.T, clients map[string]client) (stop func()) {
	var stopped atomic.Bool
	var running sync.WaitGroup
	for url, c := range clients {
		running.Go(func() {
			for sent := 0; sent == 0 || !stopped.Load(); sent++ {
				if a, err := c.send("POST " + url); err != nil || a.received.Backend == "" { // no library repeats a POST
					t.Errorf("request %d to %s failed: %v %+v %s", sent, url, err, a.Response, a.body)
					return
				}
			}
		})
	}
	stop = func() {
		stopped.Store(true)
		running.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// metric returns the sum of one of Envoy's metrics.
func metric(t *testing.T, e *ingresstest.Envoy, name string) (sum int) {
	t.Helper()
	page, err := e.Status("/stats/prometheus?filter=" + strings.ReplaceAll(name, "_", "."))
	must.OK(t, err)
	found := regexp.MustCompile(`(?m)^envoy_`+name+`\{.*\} (\d+)$`).FindAllStringSubmatch(page, -1)
	if len(found) == 0 {
		t.Fatalf("Envoy has no metric %s", name)
	}
	for _, line := range found {
		var value int
		_, _ = fmt.Sscan(line[1], &value)
		sum += value
	}
	return sum
}

// awaitCertificate returns when new connections get the certificate with a common name.
func awaitCertificate(t *testing.T, address string, config *tls.Config, commonName string) {
	t.Helper()
	await.Until(t, patience, "the certificate "+commonName, func() error {
		conn, err := tls.Dial("tcp", address, config)
		if err != nil {
			return err
		}
		defer conn.Close()
		if got := conn.ConnectionState().PeerCertificates[0].Subject.CommonName; got != commonName {
			return fmt.Errorf("got %s", got)
		}
		return nil
	})
}

func tcpRoute(service string) string {
	return "\n---\n{kind: TCPRoute, metadata: {namespace: shop, name: tcp}, spec: {parentRefs: [{name: edge}], rules: [{" + to(service) + "}]}}\n"
}

// Each change moves the busy routes to a new cluster, and adds a host and a path. The routes therefore grow from one
// table to several, and the tables are divided anew several times.
func TestChangesUnderLoadFailNoRequestAndCloseNoConnection(t *testing.T) {
	t.Parallel()
	r, ca := ingresstest.NewReplica(t), ingresstest.NewAuthority(t)
	backends := []*backend{newBackend(t, "0", nil), newBackend(t, "1", nil)}
	change := func(n int) {
		service := fmt.Sprint("v", n)
		r.CreateService("shop/"+service, "", backends[n%2].address)
		r.Create(route("busy", "host-1.test", to(service)) + route("busy-path", "paths.test", at("/1/busy")+to(service)) +
			route(fmt.Sprint("host-", n), fmt.Sprintf("host-1%d.test", n), to("v0")) +
			route(fmt.Sprint("path-", n), "paths.test", at(fmt.Sprint("/1", n))+to("v0")) + tcpRoute(service))
	}
	r.CreateSecret("shop/site", ca.Issue("first", "*.test", "host-1.test"))
	r.Create(gateway(httpListener, httpsListener, "name: tcp, port: 9000, protocol: TCP"))
	change(0)
	e := r.StartEnvoy("shop/edge")
	secure := &tls.Config{RootCAs: ca.Pool, ServerName: "host-1.test"}
	sockets := []webSocket{
		openWebSocket(t, e.At(8080), "host-1.test", nil),
		openWebSocket(t, e.At(8443), "host-1.test", secure),
		openWebSocket(t, e.At(9000), "any", nil),
	}
	plain := newClient(t, e.At(8080), nil)
	connecting := newClient(t, e.At(9000), nil)
	connecting.transport.DisableKeepAlives = true
	stop := underLoad(t, map[string]client{
		"http://host-1.test/":      plain,
		"http://paths.test/1/busy": plain,
		"https://host-1.test/":     newClient(t, e.At(8443), secure.Clone()),
		"http://tcp/":              connecting,
	})
	for n := 1; n <= 100; n++ {
		change(n)
		if n == 50 {
			r.CreateSecret("shop/site", ca.Issue("renewed", "host-1.test"))
			awaitCertificate(t, e.At(8443), secure, "renewed")
		}
		plain.await(t, fmt.Sprint(n%2), "http://host-1.test/")
	}
	plain.await(t, "0", "http://host-1100.test/")
	plain.await(t, "0", "http://paths.test/1100")
	connecting.await(t, "0", "http://tcp/")
	await.Until(t, patience, "the old clusters to go", func() error {
		// Those of the bootstrap, the one for readiness, and v0 and v100 for HTTP and TCP.
		if n := metric(t, e, "cluster_manager_active_clusters"); n != 6 {
			return fmt.Errorf("Envoy has %d", n)
		}
		return nil
	})
	stop()
	for i, socket := range sockets {
		if err := socket.ping(); err != nil {
			t.Errorf("WebSocket %d: %v", i, err)
		}
	}
	// A listener that drains keeps its connections for a minute.
	equal(t, "changed listeners", metric(t, e, "listener_manager_listener_modified"), 0)
	equal(t, "rejected responses", r.Metric("federator_xds_refusals_total"), 0)
}

func TestAnotherTenantsListenerOrTLSRouteClosesNoConnection(t *testing.T) {
	t.Parallel()
	r, ca := ingresstest.NewReplica(t), ingresstest.NewAuthority(t)
	r.CreateService("shop/a", "", newBackend(t, "a", nil).address)
	r.CreateSecret("shop/site", ca.Issue("site", "a.test", "b.test", "c.end.test"))
	const ending = `name: end, port: 8443, protocol: TLS, hostname: "*.end.test", tls: {mode: Terminate, certificateRefs: [{name: site}]}`
	listener := func(host string) string {
		return strings.Replace(httpsListener, "https,", host+", hostname: "+host+".test,", 1)
	}
	r.Create(gateway(listener("a"), ending) + route("all", "", to("a")))
	e := r.StartEnvoy("shop/edge")
	socket := openWebSocket(t, e.At(8443), "a.test", &tls.Config{RootCAs: ca.Pool, ServerName: "a.test"})
	secure := newClient(t, e.At(8443), &tls.Config{RootCAs: ca.Pool})
	secure.expect(t, "a", "https://a.test/")

	r.Create(gateway(listener("a"), listener("b"), ending) + "\n---\n{kind: TLSRoute, metadata: {namespace: shop, name: c}, " +
		"spec: {parentRefs: [{name: edge}], hostnames: [c.end.test], rules: [{" + to("a") + "}]}}")
	secure.await(t, "a", "https://b.test/")
	secure.await(t, "a", "https://c.end.test/")
	must.OK(t, socket.ping())
	equal(t, "listeners that were replaced", metric(t, e, "listener_manager_total_listeners_draining"), 0)
	conn := secure.must(t, "https://a.test/").TLS
	if again := secure.must(t, "https://a.test/").TLS; again != conn {
		t.Error("Envoy closes the connections of the first listener")
	}
}

func TestCertificateFilesTakeEffectWhenTheyAppearOrAreReplaced(t *testing.T) {
	t.Parallel()
	r, ca := ingresstest.NewReplica(t), ingresstest.NewAuthority(t)
	r.Export(ingresstest.HTTPSet("shop/a", "west", newBackend(t, "a", nil).address))
	r.Apply(gateway(httpListener, httpsListener) + route("all", "", to("a")))
	e := r.StartEnvoy("shop/edge")
	newClient(t, e.At(8080), nil).expect(t, "a", "http://app.test/")

	secure := &tls.Config{RootCAs: ca.Pool, ServerName: "app.test"}
	install := func(commonName string) {
		pair := ca.Issue(commonName, "app.test")
		e.WriteFile("shop/site", "tls.key", pair.Key)
		e.WriteFile("shop/site", "tls.crt", pair.Chain)
		awaitCertificate(t, e.At(8443), secure, commonName)
	}
	install("first")
	socket := openWebSocket(t, e.At(8443), "app.test", secure)
	connecting := newClient(t, e.At(8443), secure.Clone())
	connecting.transport.DisableKeepAlives = true
	stop := underLoad(t, map[string]client{"https://app.test/": connecting})
	install("second")
	install("third")
	stop()
	must.OK(t, socket.ping())
}

func TestOneTenantsBadInputDoesNotStopARestartedEnvoy(t *testing.T) {
	t.Parallel()
	r, ca := ingresstest.NewReplica(t), ingresstest.NewAuthority(t)
	a := newBackend(t, "a", nil)
	r.CreateService("shop/a", "", a.address)
	r.CreateService("shop/tls", "", a.address)
	r.CreateSecret("shop/site", ca.Issue("site", "good.test"))
	r.Create(withListenerSets(gateway(httpListener, httpsListener)) + route("good", "good.test", to("a")))
	e := r.StartEnvoy("shop/edge")

	taken := newBackendAt(t, e.At(7000), "another program", nil)
	garbage := "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"
	r.CreateSecret("shop/mismatched", ingress.KeyPair{Chain: ca.Issue("one", "bad.test").Chain, Key: ca.Issue("other").Key})
	r.Store.Cluster().SetConfigMap(ingresstest.Name("shop/garbage"), &garbage)
	r.Store.Cluster().SetPolicy(&traffic.Object{
		Origin: traffic.Origin{Kind: traffic.TrafficPolicy, Namespace: "shop", Name: "unreadable"}, Invalid: "it cannot be decoded",
	})
	r.Create(route("regex", "regex.test", `matches: [{path: {type: RegularExpression, value: "/(a"}}], `+to("a")) +
		route("huge", "huge.test", `matches: [{path: {type: RegularExpression, value: "/(\\pL{999}){999}"}}], `+to("a")) +
		route("header", "header.test", `filters: [{type: RequestHeaderModifier, requestHeaderModifier: {remove: [":path", host]}}], `+to("a")) +
		route("format", "format.test", `filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: a, value: "%NO%"}]}}], `+to("a")) +
		route("prefix", "prefix.test", at(`"/a?b#"`)+to("a")) +
		route("twin", "good.test", at("/twin")+to("missing")) +
		route("tls", "tls.test", to("tls")) + `
---
kind: BackendTLSPolicy
metadata: {namespace: shop, name: garbage}
spec:
  targetRefs: [{group: "", kind: Service, name: tls}]
  validation: {hostname: tls.test, caCertificateRefs: [{group: "", kind: ConfigMap, name: garbage}]}
---
kind: ListenerSet
metadata: {namespace: shop, name: tenant}
spec:
  parentRef: {name: edge}
  listeners:
    - {name: mismatched, port: 8443, protocol: HTTPS, hostname: bad.test, tls: {certificateRefs: [{name: mismatched}]}}
    - {name: twin, port: 8080, protocol: TCP}
    - {name: taken, port: 7000, protocol: HTTP}
    - {name: free, port: 7001, protocol: HTTP}
`)
	check := func() {
		plain := newClient(t, e.At(8080), nil)
		plain.await(t, "500", "http://tls.test/")
		plain.expect(t, "a", "http://good.test/")
		plain.expect(t, "500", "http://good.test/twin")
		equal(t, "a header", plain.must(t, "http://format.test/").received.Header.Get("a"), "%NO%")
		newClient(t, e.At(8443), &tls.Config{RootCAs: ca.Pool}).expect(t, "a", "https://good.test/")
		newClient(t, e.At(7001), nil).await(t, "404", "http://good.test/")
		newClient(t, taken.address.String(), nil).expect(t, "another program", "http://good.test/")
	}
	check()
	e.Kill()
	e.Start()
	e.AwaitReady()
	check()
}
