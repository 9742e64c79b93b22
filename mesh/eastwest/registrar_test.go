package eastwest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
)

func TestTheBalancersAddressesAreFollowed(t *testing.T) {
	inWorld(t, func(w *world) {
		behind, own := named("behind", 1), named("own", 2)
		behind.Advertise = nil
		w.connect(behind, own)
		for _, step := range []struct{ balancer, want []string }{
			{[]string{"lb.example:7445"}, []string{"lb.example:7445"}},
			{nil, []string{"lb.example:7445"}}, // unknown, as after a restart
			{[]string{"192.0.2.7:7445"}, []string{"192.0.2.7:7445"}},
			{[]string{}, nil},
		} {
			w.locked(func() { w.balancer = step.balancer })
			w.pass(time.Second)
			if got := w.stored("behind").Advertise; !slices.Equal(got, step.want) || !slices.Equal(w.stored("own").Advertise, own.Advertise) {
				t.Errorf("with the balancer %v the gateways advertise %v and %v", step.balancer, got, w.stored("own").Advertise)
			}
		}
	})
}

func TestAGatewayReplacesThePredecessorAtItsAddress(t *testing.T) {
	inWorld(t, func(w *world) {
		w.connect(named("old", 1))
		w.connect(named("old", 1), named("new", 1)) // the old stream lingers
		writes := w.written()
		w.expectAlways(5*time.Second, "only the new gateway is registered", func() bool {
			return w.stored("old") == nil && w.stored("new") != nil && w.written() == writes
		})
	})
}

func TestANameMovesToAnotherAddressOnlyWhenTheFirstIsDead(t *testing.T) {
	inWorld(t, func(w *world) {
		first, second := named("g", 1), named("g", 2)
		w.connect(first)
		w.connect(second)
		w.expectAlways(5*time.Second, "the first keeps the name", func() bool { return w.stored("g").Address == first.Address })
		w.behave(first, refuses, refuses)
		w.expectAfter(time.Second, 3*time.Second, "the second has the name", func() bool { return w.stored("g").Address == second.Address })
		w.expectAfter(0, time.Second, "the path is up", w.pathIs(catalog.PathUp))
	})
}

func TestARegionHasALimitedNumberOfGateways(t *testing.T) {
	inWorld(t, func(w *world) {
		var all []catalog.Gateway
		for i := range catalog.MaxGateways + 1 {
			all = append(all, named(fmt.Sprint("g", i), byte(i+1)))
		}
		w.connect(all...)
		if w.stored(all[catalog.MaxGateways-1].Name) == nil || w.stored(all[catalog.MaxGateways].Name) != nil || w.logged("which is the limit") != 1 {
			t.Errorf("want exactly %d gateways, and one warning", catalog.MaxGateways)
		}
	})
}
