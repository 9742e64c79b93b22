//go:build e2e

package sidecars

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/mesh/localcatalog"
)

func (p *pod) port(number uint16) netip.AddrPort { return netip.AddrPortFrom(p.IP(), number) }

// is fails the test at once unless a result starts with a text.
func (w *site) is(what, found, want string) {
	w.Helper()
	if err := expect(found, want); err != nil {
		w.Fatalf("%s: %v", what, err)
	}
}

func (p *pod) logs(text string) {
	p.w.Helper()
	p.w.Await("a line in the log of "+p.spec.Name, func() error {
		log, err := os.ReadFile(p.process.Log)
		if err == nil && !strings.Contains(string(log), text) {
			err = fmt.Errorf("expected %s in %s", text, log)
		}
		return err
	})
}

func TestTheFirstCallToEachKindOfAddressSucceeds(t *testing.T) {
	t.Parallel()
	w := newSite(t)
	client, server, plain := w.meshed("team/client"), w.pod("shop/server"), w.pod("shop/plain")
	for _, p := range []*pod{client, server, plain} {
		p.serveHTTP(80)
		p.serveLines(":25")
	}
	server.serveLines("127.0.0.1:26")
	web, mail := w.service("shop/web", "http", 80, server), w.service("shop/mail", "smtp", 25, server)
	legacy, self := w.service("shop/legacy", "http", 80, plain), w.service("team/self", "http", 80, client)
	server.inject()

	w.is("a Service with HTTP", client.get(web, "/"), "200 server")
	w.is("a Service whose server speaks first", client.connect(mail).server, "server")
	w.is("a pod", client.connect(server.port(25)).server, "server")
	if mtls, plaintext := server.accepted("mtls"), server.accepted("plaintext"); mtls != 3 || plaintext != 0 {
		t.Errorf("expected 3 connections with mTLS and none without, found %d and %d", mtls, plaintext)
	}
	for _, c := range w.Clients() {
		for _, s := range c.GetSubscriptions() {
			if c.GetRole() != "sidecar" || len(s.GetUnknown())+len(s.GetRefused()) > 0 {
				t.Errorf("expected a sidecar that has accepted everything, found %v", c)
			}
		}
	}
	w.is("a Service without sidecars", client.get(legacy, "/"), "200 plain")
	w.is("a pod without a sidecar", client.connect(plain.port(25)).server, "plain")
	w.is("the caller's own Service", client.get(self, "/"), "200 client")
	w.is("a caller without a sidecar", plain.connect(server.port(25)).server, "server")
	w.is("a port on localhost", client.connect(server.port(26)).server, "closed")
	w.is("the inbound listener", client.connect(server.port(sidecar.InboundPort)).server, "closed")
	w.is("the outbound listener", client.connect(netip.MustParseAddrPort(fmt.Sprint("127.0.0.1:", sidecar.OutboundPort))).server, "closed")
}

func TestAnAddressFollowsItsOwner(t *testing.T) {
	t.Parallel()
	w := newSite(t)
	client, a, b := w.meshed("team/client"), w.meshed("shop/a"), w.meshed("shop/b")
	a.serveHTTP(80)
	b.serveHTTP(80)
	at := w.service("shop/first", "http", 80, a)
	w.is("the first owner", client.get(at, "/"), "200 a")

	second := w.services[catalog.ServiceName{Namespace: "shop", Name: "first"}]
	w.local.DeleteService(second.Name)
	second.Name.Name = "second"
	w.setService(second)
	w.service("shop/second", "undeclared", 80, b)
	client.gets(at, "/", "200 b")

	w.service("shop/other", "http", 80, a)
	w.route("shop", "second", to("/a", "other", 80), to("", "second", 80))
	client.gets(at, "/a", "200 a")
	w.is("the rule for all other paths", client.get(at, "/"), "200 b")
	w.is("a pod, to which routes do not apply", client.get(b.port(80), "/a"), "200 b")

	w.route("team", "second", to("", "other", 80))
	client.gets(at, "/", "200 a")
	b.gets(at, "/a", "200 b") // the route of another namespace is only for that namespace
}

func TestARouteSplitsTheConnectionsOfATCPPortWithoutReadingThem(t *testing.T) {
	t.Parallel()
	w := newSite(t)
	client, a, b := w.meshed("team/client"), w.meshed("shop/a"), w.meshed("shop/b")
	a.serveLines(":6379")
	b.serveLines(":6379")
	cache := w.service("shop/cache", "redis", 6379, a)
	w.service("shop/next", "redis", 6379, b)
	open := client.connects(cache, "a")
	w.route("shop", "cache", to("", "next", 6379))
	client.connects(cache, "b")
	w.is("the connection from before", open.state(), "open")
}

func TestPoliciesCloseOnlyTheConnectionsThatTheyDeny(t *testing.T) {
	t.Parallel()
	w := newSite(t)
	server := w.pod("shop/db")
	server.serveLines(":5432")
	server.serveLines(":5433")
	server.serveLines(":5434")
	db := w.service("shop/db", "postgres", 5432, server)
	w.service("shop/admin", "tcp", 5433, server)
	server.inject()
	web, batch, plain := w.meshed("shop/web"), w.meshed("shop/batch"), w.pod("shop/plain")
	ofWeb, ofBatch := web.connects(db, "db"), batch.connects(db, "db")
	ofPlain, toOtherPort := plain.connects(server.port(5432), "db"), plain.connects(server.port(5433), "db")
	closes := func(what string, s *session) {
		t.Helper()
		w.Await(what+" to be closed", func() error { return expect(s.state(), "closed") })
	}

	w.Object(catalog.KindMTLS, "shop/db", catalog.MTLS{})
	closes("the plaintext connection", ofPlain)
	plain.connects(server.port(5432), "closed")
	w.is("another port of the pod", toOtherPort.state(), "open")
	w.is("connections with mTLS", ofBatch.state()+ofWeb.state(), "openopen")

	w.Object(catalog.KindAccessPolicy, "shop/db", access.Policy{
		TargetRefs: []access.TargetRef{{Kind: "Service", Name: "db"}},
		Deny:       []access.Rule{{Callers: []access.Caller{"shop/batch"}}},
	})
	closes("the connection of the denied caller", ofBatch)
	batch.connects(db, "closed")
	batch.connects(server.port(5432), "closed")
	web.connects(db, "db")

	w.Object(catalog.KindAccessPolicy, "shop/all", access.Policy{
		DefaultDeny: true,
		Allow:       []access.Rule{{Callers: []access.Caller{"shop/web"}}},
	})
	closes("the plaintext connection to the other port", toOtherPort)
	batch.connects(server.port(5434), "closed") // no Service leads to it
	web.connects(server.port(5434), "db")
	web.connects(db, "db")
}

func TestRulesAndLimitsForRequests(t *testing.T) {
	t.Parallel()
	w := newSite(t)
	logged := traffic.Telemetry{TelemetrySettings: traffic.TelemetrySettings{AccessLog: &traffic.AccessLog{}}}
	w.Object(catalog.ObjectKind(traffic.TelemetryPolicy.StoredAs()), "shop/all", logged)
	client, server, plain := w.meshed("shop/client"), w.pod("shop/web"), w.pod("shop/plain")
	server.serveHTTP(80)
	web := w.service("shop/web", "http", 80, server)
	server.inject()
	w.Object(catalog.KindAccessPolicy, "shop/web", access.Policy{
		Allow: []access.Rule{{Paths: []string{"/public"}}, {Callers: []access.Caller{"shop/client"}, Paths: []string{"/private"}}},
	})
	client.gets(web, "/other", "403")
	w.is("an allowed caller", client.get(web, "/private"), "200 web")
	w.is("a caller without an identity", plain.get(server.port(80), "/private"), "403")
	w.is("a path for everyone", plain.get(server.port(80), "/public"), "200 web")

	for p, side := range map[*pod]string{client: "client", server: "server"} {
		w.Await("the access log of the "+side, func() error {
			client.get(web, "/private")
			log, _ := os.ReadFile(p.process.Log)
			return expect(fmt.Sprint(strings.Contains(string(log), `"side":"`+side+`"`)), "true")
		})
	}
	server.logs(`"caller":"spiffe://acme.example/ns/shop/sa/client"`)

	w.Object(catalog.KindAccessPolicy, "shop/closed", access.Policy{Deny: []access.Rule{{ExceptCallers: []access.Caller{"shop/client"}}}})
	plain.gets(server.port(80), "/public", "403 federator: a policy denies")
	w.meshed("shop/stranger").gets(web, "/public", "403 federator: a policy denies")

	var limited traffic.Policy
	w.Must(json.Unmarshal([]byte(`{"targetRefs": [{"kind": "Service", "name": "web"}], "rateLimits": [{"requests": 1, "unit": "Hour", "caller": "*"}]}`), &limited))
	w.Object(catalog.ObjectKind(traffic.TrafficPolicy.StoredAs()), "shop/web", limited)
	client.gets(web, "/private", fmt.Sprint(http.StatusTooManyRequests))

	limited.RateLimits = []traffic.RateLimit{{Requests: 1, Unit: "Hour", Scope: "Region"}}
	w.Object(catalog.ObjectKind(traffic.TrafficPolicy.StoredAs()), "shop/web", limited)
	client.gets(web, "/private", "200 web")
	client.gets(web, "/private", fmt.Sprint(http.StatusTooManyRequests))
	w.is("the counts of the replica", fmt.Sprint(w.Metric("federator_ratelimit_counters")), "1")
}

func TestEgressRules(t *testing.T) {
	t.Parallel()
	for _, in := range []string{"internet", region} { // a node can be inside the ranges of the pods
		t.Run(in, func(t *testing.T) {
			t.Parallel()
			testEgressRules(newSite(t, "internet"), in)
		})
	}
}

func testEgressRules(w *site, in string) {
	client := w.meshed("shop/client")
	outside := &pod{Machine: w.Machine(in, "outside"), w: w, spec: localcatalog.Pod{PodName: sidecar.PodName{Name: "outside"}}}
	outside.serveLines(":443")
	outside.serveLines(":25")
	w.is("by default", client.connect(outside.port(25)).server, "outside")

	rules := &sidecar.EgressRules{Allow: []sidecar.EgressException{
		{Network: netip.PrefixFrom(outside.IP(), 32), Ports: []uint16{22}},
		{Network: netip.PrefixFrom(outside.IP(), 24).Masked(), Ports: []uint16{443}},
	}}
	w.objects.Egress = map[string]sidecar.Egress{"shop": {DryRun: rules}}
	w.local.SetObjects(w.objects)
	var denied *session
	w.Await("the dry run to log", func() error {
		denied = client.connects(outside.port(25), "outside")
		log, _ := os.ReadFile(client.process.Log)
		return expect(fmt.Sprint(strings.Contains(string(log), "dry run would deny egress")), "true")
	})
	allowed := client.connects(outside.port(443), "outside")

	w.objects.Egress = map[string]sidecar.Egress{"shop": {Enforced: rules}}
	w.local.SetObjects(w.objects)
	client.connects(outside.port(25), "closed")
	client.logs(`"federator":"egress denied"`)
	w.Await("the denied connection to be closed", func() error { return expect(denied.state(), "closed") })
	w.is("an allowed connection", allowed.state(), "open")
	w.is("a new allowed connection", client.connect(outside.port(443)).server, "outside")
}
