package xdsserver

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	runtimev3 "github.com/envoyproxy/go-control-plane/envoy/service/runtime/v3"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
	xdsenvoy "github.com/federator/federator/xds/translate/envoy"
)

// splitOf returns a rule that gives service 2 a percentage of the requests, and service 1 the rest.
func splitOf(percent uint32) traffic.RouteRule {
	return ruleTo("", toService(1, 100-percent), toService(2, percent))
}

// clientsOfSplits is [replica.bothClients] with an Envoy that has the layer of weights.
func (r *replica) clientsOfSplits() (grpc, envoy *client) {
	grpc, envoy = r.bothClients()
	_, _ = envoy.handle(request{url: runtimeURL, names: []string{ir.WeightsLayer}})
	r.exchange(envoy)
	return grpc, envoy
}

// tally lists the kind and the number of resources of each response, and adds up their bytes.
func tally(responses []response) (resources string, bytes int) {
	var counts []string
	for _, response := range responses {
		kind := response.kind.String()
		if response.runtime {
			kind = "RTDS"
		}
		counts = append(counts, fmt.Sprint(kind, " ", len(response.resources)))
		for _, one := range response.resources {
			bytes += len(one.Body.GetValue())
		}
	}
	return strings.Join(counts, ", "), bytes
}

// expectKinds compares the first result of [tally].
func expectKinds(t *testing.T, responses []response, want string) {
	t.Helper()
	if found, _ := tally(responses); found != want {
		t.Fatalf("expected %q, found %q", want, found)
	}
}

// expectOverrides compares the percentages that the layer in the last response gives to the splits of the client's routes.
func expectOverrides(t *testing.T, c *client, responses []response, want ...uint32) {
	t.Helper()
	var layer runtimev3.Runtime
	var config routev3.RouteConfiguration
	if err := responses[len(responses)-1].resources[0].Body.UnmarshalTo(&layer); err != nil {
		t.Fatal(err)
	}
	if err := c.subscriptions[translate.RDS].held[xdsenvoy.HTTPName].resource.Body.UnmarshalTo(&config); err != nil {
		t.Fatal(err)
	}
	unread := maps.Clone(layer.GetLayer().GetFields())
	var found []uint32
	for _, host := range config.GetVirtualHosts() {
		for _, route := range host.GetRoutes() {
			split := route.GetRoute().GetWeightedClusters()
			for _, cluster := range split.GetClusters() {
				key := split.GetRuntimeKeyPrefix() + "." + cluster.GetName()
				if value := unread[key]; value != nil {
					found = append(found, uint32(value.GetNumberValue()/1_000_000))
				}
				delete(unread, key)
			}
		}
	}
	if !slices.Equal(found, want) || len(unread) > 0 {
		t.Fatalf("expected the overrides %v, found %v, and %v that no route reads", want, found, unread)
	}
}

func TestTheResourcesAndBytesOfOneRouteChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const services = 30
		r := newReplica(t, services, 2)
		for n := 5; n < services; n++ {
			route := traffic.Route{Parents: []traffic.Parent{{Service: toService(n, 0).Service}}, Rules: []traffic.RouteRule{splitOf(10)}}
			r.write(traffic.HTTPRoute.StoredAs(), fmt.Sprint("n/route-", n), route)
		}
		r.writeRoute(splitOf(10), ruleTo("/a", toService(3, 1)))
		grpc, envoy := r.clientsOfSplits()
		expect := func(c *client, want string, limit int) {
			t.Helper()
			if found, bytes := tally(r.exchange(c)); found != want || bytes > limit {
				t.Errorf("expected %q with at most %d bytes, found %q with %d", want, limit, found, bytes)
			}
		}

		r.writeRoute(splitOf(20), ruleTo("/a", toService(3, 1)))
		if !envoy.subscriptions[translate.CDS].watched[ir.Wildcard].fresh.Load() {
			t.Error("new weights make the replica compare all clusters of Envoy")
		}
		expect(grpc, "LDS 1", 800)
		expect(envoy, "EDS 1, RTDS 1", 500) // the cluster of the port has both versions, for TCP
		if envoy.subscriptions[translate.RDS].watched[xdsenvoy.HTTPName].fresh.Load() {
			t.Error("new weights make the replica build the routes of all services")
		}

		r.writeRoute(splitOf(20), ruleTo("/a", toService(4, 1)))
		expect(grpc, "LDS 1, CDS 4, EDS 1, LDS 1", 2500)
		expect(envoy, "CDS 1, EDS 1, RDS 1, RTDS 1, CDS 0, EDS 1", 800*services)
	})
}

func TestTheLayerHasTheWeightsThatDifferFromEnvoysRoutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReplica(t, 4, 2)
		writeOther := func(percent uint32) {
			route := traffic.Route{Parents: []traffic.Parent{{Service: toService(3, 0).Service}}, Rules: []traffic.RouteRule{splitOf(percent)}}
			r.write(traffic.HTTPRoute.StoredAs(), "n/other", route)
		}
		r.writeRoute(splitOf(10))
		writeOther(10)
		_, envoy := r.clientsOfSplits()
		r.writeRoute(splitOf(20))
		expectOverrides(t, envoy, r.exchange(envoy), 80, 20)
		r.bothClients() // another Envoy, for which the routes are built again
		writeOther(30)
		expectOverrides(t, envoy, r.exchange(envoy), 80, 20, 70, 30)
		r.writeRoute(splitOf(10))
		expectOverrides(t, envoy, r.exchange(envoy), 70, 30)

		// The overrides stay while the routes wait for a new cluster.
		r.writeRoute(splitOf(10), ruleTo("/a", toService(1, 1)))
		sent := r.exchange(envoy)
		expectKinds(t, sent, "CDS 1, EDS 1, RDS 1, RTDS 1")
		expectOverrides(t, envoy, sent)
	})
}

func TestRoutesArePendingUntilEnvoyHasRepliedToTheirWeights(t *testing.T) {
	r := newReplica(t, 3, 2)
	r.writeRoute(splitOf(10))
	_, envoy := r.clientsOfSplits()
	r.writeRoute(splitOf(20))
	sent, _ := envoy.due()
	before := envoy.describe().GetSubscriptions()[0].GetState()
	_, _ = envoy.handle(request{url: runtimeURL, nonce: sent[0].nonce})
	if after := envoy.describe().GetSubscriptions()[0].GetState(); before != "pending" || after != "acknowledged" {
		t.Errorf("the routes are %s before the reply, and %s after it", before, after)
	}
}

func TestEnvoyGetsTheLayerAtOnceOnlyIfItHasNone(t *testing.T) {
	r := newReplica(t, 3, 2)
	r.writeRoute(splitOf(10))
	hello := request{node: envoyNode(everyService), url: runtimeURL, names: []string{ir.WeightsLayer}}
	starting := r.connect("a", true)
	defer starting.close()
	_, _ = starting.handle(hello)
	expectKinds(t, r.exchange(starting), "RTDS 1")

	hello.versions = map[string]string{ir.WeightsLayer: "earlier"}
	returning := r.connect("a", true)
	defer returning.close()
	_, _ = returning.handle(hello)
	expectKinds(t, r.exchange(returning), "")
	_, _ = returning.handle(watch(translate.RDS, xdsenvoy.HTTPName))
	sent, _ := returning.due()
	expectKinds(t, sent, "RDS 1, RTDS 1")
}

func TestWeightsThatTheLayerCannotExpressSendTheRoutes(t *testing.T) {
	for name, filters := range map[string]traffic.Filters{
		"a fraction in a match": {Rewrite: &traffic.Rewrite{Hostname: "other"}},
		"a weighted cluster":    {RequestHeaders: &traffic.HeaderChanges{Remove: []string{"x-a"}}},
	} {
		r := newReplica(t, 3, 2)
		write := func(weight uint32) {
			filtered := toService(1, weight)
			filtered.Filters = filters
			r.writeRoute(ruleTo("", filtered, toService(2, 50)))
		}
		write(10)
		_, envoy := r.clientsOfSplits()
		write(20)
		if found, _ := tally(r.exchange(envoy)); found != "EDS 1, RDS 1" {
			t.Errorf("%s: expected the routes, found %q", name, found)
		}
	}
}

func TestTheWeightsOfVersionsBesideABackendWithFiltersSendTheRoutes(t *testing.T) {
	r := newReplica(t, 4, 2)
	write := func(percent uint32) {
		rule := splitOf(percent)
		rule.Backends = append(rule.Backends, toService(3, 50))
		rule.Backends[2].Filters.Rewrite = &traffic.Rewrite{Hostname: "other"}
		r.writeRoute(rule)
	}
	write(10)
	_, envoy := r.clientsOfSplits()
	write(20)
	if found, _ := tally(r.exchange(envoy)); !strings.HasSuffix(found, "RDS 1") {
		t.Errorf("expected the routes, found %q", found)
	}
}

func TestAnEnvoyWithTheLayerGetsTheRoutesOfItsNewCluster(t *testing.T) {
	r := newReplica(t, 3, 2)
	local := traffic.FromCluster[traffic.Route]{Spec: routeOfService0(ruleTo("/local", toService(1, 1)))}
	r.write(traffic.HTTPRoute.StoredFromClusterAs(), "c/n/route", local)
	_, envoy := r.clientsOfSplits()
	prefixes := []catalog.ClientPrefix{{Prefix: netip.MustParsePrefix("192.0.2.0/24")}}
	r.put(catalog.Record{Cluster: &catalog.Cluster{Name: "other", Prefixes: prefixes}})
	r.exchange(envoy)
	if routes := heldJSON(envoy, translate.RDS, xdsenvoy.HTTPName); strings.Contains(routes, "/local") {
		t.Errorf("Envoy still has the route of its previous cluster: %s", routes)
	}
}

func TestGRPCClientsShareTheirStandbyListener(t *testing.T) {
	r := newReplica(t, 3, 2)
	r.writeRoute(ruleTo("/a", toService(1, 1)))
	one, _ := r.bothClients()
	other, _ := r.bothClients()
	r.writeRoute(ruleTo("/a", toService(2, 1)))
	if r.exchange(one)[0].resources[0] != r.exchange(other)[0].resources[0] {
		t.Error("the listener with the standby route was encoded for each client")
	}
}
