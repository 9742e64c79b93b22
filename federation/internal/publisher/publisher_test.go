package publisher

import (
	"github.com/federator/federator/internal/test/testcatalog"

	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/source"
	"github.com/federator/federator/source/probe"
)

type fakeLedger struct {
	mu     sync.Mutex
	err    error
	folded map[string]catalog.HealthVersion
	upTo   catalog.HealthVersion
	after  func(upTo catalog.HealthVersion)
	sizes  []int
	before func()
}

func (ledger *fakeLedger) PutSets(context.Context, string, string, uint64, source.Changes) error {
	return nil
}

func (ledger *fakeLedger) ReplaceSets(context.Context, string, string, uint64, source.Changes) error {
	return nil
}

func (ledger *fakeLedger) FoldHealth(_ context.Context, _ string, upTo catalog.HealthVersion, changes []catalog.HealthChange) error {
	ledger.mu.Lock()
	defer ledger.mu.Unlock()
	ledger.sizes = append(ledger.sizes, len(changes))
	if ledger.before != nil {
		ledger.before()
	}
	if ledger.err != nil {
		return ledger.err
	}
	for _, ch := range changes {
		ledger.folded[ch.Endpoint] = ch.Version
	}
	ledger.upTo = upTo
	if ledger.after != nil {
		ledger.after(upTo)
	}
	return nil
}

func (ledger *fakeLedger) DescribeCluster(context.Context, string, uint64, []catalog.ClientPrefix, string, time.Time) error {
	return nil
}

func (ledger *fakeLedger) Audit(context.Context, string, string, string) error { return nil }

type silentBroadcaster struct{}

func (silentBroadcaster) BroadcastHealth(catalog.HealthDelta) {}

func (silentBroadcaster) BroadcastResync(string, catalog.HealthVersion) {}

// publisherOf returns the owner of cluster c in its first term. The services are n/s00000 and so on, with endpoints e0 and so on.
func publisherOf(tb testing.TB, services, endpoints int, ledger *fakeLedger) (*Publisher, *catalog.Catalog) {
	c := testcatalog.Region(tb, services, endpoints)
	p := New(Config{Self: catalog.Replica{Name: "a", Region: "r", Cluster: "c"}, Catalog: c, Ledger: ledger, Gossip: silentBroadcaster{}, Feeds: []*Feed{{Origin: "file"}}, Understands: func(int) bool { return true },
		Alive: func(string) bool { return true }, HaveLeader: func() bool { return true }, Log: slog.New(slog.DiscardHandler)},
		func(context.Context, probe.Target) error { return nil }, nil)
	p.owned, p.owns, p.epoch = ownership{"a", termStep}, true, 1
	return p, c
}

// A health change that is emitted during a fold must either be in that fold, or have a higher version.
func TestFoldConfirmsOnlyIncludedChanges(t *testing.T) {
	ledger := &fakeLedger{folded: map[string]catalog.HealthVersion{}}
	p, c := publisherOf(t, 1, 4000, ledger)
	svc := catalog.ServiceName{Namespace: "n", Name: "s00000"}
	lost := 0
	seq := uint64(1)
	ledger.after = func(upTo catalog.HealthVersion) { // confirm the fold, as the region's records would
		for _, ch := range c.PendingHealth("c") {
			if ch.Version.Compare(upTo) <= 0 && ledger.folded[ch.Endpoint].Compare(ch.Version) < 0 {
				lost++
			}
		}
		seq++
		_ = c.Apply(catalog.Delta{Region: "r", Version: catalog.Version{Epoch: 1, Seq: seq}, Upserts: []catalog.Record{{Cluster: &catalog.Cluster{Name: "c", HealthOwner: "a", HealthTerm: termStep, Confirmed: upTo}}}}, time.Now())
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for i := range 4000 {
			p.emit([]catalog.HealthChange{{Service: svc, Endpoint: fmt.Sprint("e", i), Health: catalog.Unhealthy}})
		}
	}()
	for running := true; running; {
		select {
		case <-done:
			running = false
		default:
		}
		p.fold(context.Background())
	}
	p.fold(context.Background())
	missing := 0
	for i := range 4000 {
		if _, ok := ledger.folded[fmt.Sprint("e", i)]; !ok {
			missing++
		}
	}
	t.Logf("lost seen at fold: %d; never folded: %d of 4000", lost, missing)
	if missing > 0 {
		t.Errorf("%d health changes were confirmed without being folded", missing)
	}
}

// While Raft has no leader, a steady trickle of other health changes must not keep old ones from being re-emitted.
func TestReemitIsNotStarvedByNewChanges(t *testing.T) {
	ledger := &fakeLedger{folded: map[string]catalog.HealthVersion{}, err: errors.New("no leader")}
	p, c := publisherOf(t, 1, 3, ledger)
	svc := catalog.ServiceName{Namespace: "n", Name: "s00000"}
	p.emit([]catalog.HealthChange{{Service: svc, Endpoint: "e0", Health: catalog.Unhealthy}})
	first := c.PendingHealth("c")[0].Version
	for i := range 8 { // another endpoint changes just before each fold
		h := catalog.Unhealthy
		if i%2 == 1 {
			h = catalog.Healthy
		}
		p.mu.Lock()
		p.gossiped.sentAt = p.gossiped.sentAt.Add(-5 * time.Second) // five seconds pass
		p.mu.Unlock()
		p.emit([]catalog.HealthChange{{Service: svc, Endpoint: "e1", Health: h}})
		p.fold(context.Background())
	}
	for _, ch := range c.PendingHealth("c") {
		if ch.Endpoint == "e0" && ch.Version == first {
			t.Errorf("40 s and 8 folds later e0 still has its first version %s: it lapses after 30 s", first)
		}
	}
}

func BenchmarkPublisherPerChange(b *testing.B) {
	p, c := publisherOf(b, 10_000, 10, &fakeLedger{folded: map[string]catalog.HealthVersion{}})
	var sets []catalog.EndpointSet
	for _, s := range c.Services() {
		sets = append(sets, *s.Backends[0].Set)
	}
	p.take(p.Feeds[0], updateWith(sets...))
	b.Run("retarget", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			p.retarget(everything())
		}
	})
	b.Run("reconcile", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			p.reconcile(context.Background())
		}
	})
	for i := range 10_000 {
		p.emit([]catalog.HealthChange{{Service: catalog.ServiceName{Namespace: "n", Name: fmt.Sprintf("s%05d", i)}, Endpoint: "e1", Health: catalog.Unhealthy}})
		if i == 1000 {
			break
		}
	}
	b.Run("flip-with-1000-pending", func(b *testing.B) {
		h := catalog.Healthy
		for b.Loop() {
			h = catalog.Healthy + catalog.Unhealthy - h
			p.emit([]catalog.HealthChange{{Service: catalog.ServiceName{Namespace: "n", Name: "s00000"}, Endpoint: "e1", Health: h}})
		}
	})
}
