package drill

import (
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/locality"
)

// A plan evaluates services with the same equivalenceKey only once, so services that resolve differently need different keys.
//
// Here all endpoints are unhealthy. An ordinary service then uses them all. A headless one still omits the closed endpoints: those
// that their source reports as not ready, here in cluster two. So the drilled cluster one has a different share of the two services.
func TestEquivalenceKeySeparatesHeadlessServiceWithClosedEndpoints(t *testing.T) {
	// The drill evacuates cluster one.
	scope := catalog.Scope{Region: "us-west", Cluster: "one"}
	evaluate := func(headless bool) (key string, share uint32) {
		s := serviceIn("db", "us-west/a/one", "us-west/a/two")
		s.Headless = headless
		for _, b := range s.Backends {
			for i := range b.Health {
				b.Health[i] = catalog.Unhealthy
			}
		}
		s.Backends[0].Set.Check = &catalog.Check{} // these endpoints only fail their checks, and are not closed
		conditions := newWorld(s).Conditions
		resolution := locality.Resolve(locality.Input{Service: s, Conditions: conditions, Client: catalog.Locality{Region: "us-west"}})
		return string(equivalenceKey(nil, conditions, scope, s)), weightInScope(&resolution.Priorities[0].Localities[0], scope)
	}
	ordinaryKey, ordinaryShare := evaluate(false)
	headlessKey, headlessShare := evaluate(true)
	if ordinaryShare == headlessShare {
		t.Fatalf("expected different shares, found %d for both", ordinaryShare)
	}
	if ordinaryKey == headlessKey {
		t.Errorf("services with the shares %d and %d have the same key", ordinaryShare, headlessShare)
	}
}
