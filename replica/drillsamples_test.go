package replica

import (
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/federator/federator/test/support/await"
)

// During a drill, each replica counts the DNS queries that it answers. AskSamples must return the counts of both replicas of
// the region.
func TestDrillSamplesAreCollectedFromAllReplicas(t *testing.T) {
	t.Parallel()
	inRealTime(t, func(t *testbed) {
		placeWithDNS := func(region, name string) Place {
			p := newPlace(t, region, name)
			p.DNSAddress = freeAddress(t)
			return p
		}
		first, second := placeWithDNS("us-west", "a"), placeWithDNS("us-west", "b")
		if _, err := Init(InitOptions{Place: first, TrustDomain: "test.example"}); err != nil {
			t.Fatal(err)
		}
		a := start(t, first, writeServices(t, "127.0.0.11"))
		await.True(t, waitTimeout, "the region is founded", func() bool { return a.keystore.Keyring().Version > 0 })
		a.join(t, second)
		b := start(t, second, noServices)
		await.True(t, waitTimeout, "both know the service", func() bool {
			return len(backendRegions(a, "shop/checkout")) == 1 && len(backendRegions(b, "shop/checkout")) == 1 && len(a.members.Siblings()) == 1
		})
		d := drillFor(a, "d", "us-west", time.Minute)
		d.Forced = true // the drill would leave no endpoint
		a.startDrill(t, d)

		// Each attempt queries both replicas, and then requires a counted lookup from each.
		await.True(t, waitTimeout, "both replicas' answers are in the sum", func() bool {
			for _, p := range []Place{first, second} {
				q := new(mdns.Msg).SetQuestion("checkout.shop.svc.clusterset.local.", mdns.TypeA)
				if _, _, err := (&mdns.Client{Timeout: time.Second}).Exchange(q, p.DNSAddress); err != nil {
					return false
				}
			}
			samplesByReplica := a.drills.AskSamples(t.Context(), "d")
			for _, s := range samplesByReplica {
				lookups := uint64(0)
				for _, bucket := range s.Buckets {
					lookups += bucket.Lookups
				}
				if lookups == 0 {
					return false
				}
			}
			return len(samplesByReplica) == 2
		})
	})
}
