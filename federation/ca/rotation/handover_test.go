package rotation

import (
	"strings"
	"testing"
)

// settledWorld returns a world in which every replica has acknowledged the plan, and nothing rotates.
func settledWorld(t *testing.T) World {
	f := newFederation(t, 1, Policy{})
	for _, r := range f.regions {
		r.report = f.reportOf(r)
	}
	w := f.world()
	w.GossipSettled = true
	w.Plan.Spare = KeyHistory{Level: Spare, Keys: []Key{{ID: f.newKey(), Phase: Active}}}
	acknowledgePlan(w)
	return w
}

func acknowledgePlan(w World) {
	for _, m := range w.Members {
		for i := range m.Report.Acks {
			m.Report.Acks[i].Plan = w.Plan.Version
			m.Report.Acks[i].Authority = w.Plan.Authority
		}
	}
}

func TestHandoverObstacles(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*World)
		want   string
	}{
		"nothing":                    {func(*World) {}, ""},
		"a pause":                    {func(w *World) { w.Plan.Policy.Paused = true }, ""},
		"an open upstream request":   {func(w *World) { w.Plan.HasUpstream, w.Plan.Root.Round = true, 1 }, ""},
		"an unreachable region":      {func(w *World) { w.member("west").Report = nil }, "region west has not acknowledged, and does not answer"},
		"an unreachable replica":     {func(w *World) { w.member("west").Report.Unheard = []string{"c"} }, "replica c in west"},
		"a release without handover": {func(w *World) { w.member("west").Report.Acks[0].Authority = "" }, "in west has not acknowledged yet"},
		"a rotation of the root":     {func(w *World) { w.Plan.Root.Round = 1 }, "a rotation of the root"},
		"a rotation of a CA":         {func(w *World) { w.Plan.Region("east").Round = 1 }, "a rotation of the CA of east"},
		"a taint":                    {func(w *World) { w.Plan.Region("east").Active().Tainted = true }, "a tainted CA of east"},
		"no spare root":              {func(w *World) { w.Plan.Spare.Keys = nil }, "a rotation of the spare root"},
		"a new gossip key":           {func(w *World) { w.GossipSettled = false }, "a rotation of the gossip key"},
		"another handover":           {func(w *World) { w.Plan.Handover = &Handover{From: "south"} }, "the handover from south"},
	} {
		w := settledWorld(t)
		c.change(&w)
		if got := strings.Join(w.HandoverObstacles(), "; "); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: got the obstacles %q, want %q", name, got, c.want)
		}
	}
}

func TestHandoverEndsWhenEveryReplicaUsesTheNewRegistry(t *testing.T) {
	w := settledWorld(t)
	w.Plan.Authority = "west"
	w.Plan.HandOver("east")
	acknowledgePlan(w)
	late := &w.member("west").Report.Acks[0]
	late.Authority = "west" // it has the plan, but the successor's registry has not arrived
	if step, waits := w.followHandover(); step != nil || len(waits) != 1 || waits[0].Level != Authority {
		t.Fatalf("got the step %v and the waits %v, want one wait of the handover", step, waits)
	}
	late.Authority = "east"
	step, waits := w.followHandover()
	if step == nil {
		t.Fatalf("got the waits %v, want the end of the handover", waits)
	}
	w.Plan.Apply(*step, w.Now)
	if w.Plan.Handover != nil || w.Plan.Authority != "east" {
		t.Errorf("got the authority region %s and the handover %v, want east and none", w.Plan.Authority, w.Plan.Handover)
	}
}
