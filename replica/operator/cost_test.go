package operator

import (
	"fmt"
	"testing"

	"github.com/federator/federator/internal/api/kindspb"
	"github.com/federator/federator/kinds"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/requests"
)

// Allocations stand in for time, because they do not depend on the machine.
func TestObjectsCostNoMoreAmongManyOthers(t *testing.T) {
	objects := newFixture(t).objects()
	file := func(prefix string, n int) *kindspb.ChangeRequest {
		all := &kindspb.ChangeRequest{}
		for i := range n {
			all.Objects = append(all.Objects, requests.Policy(fmt.Sprint("shop/", prefix, i), "{}").GetObjects()...)
		}
		return all
	}
	must.Get(objects.Apply(t.Context(), file("first-", 1)))
	dryRun := file("new-", 50)
	dryRun.DryRun = true
	get := &kindspb.ListRequest{Kind: kinds.KindResolutionPolicy, Name: "shop/first-0"}
	calls := map[string]func(){
		"apply": func() { must.Get(objects.Apply(t.Context(), dryRun)) },
		"get":   func() { must.Get(objects.List(t.Context(), get)) },
	}
	alone := map[string]float64{}
	for name, call := range calls {
		alone[name] = testing.AllocsPerRun(10, call)
	}
	const others = 2000
	must.Get(objects.Apply(t.Context(), file("other-", others)))
	for name, call := range calls {
		if found := testing.AllocsPerRun(10, call); found > alone[name]+others/2 {
			t.Errorf("%s: expected about %.0f allocations, as without other objects, found %.0f", name, alone[name], found)
		}
	}
}
