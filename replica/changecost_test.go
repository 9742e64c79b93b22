package replica

import (
	"fmt"
	"math"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/requests"
)

// bytesOfChanges returns what two regions allocate for one apply and one delete of each kind, until both have settled them. The
// federation has so many other services, each with a policy and a route.
func bytesOfChanges(t *testbed, services int) map[string]uint64 {
	const name = `{"namespace":"shop","name":%[1]q}`
	const route = `{"parents":[{"service":` + name + `}],"rules":[{"backends":[{"service":` + name + `,"weight":1}]}]}`
	const service = "- {name: shop/%s, ports: [{name: dns, port: 53, protocol: SCTP}], endpoints: [{address: 127.0.0.9}]}\n"
	west := startFirstReplica(t, "us-west", "a", noServices)
	east := west.admit(t, "us-east", "a", noServices)
	stored := &state.MergeObjects{}
	var document strings.Builder
	for i := range services {
		one := fmt.Sprint("s", i)
		fmt.Fprintf(&document, service, one)
		for kind, spec := range map[catalog.ObjectKind]string{catalog.KindPolicy: "{}", "httproute": fmt.Sprintf(route, one)} {
			stored.Objects = append(stored.Objects, catalog.Object{
				ObjectKey: catalog.ObjectKey{Kind: kind, Name: "shop/" + one},
				Version:   catalog.ObjectVersion{Generation: 1, Region: "us-west"},
				Spec:      []byte(spec),
			})
		}
	}
	must.Get(west.objects().Apply(t.Context(), requests.Services("services:\n"+document.String()+fmt.Sprintf(service, "one"))))
	mustWrite(t, west, stored)
	await.True(t, longTimeout, "the other region has everything", func() bool {
		return len(east.catalog.Objects(catalog.KindPolicy)) == services && len(east.members.UnadoptedObjects()) == 0
	})
	time.Sleep(5 * time.Second)

	least := map[string]uint64{}
	for kind, request := range map[string]*kindspb.ChangeRequest{
		"policy":  requests.Policy("shop/one", `{"ramp":"1s"}`),
		"route":   requests.Object("HTTPRoute", "shop/one", fmt.Sprintf(route, "one")),
		"service": requests.Services("services:\n" + fmt.Sprintf(service, "other")),
	} {
		least[kind] = math.MaxUint64
		for range 3 { // periodic work, such as the checks, falls into some of the rounds
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			must.Get(west.objects().Apply(t.Context(), request))
			time.Sleep(3 * time.Second)
			must.Get(west.objects().Delete(t.Context(), request))
			time.Sleep(3 * time.Second)
			runtime.ReadMemStats(&after)
			least[kind] = min(least[kind], after.TotalAlloc-before.TotalAlloc)
		}
	}
	return least
}

// This test is not parallel, because it counts the allocations of the whole process.
func TestChangeAllocatesTheSameAtEverySize(t *testing.T) {
	var small, large map[string]uint64
	inVirtualTime(t, func(t *testbed) { small = bytesOfChanges(t, 10) })
	inVirtualTime(t, func(t *testbed) { large = bytesOfChanges(t, 1000) })
	for kind := range small {
		t.Logf("%s: %d bytes among 10 services, and %d among 1,000", kind, small[kind], large[kind])
		if large[kind] > small[kind]*5/4 {
			t.Errorf("the change of a %s allocates more in a larger federation", kind)
		}
	}
}
