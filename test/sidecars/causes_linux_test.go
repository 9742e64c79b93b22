//go:build e2e

package sidecars

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/xds/ir"
)

func TestSidecarsSayWhyCallsFailOrAreRefused(t *testing.T) {
	t.Parallel()
	w := newSite(t)
	server, plain := w.pod("shop/server"), w.pod("shop/plain")
	l, err := server.Listen("tcp", ":80")
	w.Must(err)
	defer l.Close()
	go http.Serve(l, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }))
	for _, port := range []uint16{81, 82, 84, 85} {
		server.serveHTTP(port)
	}
	server.serveLines(":25")
	server.accept(":26", func(net.Conn) {})
	server.accept(":27", func(conn net.Conn) { _, _ = io.Copy(io.Discard, conn) })
	byPath, byCaller := w.service("shop/path", "http", 80, server), w.service("shop/caller", "http", 81, server)
	limited := w.service("shop/limited", "http", 82, server)
	w.service("shop/strict", "http", 84, server)
	w.service("shop/webhook", "https", 85, server)
	mail, closing := w.service("shop/mail", "tcp", 25, server), w.service("shop/closing", "tcp", 26, server)
	sink := w.service("shop/sink", "tcp", 27, server)

	allow := func(name string, rule access.Rule) {
		policy := access.Policy{TargetRefs: []access.TargetRef{{Kind: "Service", Name: name}}, Allow: []access.Rule{rule}}
		w.Object(catalog.KindAccessPolicy, "shop/"+name, policy)
	}
	allow("path", access.Rule{Paths: []string{"/open"}})
	allow("caller", access.Rule{Callers: []access.Caller{"team/other"}})
	allow("mail", access.Rule{Callers: []access.Caller{"team/other"}})
	w.Object(catalog.KindMTLS, "shop/strict", catalog.MTLS{})
	w.Object(catalog.KindMTLS, "shop/webhook", catalog.MTLS{})
	limits := traffic.Policy{TargetRefs: []traffic.TargetRef{{Kind: "Service", Name: "limited"}}}
	limits.RateLimits = []traffic.RateLimit{{Requests: 1, Unit: "Hour", Caller: "*"}}
	w.Object(catalog.ObjectKind(traffic.TrafficPolicy.StoredAs()), "shop/limited", limits)
	w.objects.Egress = map[string]sidecar.Egress{"team": {Enforced: &sidecar.EgressRules{Policies: []string{"closed"}}}}
	w.local.SetObjects(w.objects)
	server.inject()
	client := w.meshed("team/client")

	w.is("the program's own 403", client.get(byPath, "/open"), "403")
	denied, err := client.httpClient(false).Get(fmt.Sprint("http://", byPath, "/other"))
	w.Must(err)
	defer denied.Body.Close()
	if denied.StatusCode != http.StatusForbidden || denied.Header.Get(ir.CauseHeader) != "" {
		t.Errorf("expected a denial without the header of the server's sidecar, found %+v", denied)
	}
	w.is("another caller", client.get(byCaller, "/"), "403")
	w.is("the first request", client.get(limited, "/"), "200")
	w.is("the second request", client.get(limited, "/"), "429")
	w.is("plaintext", plain.get(server.port(84), "/"), "failed")
	// An API server calls a webhook with TLS, and does not trust the certificates of the mesh.
	raw, err := plain.DialContext(t.Context(), "tcp", server.port(85).String())
	w.Must(err)
	webhook := tls.Client(raw, &tls.Config{ServerName: "webhook.shop.svc", RootCAs: x509.NewCertPool()})
	if webhook.HandshakeContext(t.Context()) == nil {
		t.Error("the handshake with a strict port has succeeded")
	}
	_ = webhook.Close()
	// Egress to an address within the ranges of the pods takes another way.
	node := netip.AddrPortFrom(w.Machine(region, "node").IP(), 443)
	for _, at := range []netip.AddrPort{mail, closing, node, netip.MustParseAddrPort("192.0.2.1:443")} {
		s := client.connect(at)
		w.is(at.String(), s.server, "closed")
		w.Must(s.Close())
	}
	// Neither a probe nor a protocol without answers has failed.
	send := func(from *pod, at netip.AddrPort, data string) {
		conn, err := from.DialContext(t.Context(), "tcp", at.String())
		w.Must(err)
		fmt.Fprint(conn, data)
		w.Must(conn.Close())
	}
	send(client, sink, "")
	send(client, sink, "line")
	send(plain, server.port(84), "")

	for service, lines := range map[string][]string{
		"path":    {": 4xx=1", " [denied no allow rule of accesspolicy/shop/path matches the method or path]: 4xx=1"},
		"caller":  {" [denied no allow rule of accesspolicy/shop/caller matches the caller]: 4xx=1"},
		"limited": {": 2xx=1", " [rate-limited rateLimits of trafficpolicy/shop/limited]: 4xx=1"},
		"mail":    {" [denied no allow rule of accesspolicy/shop/mail matches the caller]: connections=1"},
		"closing": {" [closed]: connections=1 failures=1"},
		"sink":    {": connections=2*"},
	} {
		var want []string
		for _, line := range lines {
			want = append(want, "team/client in west: local shop/"+service+" in west-1 encrypted"+line)
		}
		w.Received.Await(t, "shop/"+service, want...)
	}
	w.Received.Await(t, "shop/strict", "shop/server in west: local shop/strict [plaintext-refused mtlspolicy/shop/strict]: connections=1")
	w.Received.Await(t, "shop/webhook", "shop/server in west: local shop/webhook [plaintext-refused mtlspolicy/shop/webhook]: connections=1")
	w.Received.Await(t, "team/outside-addresses",
		"team/client in west: external team/outside-addresses in external [egress-denied no exception in egresspolicy/team/closed]: connections=2")
}
