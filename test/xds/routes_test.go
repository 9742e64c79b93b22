//go:build e2e

package xds

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/support/xdsserver"
)

func weighted(service string, weight uint32) traffic.Backend {
	return traffic.Backend{Service: traffic.Name{Namespace: "shop", Name: service}, Weight: weight}
}

func ruleFor(match traffic.Match, backends ...traffic.Backend) traffic.RouteRule {
	return traffic.RouteRule{Matches: []traffic.Match{match}, Action: traffic.Action{Backends: backends}}
}

// The calls of a [client] match everyCall and healthCalls, but not otherCalls.
var everyCall, healthCalls, otherCalls = traffic.Match{}, traffic.Match{Path: "/grpc.health.v1.Health"}, traffic.Match{Path: "/other.Service"}

// routeCheckout replaces the HTTPRoute of shop/checkout, or deletes it if there are no rules.
func routeCheckout(s *xdsserver.Server, rules ...traffic.RouteRule) {
	var spec any
	if len(rules) > 0 {
		spec = traffic.Route{Parents: []traffic.Parent{{Service: weighted("checkout", 0).Service}}, Rules: rules}
	}
	s.Object(catalog.ObjectKind(traffic.HTTPRoute.StoredAs()), "shop/checkout", spec)
}

// exportVersions exports services with one server each, which has the name of its service. With
// mTLS, that is also the name of its account.
func exportVersions(t *testing.T, s *xdsserver.Server, mtls bool, names ...string) {
	for _, name := range names {
		if mtls {
			s.Export(servedBy("shop/"+name, []string{"shop/" + name}, tlsServer(t, s, name)))
		} else {
			s.Export(xdsserver.Set("shop/"+name, "west", plainServer(t, name)))
		}
	}
	if mtls {
		s.Object(catalog.KindMTLS, "shop/checkout", catalog.MTLS{})
	}
}

func TestRouteChangesFailNoCall(t *testing.T) {
	eachDataPlane(t, func(t *testing.T, s *xdsserver.Server, connect connect) {
		changeRoutesUnderLoad(t, s, false, func() client { return connect(s.Bootstrap("shop/frontend"), "checkout.shop") })
	})
}

func TestRouteChangesFailNoCallWithMTLS(t *testing.T) {
	eachDataPlane(t, func(t *testing.T, s *xdsserver.Server, connect connect) {
		changeRoutesUnderLoad(t, s, true, func() client { return connect(s.Bootstrap("shop/frontend"), "checkout.shop") })
	})
}

// changeRoutesUnderLoad makes 100 changes, of which each moves all calls to another server. Most
// of them name a cluster or a backend that the client does not have at that time.
func changeRoutesUnderLoad(t *testing.T, s *xdsserver.Server, mtls bool, connect func() client) {
	names := []string{"checkout"}
	for i := range 23 {
		names = append(names, fmt.Sprint("v", i))
	}
	exportVersions(t, s, mtls, names...)
	c := connect()
	c.reaches(t, "checkout")
	defer failNoCall(t, c)()
	for change := range 100 {
		from, to := names[1+change%23], names[1+(change+1)%23]
		switch change % 10 {
		case 0, 5: // a backend and its weight arrive together
			routeCheckout(s, ruleFor(everyCall, weighted(to, 1)))
		case 1, 6:
			routeCheckout(s, ruleFor(everyCall, weighted(from, 0), weighted(to, 100)))
		case 2, 8:
			routeCheckout(s, ruleFor(healthCalls, weighted(to, 1)), ruleFor(everyCall, weighted(from, 1)))
		case 3:
			routeCheckout(s, ruleFor(healthCalls, weighted(from, 0), weighted(to, 1)))
		case 4:
			routeCheckout(s, ruleFor(otherCalls, weighted(from, 1)), ruleFor(healthCalls, weighted(to, 1)))
		case 7:
			filtered := weighted(to, 1)
			filtered.Filters.RequestHeaders = &traffic.HeaderChanges{Set: []traffic.Header{{Name: "x-version", Value: to}}}
			routeCheckout(s, ruleFor(everyCall, weighted(from, 0), filtered))
		default:
			routeCheckout(s)
			to = "checkout"
		}
		c.reachesAll(t, to)
	}
}

func TestClientsFollowNewWeightsAlsoAtTheirNextReplica(t *testing.T) {
	eachDataPlane(t, func(t *testing.T, first *xdsserver.Server, connect connect) {
		second := xdsserver.In(t, first.Domain, first.Catalog)
		secondAddress := freePort(t).String()
		exportVersions(t, first, false, "checkout", "v1", "v2")
		favor := func(version string, more ...traffic.RouteRule) {
			weights := map[string]uint32{"v1": 1, "v2": 1}
			weights[version] = 999_999
			routeCheckout(first, append(more, ruleFor(everyCall, weighted("v1", weights["v1"]), weighted("v2", weights["v2"])))...)
		}
		favor("v1")
		c := connect(atReplicas(first.Bootstrap("shop/frontend"), first.Address, secondAddress), "checkout.shop")
		c.reaches(t, "v1")
		defer failNoCall(t, c)()
		favor("v2")
		c.reaches(t, "v2")
		favor("v1", ruleFor(otherCalls, weighted("v2", 1)))
		c.reaches(t, "v1")
		favor("v2", ruleFor(otherCalls, weighted("v2", 1)))
		c.reaches(t, "v2")

		first.Stop()
		favor("v1", ruleFor(otherCalls, weighted("v2", 1)))
		appearAt(t, secondAddress, second)
		c.reaches(t, "v1")
	})
}

// failNoCall keeps two callers busy until the returned function is called.
func failNoCall(t *testing.T, c client) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var callers sync.WaitGroup
	for range 2 {
		callers.Go(func() {
			for wait.For(ctx, 2*time.Millisecond) {
				if _, _, err := c(); err != nil {
					t.Errorf("a call failed: %v", err)
					return
				}
			}
		})
	}
	return func() {
		cancel()
		callers.Wait()
	}
}
