//go:build e2e

package xds

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/xdsserver"
)

// Envoy's manual: a priority that is half healthy keeps 70 % of its traffic.
func TestSharesAreThoseOfSpillOverAndWeights(t *testing.T) {
	eachDataPlane(t, func(t *testing.T, s *xdsserver.Server, connect connect) {
		west := xdsserver.Set("shop/checkout", "west",
			plainServer(t, "light"), plainServer(t, "heavy"), plainServer(t, "sick"), plainServer(t, "also-sick"), plainServer(t, "draining"))
		west.Endpoints[1].Weight = 6
		west.Endpoints[2].Health, west.Endpoints[3].Health = catalog.Unhealthy, catalog.Unhealthy
		west.Endpoints[4].Health = catalog.Draining // it does not count, so half of west's endpoints are healthy
		s.Export(west, xdsserver.Set("shop/checkout", "east", plainServer(t, "east")), xdsserver.Set("shop/checkout", "south", plainServer(t, "south")))
		connect(s.Bootstrap("shop/frontend"), "checkout.shop.svc.clusterset.local:80").shares(t, map[string]float64{"light": 0.1, "heavy": 0.6, "east": 0.3})
	})
}

func TestNoClientRefusesAnyView(t *testing.T) {
	eachDataPlane(t, func(t *testing.T, s *xdsserver.Server, connect connect) {
		var addresses []string // few, so that clusters have some in common
		for range 8 {
			addresses = append(addresses, plainServer(t, "any"))
		}
		s.Export(xdsserver.Set("shop/checkout", "west", addresses[0]))
		c := connect(s.Bootstrap("shop/frontend"), "checkout.shop")
		c.reaches(t, "any")
		luck := rand.New(rand.NewPCG(20261225, 0))
		for n := 0; s.Metric("federator_xds_resources_sent_total") < 200; n++ {
			if n == 10_000 {
				t.Fatal("expected changes to be sent")
			}
			shake(s, luck, addresses)
			acknowledged(t, s)
		}
		s.Object(catalog.KindMTLS, "shop/checkout", nil)
		s.Object(catalog.KindPolicy, "shop/checkout", catalog.Policy{FailoverRegions: []string{"north"}})
		s.Export(xdsserver.Set("shop/checkout", "north", plainServer(t, "north")))
		c.reaches(t, "north")
	})
}

// acknowledged waits until all clients have taken what they were sent. The first look may come
// before the server has seen the last change, and does not count.
func acknowledged(t testing.TB, s *xdsserver.Server) {
	t.Helper()
	looks := 0
	await.Until(t, patience, "the clients to acknowledge", func() error {
		looks++
		for _, c := range s.Clients() {
			for _, sub := range c.GetSubscriptions() {
				if sub.GetState() == "refused" {
					t.Fatalf("expected no refusal, found %v", sub)
				}
				if sub.GetState() == "pending" || looks == 1 {
					return fmt.Errorf("found %v", sub)
				}
			}
		}
		return nil
	})
}

func oneOf[T any](luck *rand.Rand, values ...T) T { return values[luck.IntN(len(values))] }

// shake replaces the endpoints of one cluster, and one of the things that decide beside them.
func shake(s *xdsserver.Server, luck *rand.Rand, addresses []string) {
	region := func() string { return oneOf(luck, "west", "east", "south") }
	luck.Shuffle(len(addresses), func(i, j int) { addresses[i], addresses[j] = addresses[j], addresses[i] })
	set := xdsserver.Set("shop/checkout", region(), addresses[:luck.IntN(4)]...)
	set.Cluster += oneOf(luck, "", "b")
	set.Identities = oneOf(luck, nil, []string{"shop/a"}, []string{"shop/a", "shop/b"})
	for i := range set.Endpoints {
		e := &set.Endpoints[i]
		e.Zone, e.Weight = oneOf(luck, "", "a", "b"), oneOf[uint32](luck, 1, 1, 7, 65535)
		e.Health = oneOf(luck, catalog.Healthy, catalog.Healthy, catalog.Degraded, catalog.Unhealthy, catalog.Draining, catalog.Unknown)
	}
	s.Export(set)
	now, second := time.Now(), catalog.Duration(time.Second)
	switch luck.IntN(5) {
	case 0:
		s.Object(catalog.KindPolicy, "shop/checkout", catalog.Policy{
			Weights: oneOf(luck, nil, map[string]uint32{"west": 1, "east": 1_000_000}, map[string]uint32{"west/a": 0, "south": 3}),
			Ramp:    oneOf(luck, new(second), new(catalog.Duration)), PanicThresholdPercent: new(oneOf[uint32](luck, 0, 50, 100)),
		})
	case 1:
		s.Object(catalog.KindEvacuation, "west", oneOf[any](luck, nil,
			catalog.RegionEvacuation{Region: "west", Started: now, Duration: 600 * second}))
	case 2:
		s.Object(catalog.KindDrill, "d", oneOf[any](luck, nil, catalog.Drill{
			ID: "d", Kind: catalog.DrillEvacuate, State: catalog.DrillRunning, Region: xdsserver.Region, Created: now, Begun: now,
			Scope: catalog.Scope{Region: region(), Zone: oneOf(luck, "", "a")}, Shape: catalog.Shape{Ramp: oneOf(luck, 0, second), Hold: 60 * second},
		}))
	case 3:
		s.Catalog.SetReachability(catalog.Reachability{Regions: map[string]catalog.Reach{region(): oneOf(luck, catalog.Reachable, catalog.Out)}}, now)
	case 4:
		s.Object(catalog.KindMTLS, "shop/checkout", oneOf[any](luck, nil, nil, catalog.MTLS{}))
	}
}
