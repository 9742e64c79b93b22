package localcatalog

import (
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
)

func TestAPodIsGovernedByTheServicesOfItsNamespaceThatLeadToIt(t *testing.T) {
	w, p := newWorld(), aPod("shop/a", "web")
	p.Ports, p.Excluded = []ContainerPort{{"admin", 9000}, {"", 7000}, {"metrics", 9090}}, []uint16{9090}
	w.SetPod(p)
	web, admin := aService("shop/web", "10.96.0.1"), aService("shop/admin", "10.96.0.2")
	web.Selector, admin.Selector = p.Labels, p.Labels
	admin.Ports = []Port{{Name: "a", Number: 1, TargetName: "admin"}, {Name: "b", Number: 2, TargetName: "missing"}, {Name: "c", Number: 8080}}
	w.SetService(web)
	w.SetService(admin)
	expect(t, w.uses("shop/a"), "7000:; 8080: shop/admin:8080 shop/web:80; 9000: shop/admin:1")
	w.DeleteService(admin.Name)

	p.Addresses, p.Ports = addresses("10.0.0.1"), nil
	w.SetPod(p)
	w.SetService(aService("shop/manual", "10.96.0.3", endpoint("10.0.0.1", NotReady)))
	w.SetService(aService("other/manual", "10.96.0.4", endpoint("10.0.0.1", Ready)))
	expect(t, w.uses("shop/a"), "8080: shop/manual:80 shop/web:80")
	w.DeleteService(named("shop/manual"))

	w.SetService(aService("shop/front", "10.96.0.5"))
	w.SetService(aService("shop/consumed", "10.96.0.6"))
	grant := traffic.Grant{From: []traffic.GrantFrom{{Kind: traffic.HTTPRoute, Namespace: "other"}}, To: []traffic.GrantTo{{}}}
	w.SetObjects(Objects{Traffic: []*traffic.Object{
		route("shop/r", "shop/front", backend("shop/web", 0)),
		route("other/r", "other/manual", backend("shop/web", 1)),
		route("other/consumer", "shop/consumed", backend("shop/web", 1)),
		inCluster(traffic.ReferenceGrant, "shop/g", grant),
	}})
	w.federate(
		exported("west-2", "shop/global", false), exported(cluster, "shop/web", false),
		byAdmin("httproute", "shop/global", routeSpec("shop/global", backend("shop/web", 1))),
	)
	expect(t, w.uses("shop/a"), "8080: shop/front:80 shop/global:80 shop/web:80")
}

func TestRoutesApplyToTheirCallers(t *testing.T) {
	w := newWorld()
	w.SetService(aService("shop/web", "10.96.0.1", endpoint("10.0.0.1", Ready)))
	w.SetService(aService("shop/v2", "10.96.0.2", endpoint("10.0.0.2", Ready)))
	w.SetService(aService("mocks/web", "10.96.0.3", endpoint("10.0.0.3", Ready)))
	w.SetService(Service{Name: named("shop/headless"), Ports: []Port{{Number: 80}}})
	w.SetObjects(Objects{Traffic: []*traffic.Object{
		route("shop/a", "shop/web", backend("shop/web", 70), backend("shop/v2", 30), backend("shop/missing", 0)),
		route("shop/b", "shop/headless", backend("shop/web", 1)),
		route("test/r", "shop/web", backend("mocks/web", 1)),
	}})
	expect(t, w.call("10.96.0.1:80", "other"), "balanced [10.0.0.1:8080 10.0.0.2:8080]")
	expect(t, w.call("10.96.0.1:80", "test"), "balanced [10.0.0.3:8080]")
	var reasons []traffic.Reason
	for _, s := range w.TrafficStatuses() {
		reasons = append(reasons, s.Acceptance.Reason, s.Backends.Reason)
	}
	expect(t, reasons, "[Accepted BackendNotFound NoMatchingParent ResolvedRefs Accepted ResolvedRefs]")
}

func TestOtherRegionsChangeTheConditionsOnlyWhileARouteLeadsToThem(t *testing.T) {
	w := newWorld()
	w.SetService(aService("shop/web", "10.96.0.1"))
	w.federate(exported("west-2", "shop/web", false, federatedEndpoint("10.2.0.1", "web")))
	isolate := func(isolated bool) bool {
		w.Take()
		w.federation.SetReachability(catalog.Reachability{Isolated: isolated}, time.Now())
		w.catchUp()
		return w.Take().All
	}
	expect(t, isolate(true), "false")
	imported := backend("shop/web", 1)
	imported.Import = true
	w.SetObjects(Objects{Traffic: []*traffic.Object{route("shop/r", "shop/web", imported)}})
	expect(t, w.call("10.96.0.1:80", "shop"), "balanced [web@10.2.0.1:80]")
	expect(t, w.Conditions().Isolated, "true")
	expect(t, isolate(false), "true")
}

func TestThePoliciesOfAdminsGovernUnexportedServices(t *testing.T) {
	w := newWorld()
	s := aService("shop/web", "10.96.0.1", endpoint("10.0.0.1", Ready))
	s.Ports = append(s.Ports, Port{Name: "admin", Number: 90})
	w.SetService(s)
	w.federate(
		byAdmin("trafficpolicy", "shop/p", timeoutFor("web")),
		byAdmin("httproute", "shop/r", routeSpec("shop/web", backend("shop/v2", 1))),
		byAdmin("mtls", "shop/web", catalog.MTLS{Ports: []uint16{80}, Callers: []string{"shop/front"}}),
		byAdmin("accesspolicy", "shop/p", access.Policy{DefaultDeny: true}),
	)
	config := w.Service(s.Name, "").Traffic
	if config.ServicePolicy().Timeouts == nil || len(config.Rules) > 0 {
		t.Errorf("got %+v, want the policy without the route", config)
	}
	expect(t, len(w.Conditions().Access.For(traffic.Name(s.Name))), "1")

	w.SetObjects(Objects{MTLS: map[catalog.ServiceName]access.MTLS{s.Name: {Ports: []string{"admin", "missing"}}}})
	policy := w.Conditions().MTLS["shop/web"]
	expect(t, []any{policy.Ports, policy.Callers}, "[[80 90] [shop/front]]")
	expect(t, w.federation.Conditions().MTLS["shop/web"].Ports, "[80]")
	expect(t, w.AccessStatuses("example.org")[0].Acceptance, "{Pending shop/web has no TCP port missing}")
}
