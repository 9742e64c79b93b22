package rotation

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/brief"
)

// A new root and a new CA of east are published in trust list 1. Each case changes region west or the policy. Workloads verify
// only the root, so they never delay a CA.
func TestNextWaitsBeforeActivation(t *testing.T) {
	holding := func(kind Kind, sequence uint64) func(*World, *Member) {
		return func(w *World, m *Member) {
			m.Report.Holders = Holders{{Kind: kind, Sequence: sequence, Until: w.Now.Add(time.Hour)}}
		}
	}
	window := func(w *World, _ *Member) { w.Plan.Policy.Blocked = []catalog.Window{ParseWindow("00:00-00:00")} }
	for name, c := range map[string]struct {
		change   func(*World, *Member)
		order    Order
		root, ca Why // why each rotation waits, or "" if its key becomes active
	}{
		"everything is acknowledged":        {change: func(*World, *Member) {}},
		"a silent region":                   {change: func(_ *World, m *Member) { m.Report = nil }, root: Silent, ca: Silent},
		"a skipped region":                  {change: func(_ *World, m *Member) { m.Report = nil }, order: Order{Without: []string{"west"}}},
		"a silent replica":                  {change: func(_ *World, m *Member) { m.Report.Silent = []string{"c"} }, order: Order{Without: []string{"south"}}, root: Silent, ca: Silent},
		"an older build":                    {change: func(_ *World, m *Member) { m.Report, m.Outdated = nil, []string{"a"} }, root: Outdated, ca: Outdated},
		"a replica with an older list":      {change: func(_ *World, m *Member) { m.Report.Acks[1].Sequence = 0 }, root: Behind, ca: Behind},
		"a workload with an older bundle":   {change: holding(Workloads, 0), root: Files},
		"skipped workloads":                 {change: holding(Workloads, 0), order: Order{WithoutWorkloads: true}},
		"a workload with the new bundle":    {change: holding(Workloads, 1)},
		"a workload that cannot follow":     {change: holding(OldWorkloads, 1), root: OldClient},
		"kubelets":                          {change: holding(Kubelets, 0), root: Files},
		"an operator that keeps its list":   {change: holding(OldOperators, 0), root: OldClient, ca: OldClient},
		"an operator that fetches the list": {change: holding(Operators, 0)},
		"a pause":                           {change: func(w *World, _ *Member) { w.Plan.Policy.Paused = true }, root: Paused, ca: Paused},
		// After 41 of its 60 days the CA is in the last third of its life, and ignores the pause.
		"a pause shortly before expiry":   {change: func(w *World, _ *Member) { w.Plan.Policy.Paused, w.Now = true, w.Now.AddDate(0, 0, 41) }, root: Paused},
		"a window":                        {change: window, root: Window, ca: Window},
		"a window with a manual rotation": {change: window, order: Order{Level: Root}},
	} {
		f := newFederation(t, 1, Policy{})
		for _, r := range f.regions {
			r.report = f.reportOf(r)
		}
		w := f.world()
		c.change(&w, w.member("west"))
		for l, want := range map[*KeyHistory]Why{&w.Plan.Root: c.root, w.Plan.Region("east"): c.ca} {
			w.Plan.begin(l, c.order)
			l.Keys = append(l.Keys, Key{ID: f.newKey(), Phase: Published, Listed: 1})
			if step, waits := Advance(l, w); (step != nil) != (want == "") || step == nil && (len(waits) != 1 || waits[0].Why != want) {
				t.Errorf("%s: expected the %s to wait for %q, found %v", name, l.Level, want, waits)
			}
		}
	}
}

// One region is cut off for five years, so no key can be replaced. The other two must keep accepting each other.
func TestCertificatesAreRenewedWhileRegionIsUnreachable(t *testing.T) {
	f := newFederation(t, 1, Policy{})
	if err := f.simulate(30, func() {}); err != nil || f.trust.plan.Root.Active().NotAfter.After(f.now.AddDate(1, 0, 0)) {
		t.Fatalf("expected a root of one year within a month, found %v, %v", f.trust.plan.Root, err)
	}
	f.regions[2].cutUntil = f.now.AddDate(5, 0, 0)
	f.tick()
	for before := maps.Clone(f.steps); f.now.AddDate(0, 0, 1).Before(f.regions[2].cutUntil); f.tick() {
		if a, b := f.regions[0].parties[2], f.regions[1].parties[0]; !a.accepts(b, f.now) || f.steps[Root] != before[Root] || f.steps[Intermediate] != before[Intermediate] {
			t.Fatalf("at %s: expected the same keys with valid certificates, found %v", f.now, f.steps)
		}
	}
}

// A thief has a certificate from the CA of south. Two weeks after the taint it must be rejected, although rotations are paused.
func TestTaintedCAIsEventuallyRejected(t *testing.T) {
	f := newFederation(t, 1, Policy{Paused: true})
	thief, plan := &party{Chain: f.regions[1].parties[0].Chain, ends: f.now.AddDate(1, 0, 0)}, f.trust.plan.Successor()
	plan.Taint(Order{Level: Intermediate, Region: "south"}, f.now)
	f.publish(plan)
	if err := f.simulate(14, func() {}); err != nil {
		t.Fatal(err)
	}
	for _, r := range f.regions {
		if i := slices.IndexFunc(r.parties[:3], func(p *party) bool { return p.accepts(thief, f.now) }); i >= 0 {
			t.Errorf("%s in %s still accept it", r.parties[i].kind, r.name)
		}
	}
	if plan = f.trust.plan; !plan.IsOldPin([]identity.KeyID{thief.Root}) || plan.IsOldPin([]identity.KeyID{plan.Root.Active().ID}) {
		t.Error("expected the pin of the tainted root to be old, and no other")
	}
}

// Whichever lifetimes are set, each level must live six times as long as the next, and a CA twice as long as it signs.
func TestPolicyDerivesUnsetLifetimes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		draw := func(name string, most time.Duration) time.Duration {
			return time.Duration(rapid.OneOf(rapid.Just[int64](0), rapid.Int64Range(0, int64(most/time.Minute))).Draw(t, name)) * time.Minute
		}
		set := Lifetimes{draw("root", identity.RootTTL), draw("CA", identity.IntermediateTTL), draw("every", defaultIntermediate), draw("leaf", longestLeaf), draw("workload", brief.Day), 0}
		p := Policy{Set: set, ConfiguredLeaf: draw("configured", longestLeaf)}
		if l := p.Lifetimes(); p.Validate() == nil && (l.Root < 6*l.Intermediate || l.Intermediate < max(6*l.Leaf, 6*l.Workload, 6*p.Leaf(p.ConfiguredLeaf), 2*l.Every)) {
			t.Fatalf("%+v follow from %+v", l, p)
		}
	})
	for want, set := range map[string]Lifetimes{
		"<nil>": {Leaf: 30 * brief.Day},
		"--intermediate: expected at least 12d beside --leaf 2d, found 10d: a level lives at least six times": {Intermediate: 10 * brief.Day, Leaf: 2 * brief.Day},
		"--root: expected at least 36d beside --leaf 1d":                                                      {Root: 30 * brief.Day, Leaf: brief.Day},
		"--workload: expected 10s to 1d, found 1s":                                                            {Workload: time.Second},
	} {
		if err := (Policy{Set: set}).Validate(); !strings.HasPrefix(fmt.Sprint(err), want) {
			t.Errorf("expected %s, found %v", want, err)
		}
	}
	if usual := (Policy{}).Lifetimes(); usual != (Lifetimes{365 * brief.Day, 60 * brief.Day, 14 * brief.Day, 24 * time.Hour, time.Hour, 5 * time.Minute}) {
		t.Errorf("the usual lifetimes are %+v", usual)
	}
}

func TestHoldersBeyondLimitAreMerged(t *testing.T) {
	now := time.Now()
	var all Holders
	for i := range 2 * maxHolders {
		all = all.With(now, Holder{Kind: Workloads, Chain: Chain{CA: identity.KeyID{1}}, Sequence: uint64(i), Until: now.Add(time.Duration(i+1) * time.Hour), Names: []string{fmt.Sprint(i)}})
	}
	// The holders beyond the limit share one last entry, which assumes the worst: it lasts as long as the latest of them, relies on
	// every key, and rejects every new root.
	rest := all[len(all)-1]
	if len(all) != maxHolders+1 || len(rest.Names) != maxNames || !rest.Until.Equal(now.Add(2*maxHolders*time.Hour)) || !rest.rely(&Key{}) || !rest.refuses(Root, &Key{Listed: 1}) {
		t.Errorf("expected one worst-case entry after maxHolders others, found %d holders, the last %+v", len(all), rest)
	}
}
