package publisher

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source"
)

// failingLedger is a ledger whose writes can be made to fail.
type failingLedger struct {
	*sourceLedger
	refuses bool
}

func (failing *failingLedger) PutSets(ctx context.Context, cluster, origin string, tenure uint64, c source.Changes) error {
	if failing.refuses {
		return errors.New("no leader")
	}
	return failing.sourceLedger.PutSets(ctx, cluster, origin, tenure, c)
}

// fixture is a publisher with the sources "file" and "kube", which a test drives step by step in place of Run.
type fixture struct {
	*Publisher
	ledger *failingLedger
	watch  *catalog.Watch
}

func newFixture(t *testing.T) *fixture {
	p, ledger, _ := publisherOfSources(t, "file", "kube")
	fx := &fixture{Publisher: p, ledger: &failingLedger{sourceLedger: ledger}, watch: p.Catalog.Watch()}
	p.Ledger = fx.ledger
	return fx
}

// handleCatalogChanges does one round of Run's work. Its writes change the catalog again, which takes a second round.
func (fx *fixture) handleCatalogChanges(ctx context.Context) {
	if in := fx.affectedServices(fx.watch.Take()); !in.empty() {
		fx.compare(ctx, in)
	}
	fx.reconcile(ctx)
}

// drawUpdate generates a source's update: the sets of some services, which may be unchanged, or an error.
func drawUpdate(t *rapid.T, f *Feed) source.Update {
	if rapid.IntRange(0, 5).Draw(t, "away") == 0 {
		return source.Update{Err: errors.New("away"), StaleSince: time.Unix(5, 0)}
	}
	var u source.Update
	switch rapid.IntRange(0, 9).Draw(t, "says all") {
	case 0:
		return source.Update{NoServices: "no services", StaleSince: time.Unix(5, 0)}
	case 1, 2:
		u.Unfinished = true
	}
	for _, name := range []string{"a", "b", "c", "d"} {
		switch kind := rapid.IntRange(0, 4).Draw(t, name); kind {
		case 0: // the service is removed
		case 1: // the service is unchanged
			if f.good != nil {
				if at, ok := source.Find(f.good.Sets, serviceName(name)); ok {
					u.Sets = append(u.Sets, f.good.Sets[at])
				}
			}
		default: // a new set, with an affinity of 0 to 2 seconds
			set := setOf(f.Origin, name, rapid.SliceOfN(rapid.SampledFrom([]catalog.Health{catalog.Healthy, catalog.Unhealthy}), 0, 2).Draw(t, "health")...)
			set.AffinitySeconds = uint32(kind - 2)
			if rapid.Bool().Draw(t, "check") {
				set.Check = &catalog.Check{
					Kind:               catalog.CheckTCP,
					Interval:           time.Second,
					Timeout:            time.Second,
					HealthyThreshold:   1,
					UnhealthyThreshold: 1,
				}
			}
			u.Sets = append(u.Sets, &set)
		}
	}
	return u
}

// applyRandomEvent applies one random event.
func (fx *fixture) applyRandomEvent(t *rapid.T, ctx context.Context) {
	switch rapid.IntRange(0, 5).Draw(t, "event") {
	case 0, 1, 2:
		f := rapid.SampledFrom(fx.Feeds).Draw(t, "source")
		fx.handleUpdate(f, drawUpdate(t, f))
	case 3: // a change from outside: by an operator, by a restore, or a late write of another replica
		set := setOf(rapid.SampledFrom([]string{"file", "kube", "api"}).Draw(t, "origin"), rapid.SampledFrom([]string{"a", "b", "e"}).Draw(t, "service"), catalog.Healthy)
		c := source.Changes{Upserts: []catalog.EndpointSet{set}}
		if rapid.Bool().Draw(t, "deleted") {
			c = source.Changes{Deletes: []catalog.SetKey{set.SetKey}}
		}
		_ = fx.ledger.sourceLedger.PutSets(ctx, "c", set.Source, 0, c)
	case 4:
		fx.ledger.refuses = !fx.ledger.refuses
	case 5: // another replica is the owner for a while
		fx.isOwner = !fx.isOwner
		if fx.isOwner {
			fx.compare(ctx, everything())
		}
	}
}

func (fx *fixture) sets() map[string]catalog.EndpointSet {
	sets := map[string]catalog.EndpointSet{}
	for _, b := range fx.Published() {
		sets[b.Set.Service.String()] = *b.Set
	}
	return sets
}

// A publisher compares only the services that have changed. After any sequence of events, the result must equal that of comparing
// all services.
func TestIncrementalReconcileEqualsFullReconcile(t *testing.T) {
	ctx := t.Context()
	rapid.Check(t, func(r *rapid.T) {
		fx := newFixture(t)
		defer fx.watch.Close()
		for range rapid.IntRange(1, 30).Draw(r, "events") {
			fx.applyRandomEvent(r, ctx)
			if rapid.Bool().Draw(r, "follow") {
				fx.handleCatalogChanges(ctx)
			}
		}
		// End all faults, and let the incremental work finish.
		fx.ledger.refuses = false
		if !fx.isOwner {
			fx.isOwner = true
			fx.compare(ctx, everything())
		}
		for range 4 { // a service that moves to another source needs one write for each source
			fx.handleCatalogChanges(ctx)
		}
		if !fx.backlog.empty() {
			r.Fatalf("%v is still to be compared", fx.backlog)
		}
		fx.expectProbed(r.Fatalf)

		// A full comparison must now change no set, probe or refusal.
		got := fx.sets()
		targets := maps.Clone(fx.probing)
		writes := len(fx.ledger.puts)
		refused := []string{fx.Feeds[0].refusal(), fx.Feeds[1].refusal()}
		fx.compare(ctx, everything())
		if diff := cmp.Diff(fx.sets(), got, cmpopts.EquateComparable(netip.Addr{})); diff != "" || len(fx.ledger.puts) != writes {
			r.Fatalf("comparing everything found more to write (-then +before):\n%s", diff)
		}
		if !maps.Equal(targets, fx.probing) {
			r.Fatalf("probed %v, expected %v", targets, fx.probing)
		}
		for i, f := range fx.Feeds {
			if f.latest != nil && f.latest.Err == nil && f.refusal() != refused[i] {
				r.Fatalf("source %s had the refusal %q, expected %q", f.Origin, refused[i], f.refusal())
			}
		}
	})
}

// Each case is an update that follows the services a, b and c. Only the service that differs may be queued for comparison.
func TestReconcileComparesOnlyChangedService(t *testing.T) {
	p, _, _ := publisherOfSources(t, "kube")
	sets := updateWith(setOf("kube", "a", catalog.Healthy), setOf("kube", "b", catalog.Healthy), setOf("kube", "c", catalog.Healthy)).Sets
	p.handleUpdate(p.Feeds[0], source.Update{Sets: sets})
	if !p.backlog.all {
		t.Error("the first update of a source is not compared as a whole")
	}
	p.reconcile(t.Context())
	for name, c := range map[string]struct {
		next []*catalog.EndpointSet
		want string // the service that must be compared, or "" for none
	}{
		"one set changes": {
			[]*catalog.EndpointSet{sets[0], updateWith(setOf("kube", "b", catalog.Healthy, catalog.Healthy)).Sets[0], sets[2]},
			"b",
		},
		"the first set is removed": {sets[1:], "a"},
		"the last set is removed":  {sets[:2], "c"},
		"only health changes":      {append(updateWith(setOf("kube", "a", catalog.Unhealthy)).Sets, sets[1:]...), "a"},
		"none":                     {slices.Clone(sets), ""},
		"equal values": {
			updateWith(setOf("kube", "a", catalog.Healthy), setOf("kube", "b", catalog.Healthy), setOf("kube", "c", catalog.Healthy)).Sets,
			"",
		},
	} {
		// Reset the source's previous update to a, b and c. store then returns the difference from it.
		p.Feeds[0].good, p.Feeds[0].latest = &source.Update{Sets: sets}, &source.Update{Sets: sets}
		n := p.Feeds[0].store(&source.Update{Sets: c.next})
		var got string
		for key := range n.services.names {
			got += key.Name
		}
		if n.services.all || got != c.want {
			t.Errorf("%s: looks at %q (everything: %v), expected %q", name, got, n.services.all, c.want)
		}
	}
}

// Services a and b are published, and the write of a second endpoint of b fails. Only b stays in the backlog, until a write
// succeeds.
func TestReconcileRetriesOnlyFailedWrites(t *testing.T) {
	p, ledger, _ := publisherOfSources(t, "kube")
	failing := &failingLedger{sourceLedger: ledger}
	p.Ledger = failing
	a, b := setOf("kube", "a", catalog.Healthy), setOf("kube", "b", catalog.Healthy)
	p.handleUpdate(p.Feeds[0], updateWith(a, b))
	p.reconcile(t.Context())
	failing.refuses = true
	next := setOf("kube", "b", catalog.Healthy, catalog.Healthy)
	unchangedA := p.Feeds[0].good.Sets[0]
	p.handleUpdate(p.Feeds[0], source.Update{Sets: []*catalog.EndpointSet{unchangedA, &next}})
	p.reconcile(t.Context())
	p.reconcile(t.Context())
	if _, ok := p.backlog.names[b.Service]; !ok || p.backlog.all || len(p.backlog.names) != 1 {
		t.Errorf("the backlog is %v, expected only b", p.backlog)
	}
	failing.refuses = false
	p.reconcile(t.Context())
	if len(p.set(b.Service).Endpoints) != 2 || !p.backlog.empty() {
		t.Errorf("expected two endpoints of b and an empty backlog, found %d and %v", len(p.set(b.Service).Endpoints), p.backlog)
	}
}

// The benchmark measures one change of endpoints in a cluster with 3,000 services and 30,000 endpoints, from the source's update
// to the catalog and back. It also measures a full comparison.
func BenchmarkChangeOfOneServiceOf3000(b *testing.B) {
	for name, whole := range map[string]bool{"what changed": false, "everything": true} {
		b.Run(name, func(b *testing.B) {
			p, ledger, _ := publisherOfSources(b, "kube")
			var sets []*catalog.EndpointSet
			for i := range 3000 {
				set := setOf("kube", fmt.Sprintf("s%04d", i), slices.Repeat([]catalog.Health{catalog.Healthy}, 10)...)
				sets = append(sets, &set)
			}
			p.handleUpdate(p.Feeds[0], source.Update{Sets: sets})
			watch := p.Catalog.Watch()
			defer watch.Close()
			p.compare(b.Context(), everything())
			watch.Take()
			p.compare(b.Context(), everything())
			short, long := sets[1500], setOf("kube", "s1500", slices.Repeat([]catalog.Health{catalog.Healthy}, 11)...)
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				next := slices.Clone(sets)
				next[1500] = short
				if i%2 == 0 {
					next[1500] = &long
				}
				p.handleUpdate(p.Feeds[0], source.Update{Sets: next})
				if whole {
					p.enqueue(everything())
				}
				p.reconcile(b.Context())
				in := p.affectedServices(watch.Take())
				if whole {
					in = everything()
				}
				p.compare(b.Context(), in)
			}
			if n := len(ledger.puts); n < b.N {
				b.Fatalf("%d writes of %d changes", n, b.N)
			}
		})
	}
}
