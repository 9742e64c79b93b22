//go:build e2e

package ingress

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/federator/federator/replica/xdsserver"
	"github.com/federator/federator/test/support/must"
)

const nobody = "clientAddresses: {allow: [192.0.2.1]}"

// statusOf sends a target exactly as it is written.
func statusOf(t *testing.T, address, host, target string) int {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	must.OK(t, err)
	defer conn.Close()
	must.OK(t, conn.SetDeadline(time.Now().Add(patience)))
	_, err = fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: %s\r\n\r\n", target, host)
	must.OK(t, err)
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	must.OK(t, err)
	return response.StatusCode
}

// The routes of app.test are divided among several tables, and those of small.test are not.
func TestNoSpellingOfAPathLeadsPastItsPolicy(t *testing.T) {
	t.Parallel()
	routes, hosts := padding(), []string{"app.test", "small.test"}
	for _, host := range hosts {
		routes += route("open-"+host, host, to("a"), at(`"/admin;literal"`)+to("a")) +
			route(host, host, at("/admin")+to("a"), at("/pad/5/secret")+to("a"),
				`matches: [{path: {type: RegularExpression, value: "/users/[0-9]+"}}], `+to("a"),
				at("/moved")+"filters: [{type: RequestRedirect, requestRedirect: {hostname: hidden.test}}]")
	}
	g := newGuarded(t, routes)
	for _, host := range hosts {
		g.protect(t, host, nobody)
	}
	g.start(t)
	for want, targets := range map[int][]string{
		http.StatusForbidden: {
			"/admin", "//admin", "/x/../admin", "/x/.%2E/admin", "/%61dmin", "/x/..;/admin", `/x\..\admin`, "/admin/x;y", "/admin?;",
			"/users/1", "/moved",
		},
		http.StatusBadRequest: {
			"/admin;x", "/admin;x/y", "/pad;x/5/secret", "/pad/5;/secret", "/pad/5/secret;x", "/users;x/1", "/;x/admin",
			"/x/%2e%2e;/admin", "/x/%2e%2e;y/admin?\xff", "/\xff/%2e%2e;/admin", "/%2e;/admin", "/admin#x", "/admin%00",
		},
		http.StatusTemporaryRedirect: {"/admin%2fx", "/x/..%5cadmin"},
		http.StatusOK:                {"/", "/;jsessionid=1", "/login;jsessionid=1", "/administrator;x", "/a;b/c", "/x?y=/..;/", "/admin;literal"},
	} {
		for _, host := range hosts {
			for _, target := range targets {
				equal(t, host+target, statusOf(t, g.envoy.At(8080), host, target), want)
			}
		}
	}
}

// Envoy would keep its own table, because the missing backend may belong to the region.
func TestANewPolicyTakesEffectWhileTheReplicaLacksARegion(t *testing.T) {
	t.Parallel()
	const elsewhere = "backendRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: elsewhere, port: 80}]"
	g := newGuarded(t, route("typo", "typo", elsewhere), "private")
	link := newLink(t, g.replica.Address)
	g.replica.Address = link.address
	g.start(t)
	g.http.expect(t, "a", "http://private/")
	link.cut(func() {
		g.replica.SetRegionFacts(xdsserver.RegionFacts{Missing: []string{"east"}})
		g.protect(t, "private", nobody)
	})
	g.http.await(t, "403", "http://private/")
}
