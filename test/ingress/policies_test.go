//go:build e2e

package ingress

import (
	"crypto/tls"
	"net/netip"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	xds "github.com/federator/federator/replica/xdsserver"
	"github.com/federator/federator/telemetry/lrs"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/ingresstest"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/xdsserver"
)

func TestPoliciesAndFailoverOfAServiceApply(t *testing.T) {
	t.Parallel()
	r := ingresstest.NewReplica(t)
	west, east, canary := newBackend(t, "west", nil), newBackend(t, "east", nil), newBackend(t, "canary", nil)
	meshed := newBackend(t, "meshed", requiringSVID(r, "shop/server"))
	set := ingresstest.HTTPSet("shop/meshed", "west", meshed.address)
	set.Identities = []string{"shop/server"}
	impostor := ingresstest.HTTPSet("shop/impostor", "west", meshed.address)
	impostor.Identities = []string{"shop/bank"}
	inWest := func(name string, addresses ...netip.AddrPort) *catalog.EndpointSet {
		return ingresstest.HTTPSet("shop/"+name, "west", addresses...)
	}
	r.Export(set, impostor, inWest("web", west.address), ingresstest.HTTPSet("shop/web", "east", east.address),
		inWest("split", east.address), inWest("canary", canary.address), inWest("slow", east.address), inWest("limited", east.address),
		inWest("logged", east.address))
	r.Object(catalog.KindMTLS, "shop/meshed", catalog.MTLS{})
	r.Object(catalog.KindMTLS, "shop/impostor", catalog.MTLS{})
	routes := gateway(httpListener)
	for _, name := range strings.Fields("web meshed impostor split slow limited logged") {
		routes += route(name, name, "name: other, "+at("/other")+to(name), to(name))
	}
	policies, err := os.ReadFile("testdata/policies.yaml")
	must.OK(t, err)
	r.Apply(routes + "---\n" + string(policies))
	e := r.StartEnvoy("shop/edge")
	c := newClient(t, e.At(8080), nil)

	equal(t, "the caller of a meshed backend", c.must(t, "http://meshed/").received.Client, "spiffe://acme.example/ns/shop/sa/edge-gateway")
	c.expect(t, "503", "http://impostor/")
	c.await(t, "canary", "http://split/")
	c.await(t, "east", "http://split/")
	c.expect(t, "504", "http://slow/?hang")
	c.expect(t, "418", "http://slow/other")
	c.expect(t, "east", "http://limited/")
	c.expect(t, "429", "http://limited/other") // both rules share the service's limit

	sent := c.must(t, "http://logged/once").received.Header
	equal(t, "the headers of telemetry", sent.Get("x-federator-source-region")+sent.Get("x-federator-hop"), "west")
	must.OK(t, openWebSocket(t, e.At(8080), "logged", nil).ping())
	await.True(t, patience, "the access log", func() bool {
		text, _ := os.ReadFile(e.Log)
		return regexp.MustCompile(`"caller":"[^"]*edge-gateway".*"path":"/once".*"service":"shop/logged"`).Match(text)
	})

	c.expect(t, "west", "http://web/")
	must.OK(t, west.server.Close())
	for range 10 { // no replica has noticed anything
		c.expect(t, "east", "http://web/")
	}
	equal(t, "rejected responses", r.Metric("federator_xds_refusals_total"), 0)
}

// requiringSVID is the TLS of a server with an identity, whose callers must show one.
func requiringSVID(r *ingresstest.Replica, workload string) *tls.Config {
	own := xdsserver.Showing(r.SVID(workload, time.Now()))
	return &tls.Config{Certificates: own.Certificates, ClientAuth: tls.RequireAnyClientCert}
}

func TestChangesOfAServicesPolicyReachItsRoutes(t *testing.T) {
	t.Parallel()
	r := ingresstest.NewReplica(t)
	r.Export(ingresstest.HTTPSet("shop/b", "west", newBackend(t, "b", nil).address))
	r.Apply(gateway(httpListener) + padding())
	c := newClient(t, r.StartEnvoy("shop/edge").At(8080), nil)
	c.expect(t, "500", "http://app.test/pad/7")
	r.Export(ingresstest.HTTPSet("shop/h2c", "west", newBackend(t, "h2c", nil).address))
	c.await(t, "h2c", "http://app.test/pad/7")

	policy := func(name, target, settings string) {
		r.Apply("{apiVersion: federator.dev/v1alpha1, kind: TrafficPolicy, metadata: {namespace: shop, name: " + name + "}, " +
			"spec: {targetRefs: [{" + target + "}], " + settings + "}}")
	}
	policy("service", "kind: Service, name: h2c", "fault: {abort: {httpStatus: 418, percentage: 100}, duration: 1h}")
	c.await(t, "418", "http://app.test/pad/7")
	policy("service", "kind: Service, name: h2c", "rateLimits: [{requests: 1, unit: Hour}]")
	c.await(t, "429", "http://app.test/pad/7")
	c.await(t, "429", "http://app.test/pad/58") // in another table

	// Nothing is written when a fault expires. A busy machine may take longer than that to apply it.
	await.True(t, patience, "a fault", func() bool {
		policy("route", "kind: HTTPRoute, name: host-7", "fault: {abort: {httpStatus: 418, percentage: 100}, duration: 1s}")
		return await.Poll(t.Context(), time.Second, func() error { return expected("418", c.outcome("http://app-7.test/")) }) == nil
	})
	c.await(t, "b", "http://app-7.test/")
}

func TestLoadReportsTellPlainServicesFromFederatedOnes(t *testing.T) {
	t.Parallel()
	var local, federated atomic.Bool
	r := ingresstest.NewReplica(t, func(c *xds.Config) {
		c.Reported = func(report lrs.Report) {
			for _, l := range report.Loads {
				local.CompareAndSwap(false, l.Local && l.Service.Name == "plain")
				federated.CompareAndSwap(false, !l.Local && l.Service.Name == "imported")
			}
		}
	})
	a := newBackend(t, "a", nil)
	r.CreateService("shop/plain", "", a.address)
	r.Export(ingresstest.HTTPSet("shop/imported", "west", a.address))
	const imported = "backendRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: imported, port: 80}]"
	r.Create(gateway(httpListener) + route("both", "", at("/plain")+to("plain"), imported))
	c := newClient(t, r.StartEnvoy("shop/edge").At(8080), nil)
	await.True(t, patience, "reports of both", func() bool {
		c.expect(t, "a", "http://any/plain")
		c.expect(t, "a", "http://any/")
		return local.Load() && federated.Load()
	})
}
