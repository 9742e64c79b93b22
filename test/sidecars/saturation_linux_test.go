//go:build e2e

package sidecars

import (
	"fmt"
	"sync"
	"testing"

	"github.com/federator/federator/telemetry/lrs"
	"github.com/federator/federator/test/support/suite"
)

func TestASidecarReportsWhatItHasInProgress(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	n := newInternet(t, "internet")
	var found sync.Map
	report := func(r lrs.Report) {
		for _, row := range r.Saturation {
			if use := row.Fullest; use.Allowed > 0 {
				found.Store(fmt.Sprintf("%s %s: %d of %s=%d", row.Kind, row.Service, use.Used, use.Limit, use.Allowed), true)
			}
			if row.LongestWait > 0 {
				found.Store(fmt.Sprintf("%s %s: waiting", row.Kind, row.Service), true)
			}
		}
	}
	n.onReport.Store(&report)
	n.declare("shop/db", `{hosts: [db.example.com], ports: [{port: 5432, protocol: TCP}], circuitBreaker: {maxConnections: 4}}`)
	n.declare("shop/api", `{hosts: [api.example.com], ports: [{port: 80, protocol: HTTP}], circuitBreaker: {maxConnections: 2}}`)
	server := n.pod("shop/server")
	n.serveWeb(server)
	local := n.service("shop/web", "http", 80, server)
	n.client.gets(local, "/", "200")
	n.gets("http://api.example.com/", n.real, "200 real")
	// Until the sidecar has the address of the new service, a connection reaches that server as an undeclared one.
	n.Await("a connection to shop/db", func() error {
		n.client.connects(n.real.port(5432), "real")
		return n.client.adminShows("/clusters", "external/shop/db/TCP/5432/::cx_active::1")
	})

	await := func(want string) {
		n.Await(want, func() error {
			_, ok := found.Load(want)
			return expect(fmt.Sprint(ok), "true")
		})
	}
	await("external shop/db: 1 of maxConnections=4") // Envoy now reports all its clusters
	for range 2 {
		go n.get("http://api.example.com/hang", n.real)
		go n.client.get(local, "/hang")
	}
	await("external shop/api: waiting")
	n.Await("the gauges of a breaker", func() error {
		return n.client.adminShows("/stats?filter=limits", "/limits-0-2-0.upstream_cx_active: 2")
	})
	await("local shop/web: waiting")
}
