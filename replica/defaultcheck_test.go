package replica

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
)

func TestDefaultCheckIsBelievedOnlyIfNoOtherReplicaReachesTheEndpoint(t *testing.T) {
	simulate(t, []int{3}, func(f *simFederation) {
		region := f.regions[0]
		owner := region.node(region.nodes[0].publisher.Owner())
		endpoint := region.clusters[0].endpoint(0)
		expect := func(name catalog.ServiceName, want catalog.Health) {
			f.t.Helper()
			b := backendsOf(owner, name)[0]
			i := slices.IndexFunc(b.Set.Endpoints, func(e catalog.Endpoint) bool { return e.Address == endpoint })
			if b.Health[i] != want {
				f.t.Errorf("%s: got %s, want %s", name, b.Health[i], want)
			}
		}
		f.addFilter(allPackets, func(from, to netip.Addr) bool { return from == owner.addr && to == endpoint })
		time.Sleep(6 * time.Second)
		expect(webService, catalog.Unhealthy)
		expect(uncheckedService, catalog.Healthy)
		f.closeEndpoint(region, region.clusters[0], 0)
		time.Sleep(20 * time.Second)
		expect(uncheckedService, catalog.Unhealthy)
	})
}
