package eastwest

import (
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/test/support/must"
)

func TestADrainWithdrawsTheGatewayMovesItsCallersAndDeletesIt(t *testing.T) {
	inWorld(t, func(w *world) {
		old, other := named("old", 1), named("other", 2)
		w.connect(old, other)
		if !w.stored("old").Withdrawn {
			t.Error("a gateway was advertised before the leader had probed it")
		}
		w.lead()
		w.pass(10 * time.Second)
		writes := w.written()
		w.expectAlways(10*time.Second, "steady gateways need no write", func() bool { return w.written() == writes && !w.stored("old").Withdrawn })

		w.behave(old, drains, answers)
		w.expectAfter(0, time.Second, "withdrawn", func() bool { return w.stored("old").Withdrawn })
		old.Advertise = []string{"192.0.2.9:7445"}
		w.connect(old, other)
		if g := w.stored("old"); !g.Withdrawn || g.Advertise[0] != old.Advertise[0] {
			t.Errorf("after another registration the gateway is %+v", g)
		}
		w.expectAfter(4*time.Second, 4500*time.Millisecond, "gateways moved", func() bool { return w.generation().Gateways == 1 })
		w.expectAfter(2*time.Second, 2500*time.Millisecond, "clients moved", func() bool { return w.generation().Clients == 1 })
		w.expectAlways(13*time.Second, "one change is enough", func() bool { return w.generation().Gateways == 1 })

		w.behave(old, refuses, refuses)
		w.connect(other)
		w.expectAfter(10*time.Second, 13*time.Second, "deleted", func() bool { return w.stored("old") == nil })
	})
}

func TestCallersStayUntilAnotherGatewayCanTakeOver(t *testing.T) {
	inWorld(t, func(w *world) {
		only := named("only", 1)
		w.behave(only, drains, answers)
		w.connect(only)
		w.lead()
		w.expectAlways(10*time.Second, "the generation stays", func() bool { return w.generation().Gateways == 0 })
		w.connect(only, named("new", 2))
		w.expectAfter(6*time.Second, 7*time.Second, "clients moved", func() bool { return w.generation().Clients == 1 })
	})
}

func TestAnUnreachableGatewayIsKeptWhileItHasAStream(t *testing.T) {
	inWorld(t, func(w *world) {
		gone, cutOff := named("gone", 1), named("cut-off", 2)
		w.connect(gone, cutOff)
		w.lead()
		w.pass(time.Second)
		w.behave(gone, refuses, refuses)
		w.behave(cutOff, hangs, hangs)
		w.connect(cutOff)
		w.pass(9 * time.Minute)
		if g := w.stored("gone"); g == nil || !g.Withdrawn {
			t.Fatalf("after 9 minutes the dead gateway is %+v, want it withdrawn", g)
		}
		w.pass(3 * time.Minute)
		if w.stored("gone") != nil || w.logged("deleted a gateway") != 1 || w.generation().Gateways != 0 {
			t.Errorf("want only the gateway without a stream deleted, and no new generation:\n%s", w.log.String())
		}
	})
}

func TestTheAuthorityDeletesTheObjectsOfRemovedRegions(t *testing.T) {
	inWorld(t, func(w *world) {
		keys := func(region string) []catalog.ObjectKey {
			return []catalog.ObjectKey{catalog.GatewayKey(region, "x"), catalog.LanePageKey(region, 0), {Kind: catalog.KindTunnelGeneration, Name: region}}
		}
		for _, key := range append(keys("east"), keys("removed")...) {
			must.OK(w.t, w.Write(w.ctx, &state.PutObject{ObjectKey: key, Spec: []byte("{}")}))
		}
		leader := Leader{Raft: w, Regions: func() []string { return []string{"west", "east"} }, Log: w.logger()}
		must.OK(w.t, leader.ForgetRemoved(w.ctx))
		for region, want := range map[string]bool{"east": false, "removed": true} {
			for _, key := range keys(region) {
				if got := read(w, key).Deleted; got != want {
					t.Errorf("%s: deleted is %t, want %t", key, got, want)
				}
			}
		}
	})
}

// clientsChange is a change of TunnelGeneration.Clients, and of Gateways before it.
type clientsChange struct{ gatewaysAt, clientsAt time.Duration }

// simulateDrains runs the planner beside one steady gateway. Each of the others drains for 20 seconds.
// It also returns when each of those was withdrawn.
func simulateDrains(starts []time.Duration, leaderChange time.Duration, writeFails func() bool) (changes []clientsChange, withdrawn []time.Duration) {
	var p planner
	var generation catalog.TunnelGeneration
	var raised time.Duration
	withdrawn = make([]time.Duration, len(starts))
	for at := time.Duration(0); at < 80*time.Second; at += leadEvery {
		if at == leaderChange {
			p = planner{}
		}
		gateways := []observed{{Gateway: named("steady", 100), health: health{state: catalog.GatewayReady}}}
		for i, start := range starts {
			if at >= start && at < start+20*time.Second {
				g := observed{Gateway: named(fmt.Sprint(i), byte(i)), health: health{state: catalog.GatewayDraining}}
				g.Withdrawn = withdrawn[i] != 0
				gateways = append(gateways, g)
			}
		}
		next := p.next(time.Unix(0, 0).Add(at), gateways, generation)
		if writeFails() {
			continue
		}
		for _, g := range next.toggle {
			withdrawn[g.Address.As4()[3]] = at
		}
		switch {
		case next.generation == nil:
			continue
		case next.generation.Clients == generation.Clients:
			raised = at
		case next.generation.Clients == generation.Clients+1:
			changes = append(changes, clientsChange{raised, at})
		}
		generation = *next.generation
	}
	return changes, withdrawn
}

func TestDrainsThatBeginTogetherShareOneChange(t *testing.T) {
	changes, _ := simulateDrains([]time.Duration{10 * time.Second, 11 * time.Second, 11600 * time.Millisecond}, 0, func() bool { return false })
	if len(changes) != 1 {
		t.Errorf("got the changes %v, want one", changes)
	}
}

func TestEveryDrainMovesItsCallersInTime(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		instant := rapid.Map(rapid.IntRange(25, 200), func(n int) time.Duration { return time.Duration(n) * leadEvery })
		starts, leaderChange := rapid.SliceOfN(instant, 1, 6).Draw(t, "starts"), time.Duration(0)
		limit, round, failEvery := 13*time.Second, 0, rapid.IntRange(2, 50).Draw(t, "failEvery")
		if rapid.Bool().Draw(t, "leaderChanges") {
			leaderChange, limit = instant.Draw(t, "leaderChange"), 20*time.Second
		}
		changes, withdrawn := simulateDrains(starts, leaderChange, func() bool { round++; return round%failEvery == 0 })
		for i, c := range changes {
			if c.clientsAt-c.gatewaysAt < clientsDelay || i > 0 && c.clientsAt-changes[i-1].clientsAt < clientsHold {
				t.Fatalf("change %d of %v came too early", i, changes)
			}
		}
	drains:
		for i, start := range starts {
			for _, c := range changes {
				if c.gatewaysAt >= withdrawn[i]+balancerDelay && c.clientsAt <= start+limit {
					continue drains
				}
			}
			t.Fatalf("no change of %v covers the drain that began at %v", changes, start)
		}
	})
}
