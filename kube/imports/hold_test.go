package imports

import (
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/persistent"
	"github.com/federator/federator/kube/keptname"
)

// evacuate takes a scope out, or brings everything back if it is zero.
func (s *store) evacuate(scope catalog.Scope) {
	s.in.Conditions.Drills = nil
	if scope.Region != "" {
		s.in.Conditions.Drills = []catalog.DrillInForce{{ID: "d", Scope: scope, Share: 1_000_000}}
	}
}

// settleSlowly lets Kubernetes' controller act only when the writer waits for it. The name must have an endpoint after each step.
func (s *store) settleSlowly(t *testing.T) {
	t.Helper()
	s.slowController = true
	check := func(after string) {
		t.Helper()
		if len(keptname.Ready(append(s.keptSlices(), s.in.kept.ownSlices...)...)) == 0 {
			t.Fatalf("the name is empty after %s", after)
		}
	}
	for range 10 {
		writes := Make(s.in).Writes
		for _, w := range writes {
			s.apply(t, w)
			check(describeWrites([]Write{w}))
		}
		if len(writes) == 0 {
			s.listPods()
			check("Kubernetes has updated its slices")
		}
	}
}

func newHeldName(t *testing.T) *store {
	s := newImportingCluster(t)
	s.setKept(t, catalog.KeptFull, keptAtHome(healthy(2)), keptAbroad())
	s.evacuate(catalog.Scope{Region: "us-west"})
	s.settleSlowly(t)
	s.expectHeld(t, true)
	s.expectKept(t, map[string]int{"east-1": 4})
	return s
}

func (s *store) expectHeld(t *testing.T, want bool) {
	t.Helper()
	if got := keptname.IsHeld(s.in.kept.service); got != want {
		t.Fatalf("the name is held: %t, want %t", got, want)
	}
}

func TestHeldNameIsGivenBackWithoutAGap(t *testing.T) {
	for name, end := range map[string]func(*store){
		"the evacuation ends":       func(s *store) { s.evacuate(catalog.Scope{}) },
		"the export is deleted":     func(s *store) { s.in.kept.Decision = keptname.Decision{} },
		"the form becomes overflow": func(s *store) { s.keep(catalog.KeptOverflow, keptAtHome(healthy(2))) },
		"the other cluster fails": func(s *store) {
			s.setKept(t, catalog.KeptFull, keptAtHome(healthy(2)), backend("east-1@us-east/a", unhealthy(4)))
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newHeldName(t)
			end(s)
			s.settleSlowly(t)
			s.expectHeld(t, false)
			s.expectKept(t, nil)
			if s.in.kept.podsService != nil {
				t.Error("the pods Service remains")
			}
		})
	}
}

func TestHeldNameStaysHeldWhileItsPodsRestart(t *testing.T) {
	s := newHeldName(t)
	s.setKept(t, catalog.KeptFull, keptAtHome("??"), keptAbroad())
	s.settleSlowly(t)
	s.expectHeld(t, true)
}

func TestHeldNameYieldsUntilTheCallsMayReturn(t *testing.T) {
	s := newHeldName(t)
	s.applyKept(Write{Verb: RemoveKey, Object: s.in.kept.service})
	s.settleSlowly(t)
	s.expectHeld(t, false)
	s.expectKept(t, nil)
	if c := findCondition(t, s.in.Facts.Export.Status.Conditions, keptname.Condition); c.Reason != keptname.ReasonKeyRemoved {
		t.Errorf("got %v", c)
	}
	s.evacuate(catalog.Scope{})
	s.settleSlowly(t)
	s.evacuate(catalog.Scope{Region: "us-west"})
	s.settleSlowly(t)
	s.expectHeld(t, true)
}

// Weights hold a name all the time, so the calls never return between two moves.
func TestNameThatWeightsHoldIsHeldAgainForEachMove(t *testing.T) {
	for name, move := range map[string]func(*store){
		"a drill": func(s *store) { s.evacuate(catalog.Scope{Region: "us-west"}) },
		"an evacuation": func(s *store) {
			s.in.Service.Evacuations = []*catalog.ActiveEvacuation{{
				ScopedEvacuation: catalog.ScopedEvacuation{Scope: catalog.Scope{Region: "us-west"}}, Object: &catalog.Object{}, Share: 1_000_000,
			}}
		},
		"other weights": func(s *store) { s.in.Conditions.Policies.Get(checkout.String()).Weights["us-west"] = 0 },
	} {
		t.Run(name, func(t *testing.T) {
			s := newImportingCluster(t)
			s.setKept(t, catalog.KeptFull, keptAtHome(healthy(2)), keptAbroad())
			s.weighEqually()
			for range 2 {
				s.settleSlowly(t)
				s.expectHeld(t, true)
				s.applyKept(Write{Verb: RemoveKey, Object: s.in.kept.service})
				s.settleSlowly(t)
				s.expectHeld(t, false)
				move(s)
			}
		})
	}
}

// A server-side apply removes the key. Calls to forbidden pods must end again, and the export must say that they can happen.
func TestHeldNameDoesNotYieldToForbiddenPods(t *testing.T) {
	s := newHeldName(t)
	s.evacuate(catalog.Scope{})
	s.in.Conditions.Policies = persistent.Of(map[string]catalog.Policy{catalog.DefaultPolicy: {FailoverRegions: []string{"us-east"}}})
	s.settleSlowly(t)
	s.applyKept(Write{Verb: RemoveKey, Object: s.in.kept.service})
	s.settleSlowly(t)
	if c := findCondition(t, s.in.Facts.Export.Status.Conditions, keptname.Condition); c.Reason != keptname.ReasonForbidden {
		t.Errorf("got %v", c)
	}
	s.expectHeld(t, true)
	s.expectKept(t, map[string]int{"east-1": 4})
}

func TestNameIsHeldOnlyIfItsOwnPodsLoseCalls(t *testing.T) {
	for name, c := range map[string]struct {
		scope catalog.Scope
		want  bool
	}{
		"its zone is evacuated":       {scope: catalog.Scope{Region: "us-west", Zone: "b"}, want: true},
		"another zone is evacuated":   {scope: catalog.Scope{Region: "us-west", Zone: "c"}},
		"another region is evacuated": {scope: catalog.Scope{Region: "us-east"}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newImportingCluster(t)
			s.setKept(t, catalog.KeptFull, keptAtHome(healthy(2), inZone("b"), healthy(2)), keptAbroad())
			s.evacuate(c.scope)
			s.settleSlowly(t)
			s.expectHeld(t, c.want)
		})
	}
}
