package xdsserver

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/xds/ir"
	"github.com/federator/federator/xds/translate"
)

// securedVersions returns a replica whose service 0 requires mTLS. Services 1 and 2 have identities of their own.
func securedVersions(t *testing.T) *replica {
	r := newReplica(t, 3, 2)
	for n, id := range []string{"n/parent", "n/stable", "n/canary"} {
		set := r.set(n)
		set.Identities = []string{id}
		r.put(catalog.Record{Set: set})
	}
	r.require("n/s00000", "{}")
	return r
}

// pass lets time pass in a synctest bubble.
func (r *replica) pass(d time.Duration) {
	time.Sleep(d)
	r.cache.invalidate(r.view.StepRamps(time.Now()))
}

func TestTheServersOfABackendUseMTLSBeforeAndAfterItsClients(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := securedVersions(t)
		grpc, _ := r.bothClients()
		expect := func(when, want string) {
			t.Helper()
			r.settle(grpc)
			id, at := "spiffe://"+trustDomain+"/ns/n/sa/canary", netip.AddrPortFrom(r.set(2).Endpoints[0].Address, 80)
			got := fmt.Sprintf("mTLS %t, clients %t", r.view.PolicyOf(id, at, true).Callers != nil, strings.Contains(heldJSON(grpc, translate.EDS, plainCluster), "@n/s00002"))
			if got != want || r.view.RejectsServer(id, at) {
				t.Errorf("%s: got %s, want %s; the server is rejected: %t", when, got, want, r.view.RejectsServer(id, at))
			}
		}
		r.writeRoute(ruleTo("", toService(2, 1)))
		expect("when the route names the backend", "mTLS true, clients false")
		r.pass(ir.ServerLead)
		expect("after the lead", "mTLS true, clients true")
		r.writeRoute(ruleTo("", toService(0, 1)))
		expect("when the route drops the backend", "mTLS true, clients false")
		r.pass(ir.RemovalTimeout)
		expect("after the clients have left", "mTLS false, clients false")
	})
}

func TestOnlyPoliciesThatGovernItsServersCloseAServiceToSharedEnvoys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := securedVersions(t)
		r.put(catalog.Record{Cluster: &catalog.Cluster{Name: "other"}})
		r.putObject(catalog.KindClusterAccessPolicy, "other/n/p", `{"spec":{"allow":[{"callers":["a/b"]}]}}`)
		if r.service0().LimitsCallers {
			t.Error("a cluster without servers of the service closed it to shared Envoys")
		}
		r.putObject(catalog.KindAccessPolicy, "n/p", `{"targetRefs":[{"kind":"Service","name":"s00002"}],"allow":[{"callers":["a/b"]}]}`)
		r.writeRoute(ruleTo("", toService(2, 1)))
		if r.pass(ir.ServerLead); !r.service0().LimitsCallers {
			t.Error("a shared Envoy lends its identity to calls that a route sends to a backend which limits its callers")
		}
	})
}

func TestAClusterLocalMirrorHasItsOwnClusterWithoutFailover(t *testing.T) {
	r := newReplica(t, 2, 2)
	other := r.set(0)
	other.Cluster, other.Endpoints = "d", []catalog.Endpoint{{ID: "e", Address: netip.MustParseAddr("10.9.0.1"), Weight: 1, Health: catalog.Healthy}}
	r.put(catalog.Record{Cluster: &catalog.Cluster{Name: "d"}})
	r.put(catalog.Record{Set: other})
	rule := ruleTo("/a", toService(1, 1))
	rule.Filters.Mirrors = []traffic.Mirror{{Backend: toService(1, 0), PerMillion: 1}}
	r.write(traffic.HTTPRoute.StoredFromClusterAs(), "c/n/route", traffic.FromCluster[traffic.Route]{Spec: routeOfService0(rule)})
	_, envoy := r.bothClients()
	const backend = plainCluster + "/to-s00001.n:80/in-c"
	for cluster, want := range map[string]bool{backend: true, backend + "/mirror": false} {
		if got := strings.Contains(heldJSON(envoy, translate.EDS, cluster), "10.9.0.1"); got != want {
			t.Errorf("%s has the endpoint of the other cluster: %t, want %t", cluster, got, want)
		}
	}
}
