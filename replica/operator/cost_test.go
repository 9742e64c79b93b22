package operator

import (
	"fmt"
	"math"
	"runtime"
	"testing"

	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/requests"
)

// allocated returns the bytes that a call allocates. They stand in for time, because they do not depend on the machine.
func allocated(call func()) uint64 {
	least := uint64(math.MaxUint64) // other goroutines can only add to a sample
	for range 20 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		call()
		runtime.ReadMemStats(&after)
		least = min(least, after.TotalAlloc-before.TotalAlloc)
	}
	return least
}

func TestObjectsCostNoMoreAmongManyOthers(t *testing.T) {
	f := newFixture(t)
	objects := f.objects()
	policies := func(prefix string, n int) *kindspb.ChangeRequest {
		all := &kindspb.ChangeRequest{}
		for i := range n {
			all.Objects = append(all.Objects, requests.Policy(fmt.Sprint("shop/", prefix, i), "{}").GetObjects()...)
		}
		return all
	}
	route := func(name string) *kindspb.ChangeRequest {
		const spec = `{"parents": [{"service": {"namespace": "shop", "name": %q}}], "rules": [{}]}`
		return requests.Object("HTTPRoute", "shop/"+name, fmt.Sprintf(spec, name))
	}
	dryRun := func(r *kindspb.ChangeRequest) func() {
		r.DryRun = true
		return func() { must.Get(objects.Apply(t.Context(), r)) }
	}
	get := func(kind, name string, consistent bool) func() {
		return func() {
			must.Get(objects.List(t.Context(), &kindspb.ListRequest{Kind: kind, Name: name, Consistent: consistent}))
		}
	}
	f.apply(checkoutDocument)
	must.Get(objects.Apply(t.Context(), policies("first-", 1)))
	must.Get(objects.Apply(t.Context(), route("checkout")))
	const others = 2000
	// The statuses of routes are not indexed by name, so the search for one builds the name of each.
	const routeNames = others * 64
	tests := []struct {
		name          string
		call          func()
		extra, before uint64
	}{
		{name: "apply policies", call: dryRun(policies("new-", 50))},
		{name: "apply a service", call: dryRun(requests.Services(checkoutDocument))},
		{name: "apply a route", call: dryRun(route("checkout")), extra: routeNames},
		{name: "get a policy", call: get(kinds.KindResolutionPolicy, "shop/first-0", false)},
		{name: "get a policy consistently", call: get(kinds.KindResolutionPolicy, "shop/first-0", true)},
		{name: "get a service", call: get(kinds.KindStaticService, "shop/checkout", false)},
		{name: "get a route", call: get("HTTPRoute", "shop/checkout", false), extra: routeNames},
		{name: "list trust domains", call: func() { must.Get(f.server.ListTrustDomains(t.Context(), &pb.ListTrustDomainsRequest{})) }},
	}
	for i := range tests {
		tests[i].before = allocated(tests[i].call)
	}
	sets := &state.PutSets{Cluster: "west-1", Source: "api"}
	routes := &kindspb.ChangeRequest{}
	for i := range others {
		name := fmt.Sprint("other-", i)
		sets.Upserts = append(sets.Upserts, endpointSet("west-1", "api", name, "10.1.0.1"))
		routes.Objects = append(routes.Objects, route(name).GetObjects()...)
	}
	f.commit(sets)
	must.Get(objects.Apply(t.Context(), policies("other-", others)))
	must.Get(objects.Apply(t.Context(), routes))
	for _, test := range tests {
		if found := allocated(test.call); found > test.before+test.extra+4*others { // less than a pointer for each
			t.Errorf("%s: expected about %d bytes of allocations, as without other objects, found %d", test.name, test.before, found)
		}
	}
}
