package rotation

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/brief"
)

// A new root and a new CA of east are published in trust list 1. Each case changes region west or the policy. Workloads verify
// only the root, so they never delay a CA.
func TestNextWaitsBeforeActivation(t *testing.T) {
	// holding gives west a client that has the trust list with this sequence number. The wait for such a client is Files.
	holding := func(kind Kind, sequence uint64) func(*World, *Member) {
		return func(w *World, m *Member) {
			m.Report.Holders = Holders{{Kind: kind, Sequence: sequence, Until: w.Now.Add(time.Hour)}}
		}
	}
	blockAllDay := func(w *World, _ *Member) { w.Plan.Policy.Blocked = []catalog.Window{ParseWindow("00:00-00:00")} }
	for name, c := range map[string]struct {
		change   func(*World, *Member)
		order    Order
		root, ca Why // why each rotation waits, or "" if its key becomes active
	}{
		"everything is acknowledged": {change: func(*World, *Member) {}},
		"a silent region": {
			change: func(_ *World, m *Member) { m.Report = nil },
			root:   Unheard, ca: Unheard,
		},
		"a skipped region": {
			change: func(_ *World, m *Member) { m.Report = nil },
			order:  Order{Without: []string{"west"}},
		},
		"a silent replica": {
			change: func(_ *World, m *Member) { m.Report.Unheard = []string{"c"} },
			// Skipping another region does not help.
			order: Order{Without: []string{"south"}},
			root:  Unheard, ca: Unheard,
		},
		"a replica with an older list": {
			change: func(_ *World, m *Member) { m.Report.Acks[1].Sequence = 0 },
			root:   Behind, ca: Behind,
		},
		"a workload with an older bundle":   {change: holding(Workloads, 0), root: Files},
		"skipped workloads":                 {change: holding(Workloads, 0), order: Order{WithoutWorkloads: true}},
		"a workload with the new bundle":    {change: holding(Workloads, 1)},
		"kubelets":                          {change: holding(Kubelets, 0), root: Files},
		"an operator that fetches the list": {change: holding(Operators, 0)},
		"a pause": {
			change: func(w *World, _ *Member) { w.Plan.Policy.Paused = true },
			root:   Paused, ca: Paused,
		},
		// After 41 of its 60 days the CA is in the last third of its life, and ignores the pause.
		"a pause shortly before expiry": {
			change: func(w *World, _ *Member) { w.Plan.Policy.Paused, w.Now = true, w.Now.AddDate(0, 0, 41) },
			root:   Paused,
		},
		// Blocked windows delay only scheduled rotations. Any Order with a Level is manual.
		"a window":                        {change: blockAllDay, root: Window, ca: Window},
		"a window with a manual rotation": {change: blockAllDay, order: Order{Level: Root}},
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
			step, waits := Advance(l, w)
			if want == "" && step == nil {
				t.Errorf("%s: expected the %s to become active, found the waits %v", name, l.Level, waits)
			}
			if want != "" && (step != nil || len(waits) != 1 || waits[0].Why != want) {
				t.Errorf("%s: expected the %s to wait for %q, found %v", name, l.Level, want, waits)
			}
		}
	}
}

// One region is cut off for five years, so no key can be replaced. The other two must keep accepting each other.
func TestCertificatesAreRenewedWhileRegionIsUnreachable(t *testing.T) {
	const seed, days = 1, 30
	f := newFederation(t, seed, Policy{})
	// The federation starts with the long-lived root of a release without rotation, and must replace that first.
	if err := f.simulate(days, func() {}); err != nil || f.trust.plan.Root.Active().NotAfter.After(f.now.AddDate(1, 0, 0)) {
		t.Fatalf("expected a root of one year within a month, found %v, %v", f.trust.plan.Root, err)
	}
	f.regions[2].cutUntil = f.now.AddDate(5, 0, 0)
	f.tick()
	before := maps.Clone(f.steps) // counts the rotation steps of each level
	for ; f.now.AddDate(0, 0, 1).Before(f.regions[2].cutUntil); f.tick() {
		workload, replica := f.regions[0].parties[2], f.regions[1].replicas()[0] // parties 0 and 1 are replicas
		if !workload.accepts(replica, f.now) {
			t.Fatalf("at %s: expected the connected regions to accept each other", f.now)
		}
		if f.steps[Root] != before[Root] || f.steps[Intermediate] != before[Intermediate] {
			t.Fatalf("at %s: expected no key to be replaced, found %v", f.now, f.steps)
		}
	}
}

// A thief has a certificate from the CA of south. Two weeks after the taint it must be rejected, although rotations are paused.
func TestTaintedCAIsEventuallyRejected(t *testing.T) {
	const seed, days = 1, 14
	f := newFederation(t, seed, Policy{Paused: true})
	south := f.regions[1]
	thief := &party{Chain: south.replicas()[0].Chain, notAfter: f.now.AddDate(1, 0, 0)}
	plan := f.trust.plan.Successor()
	plan.Taint(Order{Level: Intermediate, Region: "south"}, f.now)
	f.publish(plan)
	if err := f.simulate(days, func() {}); err != nil {
		t.Fatal(err)
	}
	for _, r := range f.regions {
		if i := slices.IndexFunc(r.verifiers(), func(p *party) bool { return p.accepts(thief, f.now) }); i >= 0 {
			t.Errorf("%s in %s still accept it", r.verifiers()[i].kind, r.name)
		}
	}
	// A taint replaces the root too, because most programs verify only the root. A client's pin is the ID of the root
	// that it trusts, and an old pin is one that the client must replace.
	if plan = f.trust.plan; !plan.IsOldPin([]identity.KeyID{thief.Root}) || plan.IsOldPin([]identity.KeyID{plan.Root.Active().ID}) {
		t.Error("expected the pin of the tainted root to be old, and no other")
	}
}

// Whichever lifetimes are set, the root must live six times as long as a region's CA, and that CA six times as long as the
// certificates that it signs. A CA must also live twice as long as the interval at which it is replaced (Every).
func TestPolicyDerivesUnsetLifetimes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		// draw returns zero, which leaves the lifetime unset, or whole minutes up to most.
		draw := func(name string, most time.Duration) time.Duration {
			return time.Duration(rapid.OneOf(rapid.Just[int64](0), rapid.Int64Range(0, int64(most/time.Minute))).Draw(t, name)) * time.Minute
		}
		set := Lifetimes{
			Root:         draw("root", identity.RootTTL),
			Intermediate: draw("CA", identity.IntermediateTTL),
			Every:        draw("every", defaultIntermediate),
			Leaf:         draw("leaf", longestLeaf),
			Workload:     draw("workload", brief.Day),
		}
		p := Policy{Set: set, ConfiguredLeaf: draw("configured", longestLeaf)}
		if p.Validate() != nil {
			return
		}
		l := p.Lifetimes()
		shortestCA := max(6*l.Leaf, 6*l.Workload, 6*p.Leaf(p.ConfiguredLeaf), 2*l.Every)
		if l.Root < 6*l.Intermediate || l.Intermediate < shortestCA {
			t.Fatalf("expected a CA of at least %s and a root of six times the CA, found %+v for %+v", shortestCA, l, p)
		}
	})

	// Validate rejects lifetimes that break these rules. Each key is the start of the expected error. The root is two levels
	// above a leaf, so it must live 6 * 6 times as long.
	for want, set := range map[string]Lifetimes{
		"<nil>": {Leaf: 30 * brief.Day}, // valid
		"--intermediate: expected at least 12d beside --leaf 2d, found 10d: a level lives at least six times": {Intermediate: 10 * brief.Day, Leaf: 2 * brief.Day},
		"--root: expected at least 36d beside --leaf 1d":                                                      {Root: 30 * brief.Day, Leaf: brief.Day},
		"--workload: expected 10s to 1d, found 1s":                                                            {Workload: time.Second},
	} {
		if err := (Policy{Set: set}).Validate(); !strings.HasPrefix(fmt.Sprint(err), want) {
			t.Errorf("expected %s, found %v", want, err)
		}
	}

	defaults := Lifetimes{
		Root: 365 * brief.Day, Intermediate: 60 * brief.Day, Every: 14 * brief.Day,
		Leaf: 24 * time.Hour, Workload: time.Hour, Refresh: 5 * time.Minute,
	}
	if got := (Policy{}).Lifetimes(); got != defaults {
		t.Errorf("expected the default lifetimes %+v, found %+v", defaults, got)
	}
}

// Twice as many distinct certificate holders as the limit are added, each expiring an hour after the previous one.
func TestHoldersBeyondLimitAreMerged(t *testing.T) {
	now := time.Now()
	var all Holders
	for i := range 2 * maxHolders {
		all = all.With(now, Holder{Kind: Workloads, Chain: Chain{CA: identity.KeyID{1}}, Sequence: uint64(i),
			Until: now.Add(time.Duration(i+1) * time.Hour), Names: []string{fmt.Sprint(i)}})
	}
	// The holders beyond the limit share one last entry, which assumes the worst: it lasts as long as the latest of them, relies on
	// every key, and rejects every new root.
	rest := all[len(all)-1]
	if len(all) != maxHolders+1 || len(rest.Names) != maxNames || !rest.Until.Equal(now.Add(2*maxHolders*time.Hour)) {
		t.Errorf("expected maxHolders+1 entries, the last with maxNames names and the latest expiry; found %d, %+v", len(all), rest)
	}
	// Listed is the sequence number of a trust list with the new root. The merged entry counts as having the older list 0.
	if !rest.rely(&Key{}) || !rest.refuses(Root, &Key{Listed: 1}) {
		t.Errorf("expected the last entry to rely on any key and to reject a new root, found %+v", rest)
	}
}
