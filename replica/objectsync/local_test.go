package objectsync

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/kube"
	"github.com/federator/federator/mesh/localcatalog"
)

// newLocalCatalog returns a catalog with the Services of [scenario].
func newLocalCatalog(federation *catalog.Catalog) *localcatalog.Catalog {
	c := localcatalog.New(localcatalog.Config{Region: region, Cluster: cluster, Federation: federation})
	for i, name := range []string{"shop/checkout", "shop/v1", "shop/v2", "other/api"} {
		c.SetService(localcatalog.Service{
			Name:      serviceName(name),
			Addresses: []netip.Addr{netip.AddrFrom4([4]byte{10, 96, 0, byte(i + 1)})},
			Ports:     []localcatalog.Port{{Name: "http", Number: 80}},
		})
	}
	c.SetReady()
	return c
}

func (h *harness) localTraffic(service, consumer string) *traffic.Config {
	return h.local.Service(serviceName(service), consumer).Traffic
}

// expectLocalBackends compares the first backend of each rule that the sidecars of a namespace obey.
func (h *harness) expectLocalBackends(service, consumer, want string) {
	h.Helper()
	var got []traffic.Name
	for _, rule := range h.localTraffic(service, consumer).RulesFor(80, cluster) {
		got = append(got, rule.Backends[0].Service)
	}
	if fmt.Sprint(got) != want {
		h.Fatalf("the rules of %s for %q lead to %v, want %s", service, consumer, got, want)
	}
}

func routeTo(parent, backend string) string {
	return fmt.Sprintf(`{parentRefs: [{group: "", kind: Service, %s}], rules: [{backendRefs: [{%s, port: 80}]}]}`, parent, backend)
}

func TestARouteOnAnOrdinaryServiceStaysInTheCluster(t *testing.T) {
	scenario(t, conditions{sidecars: true}, func(h *harness) {
		h.apply("HTTPRoute", "shop/r", routeTo("name: v1", "name: v2"))
		h.apply("TrafficPolicy", "shop/p", `{targetRefs: [{kind: HTTPRoute, name: r}], timeouts: {request: 1s}}`)
		h.settle()
		h.expectStatus("HTTPRoute", "shop/r", "1 Accepted=True Accepted: the route is in effect for this cluster's sidecars", "1 ResolvedRefs=True")
		h.expectStatus("TrafficPolicy", "shop/p", "1 Accepted=True")
		h.expectLocalBackends("shop/v1", "", "[shop/v2]")

		for _, step := range []struct{ spec, status, backends string }{
			{routeTo("name: v1", "name: v3"), "ResolvedRefs=False BackendNotFound", "[shop/v3]"},
			{routeTo("name: v1", "name: api, namespace: other"), "ResolvedRefs=False RefNotPermitted", "[other/api]"},
			{routeTo("name: v1, port: 81", "name: v2"), "Accepted=False NoMatchingParent: service shop/v1 has no TCP port 81", "[]"},
			{routeTo("name: v3", "name: v2"), "Accepted=False NoMatchingParent: there is no Service shop/v3", "[]"},
			{routeTo("name: v1", "name: v2, weight: -1"), "Accepted=False UnsupportedValue", "[]"},
		} {
			h.apply("HTTPRoute", "shop/r", step.spec)
			h.settle()
			h.expectStatus("HTTPRoute", "shop/r", step.status)
			h.expectLocalBackends("shop/v1", "", step.backends)
		}

		h.apply("HTTPRoute", "shop/r", routeTo("name: v1", "name: api, namespace: other"))
		h.apply("ReferenceGrant", "other/g", `{from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: shop}], to: [{group: "", kind: Service}]}`)
		h.settle()
		h.expectStatus("HTTPRoute", "shop/r", "ResolvedRefs=True")
		h.expectEvents()
	})
}

func TestARouteOnAnExportedServiceReachesTheFederationOnlyWithTheAnnotation(t *testing.T) {
	scenario(t, conditions{sidecars: true}, func(h *harness) {
		h.export("shop/checkout", false)
		h.apply("HTTPRoute", "shop/r", routeTo("name: checkout", "name: v2"))
		h.settle()
		h.expectLocalBackends("shop/checkout", "", "[shop/v2]")
		h.expectEvents()

		h.export("shop/checkout", true)
		h.settle()
		h.expectLocalBackends("shop/checkout", "", "[shop/v2]")
		h.expectEvents("publish shop/v2", "put httproute shop/r")
		h.expectStatus("HTTPRoute", "shop/r", "Accepted=True Accepted: the route is in effect for this cluster's clients")

		h.apply("HTTPRoute", "shop/r", routeTo("name: checkout", "name: v1, weight: -1"))
		h.settle()
		h.expectStatus("HTTPRoute", "shop/r", "the previous version stays in effect")
		h.expectLocalBackends("shop/checkout", "", "[shop/v2]")
	})
}

func TestAConsumerRouteReplacesTheProducersForItsOwnNamespace(t *testing.T) {
	scenario(t, conditions{sidecars: true}, func(h *harness) {
		h.apply("HTTPRoute", "shop/r", routeTo("name: checkout", "name: v1"))
		h.settle()
		h.takeEvents()
		h.apply("HTTPRoute", "web/r", routeTo("name: checkout, namespace: shop", "name: v2, namespace: shop"))
		h.apply("TrafficPolicy", "web/p", `{targetRefs: [{kind: HTTPRoute, name: r}], timeouts: {request: 1s}}`)
		h.settle()
		h.expectStatus("HTTPRoute", "web/r", "Accepted=True Accepted: the route is in effect for the sidecars of namespace web", "ResolvedRefs=True")
		h.expectStatus("HTTPRoute", "shop/r", "Accepted=True")
		h.expectStatus("TrafficPolicy", "web/p", "Accepted=True")
		h.expectLocalBackends("shop/checkout", "web", "[shop/v2]")
		h.expectLocalBackends("shop/checkout", "other", "[shop/v1]")
		if h.localTraffic("shop/checkout", "web").Rules[0].Policy.Timeouts == nil || h.localTraffic("shop/checkout", "").Rules[0].Policy.Timeouts != nil {
			h.Error("the consumer's policy must apply to its own route, and not to the producer's route of the same name")
		}
		h.expectEvents()
	})
}

func TestPoliciesEnterTheFederationOnlyWithTheirTargets(t *testing.T) {
	scenario(t, conditions{sidecars: true}, func(h *harness) {
		target := "targetRefs: [{kind: Service, name: api}]"
		policies := []struct{ kind, spec string }{
			{"TrafficPolicy", "{" + target + ", timeouts: {request: 1s}}"},
			{"TelemetryPolicy", "{accessLog: {}}"},
			{"AccessPolicy", "{" + target + ", allow: [{callers: [shop/checkout]}]}"},
			{"MTLSPolicy", "{ports: [http]}"},
		}
		for _, p := range policies {
			h.apply(p.kind, "other/api", p.spec)
		}
		h.settle()
		h.expectEvents()
		for _, p := range policies {
			h.expectStatus(p.kind, "other/api", "Accepted=True")
		}
		cond, config := h.local.Conditions(), h.localTraffic("other/api", "")
		if config.Policy.Timeouts == nil || config.Telemetry == nil || len(cond.Access.All()) != 2 || fmt.Sprint(cond.MTLS["other/api"].Ports) != "[80]" {
			h.Fatalf("the sidecars get %+v and %+v", config, cond)
		}

		h.remove("MTLSPolicy", "other/api")
		h.settle()
		if h.local.Conditions().MTLS["other/api"] != nil {
			h.Error("the Service is still strict")
		}
		h.export("other/api", false)
		h.settle()
		if events := h.takeEvents(); len(events) != 3 {
			h.Errorf("got the writes %q, want one for each policy", events)
		}
	})
}

func TestAPolicyWithAnExportedAndAnOrdinaryTargetIsResolved(t *testing.T) {
	scenario(t, conditions{sidecars: true}, func(h *harness) {
		h.apply("TrafficPolicy", "shop/p", `{targetRefs: [{kind: Service, name: checkout}, {kind: Service, name: v1}], timeouts: {request: 1s}}`)
		h.apply("AccessPolicy", "shop/p", `{targetRefs: [{kind: Service, name: nothing}], defaultDeny: true}`)
		h.settle()
		h.expectEvents("put trafficpolicy shop/p")
		h.expectStatus("TrafficPolicy", "shop/p", "Accepted=True", "ResolvedRefs=True")
		h.expectStatus("AccessPolicy", "shop/p", "Accepted=False TargetNotFound: there is no Service shop/nothing")
	})
}

func TestAnInvalidEgressPolicyDenies(t *testing.T) {
	scenario(t, conditions{sidecars: true}, func(h *harness) {
		for _, step := range []struct {
			spec, status string
			allowed      bool
		}{
			{`{allow: [{networks: [192.0.2.0/24], ports: [443]}]}`, "Accepted=True", true},
			{`{allow: [{networks: [192.0.2.0/24], hosts: [example.org]}]}`, "Accepted=False UnsupportedValue", false},
			{`{defaultDeny: true, dryRun: true}`, "Accepted=True Accepted: dry run", true},
		} {
			h.apply("EgressPolicy", "shop/p", step.spec)
			h.settle()
			h.expectStatus("EgressPolicy", "shop/p", step.status)
			if got := h.local.Egress("shop").Enforced.Allows(netip.MustParseAddrPort("192.0.2.1:443")); got != step.allowed {
				h.Errorf("%s: allowed is %t", step.spec, got)
			}
		}
		h.expectEvents()
	})
}

func TestTheNewestObjectsOverTheLimitDoNotReachTheSidecars(t *testing.T) {
	scenario(t, conditions{sidecars: true}, func(h *harness) {
		for i := range maxPerNamespace + 1 {
			h.apply("AccessPolicy", fmt.Sprintf("other/p%03d", i), `{allow: [{callers: ["*"]}]}`)
			if i%50 == 0 { // the fake's watch has a small buffer
				h.pass(debounce)
			}
		}
		h.settle()
		all := h.local.Conditions().Access.All()
		if len(all) != maxPerNamespace+1 || all[maxPerNamespace-1].Invalid != "" || all[maxPerNamespace].Invalid == "" {
			h.Errorf("got %d policies, want that only the last one denies", len(all))
		}
	})
}

// An API server that is starting may not serve the CRDs yet. Sidecars must not run without their policies then.
func TestOnlyTheGatewayAPIMayBeMissingWhenSidecarsAreFirstServed(t *testing.T) {
	route, policy := storedKinds()[0], sidecarKinds()[0]
	w := &watcher{missingSince: map[*kind]time.Time{}}
	if w.listed([]*kind{route}) {
		t.Error("routes count as listed before the API server has answered")
	}
	w.setMissing(route, true)
	w.setMissing(policy, true)
	if !w.listed([]*kind{route}) || w.listed([]*kind{route, policy}) {
		t.Error("expected to wait for the policies, and not for the routes")
	}
	w.missingSince[policy] = time.Now().Add(-2 * kube.UninstalledAfter)
	if !w.listed([]*kind{route, policy}) {
		t.Error("still waits for a kind that is not installed")
	}
}
