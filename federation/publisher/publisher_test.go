package publisher

import (
	"github.com/federator/federator/test/support/testcatalog"

	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source"
	"github.com/federator/federator/source/probe"
	"github.com/federator/federator/test/support/suite"
)

// fakeLedger records the folds, which write gossiped health changes to Raft, and discards all other writes.
type fakeLedger struct {
	mu         sync.Mutex
	err        error                            // makes every fold fail
	folded     map[string]catalog.HealthVersion // by endpoint ID
	upTo       catalog.HealthVersion            // of the last fold
	beforeFold func()
	afterFold  func(upTo catalog.HealthVersion)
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
	if ledger.beforeFold != nil {
		ledger.beforeFold()
	}
	if ledger.err != nil {
		return ledger.err
	}
	if ledger.folded == nil {
		ledger.folded = map[string]catalog.HealthVersion{}
	}
	for _, ch := range changes {
		ledger.folded[ch.Endpoint] = ch.Version
	}
	ledger.upTo = upTo
	if ledger.afterFold != nil {
		ledger.afterFold(upTo)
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

// publisherOf returns the owner of cluster c in its first tenure. The services are n/s00000 and so on, with endpoints e0 and so on.
func publisherOf(tb testing.TB, size clusterSize, ledger *fakeLedger) (*Publisher, *catalog.Catalog) {
	c := testcatalog.Region(tb, size.services, size.endpoints)
	return newOwner(c, ledger, silentBroadcaster{}, []*Feed{{Origin: "file"}}), c
}

// clusterSize is a number of services, and of endpoints in each.
type clusterSize struct{ services, endpoints int }

// newOwner returns the publisher of replica a, which holds the first lease of cluster c. All its probes succeed.
func newOwner(c *catalog.Catalog, ledger Ledger, gossip Broadcaster, feeds []*Feed) *Publisher {
	config := Config{
		Self:       catalog.Replica{Name: "a", Region: "r", Cluster: "c"},
		Catalog:    c,
		Ledger:     ledger,
		Gossip:     gossip,
		Feeds:      feeds,
		Alive:      func(string) bool { return true },
		HaveLeader: func() bool { return true },
		Log:        slog.New(slog.DiscardHandler),
	}
	p := New(config, func(context.Context, probe.Target) error { return nil }, nil)
	p.owned = ownership{owner: "a", tenure: tenureStep}
	p.isOwner = true
	p.epoch = 1
	return p
}

// A fold writes the gossiped health changes up to a version to Raft, and the catalog then forgets them. A change that is emitted
// during a fold must be in that fold or have a higher version, or it would be lost.
func TestFoldConfirmsOnlyIncludedChanges(t *testing.T) {
	suite.Full.Require(t)
	ledger := &fakeLedger{}
	p, c := publisherOf(t, clusterSize{services: 1, endpoints: 4000}, ledger)
	lost := 0
	seq := uint64(1)
	ledger.afterFold = func(upTo catalog.HealthVersion) { // confirm the fold, as the region's records would
		for _, ch := range c.PendingHealth("c") {
			if ch.Version.Compare(upTo) <= 0 && ledger.folded[ch.Endpoint].Compare(ch.Version) < 0 {
				lost++
			}
		}
		seq++
		confirmed := []catalog.Record{{Cluster: &catalog.Cluster{Name: "c", HealthOwner: "a", HealthTenure: tenureStep, Confirmed: upTo}}}
		_ = c.Apply(catalog.Delta{Region: "r", Version: catalog.Version{Epoch: 1, Seq: seq}, Upserts: confirmed}, time.Now())
	}
	// Every endpoint fails once, while folds run concurrently.
	done := make(chan struct{})
	go func() {
		defer close(done)
		for i := range 4000 {
			p.emit(healthChange(fmt.Sprint("e", i), catalog.Unhealthy))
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

// A gossiped health change expires after 30 s unless it is committed to Raft. While Raft has no leader, the publisher therefore
// gossips it again every 10 s, with a new version. Frequent changes of e1 must not postpone that for e0.
func TestReemitIsNotStarvedByNewChanges(t *testing.T) {
	ledger := &fakeLedger{err: errors.New("no leader")}
	p, c := publisherOf(t, clusterSize{services: 1, endpoints: 3}, ledger)
	p.emit(healthChange("e0", catalog.Unhealthy))
	first := c.PendingHealth("c")[0].Version
	for i := range 8 { // another endpoint changes just before each fold
		h := catalog.Unhealthy
		if i%2 == 1 {
			h = catalog.Healthy
		}
		p.mu.Lock()
		p.gossiped.sentAt = p.gossiped.sentAt.Add(-5 * time.Second) // five seconds pass
		p.mu.Unlock()
		p.emit(healthChange("e1", h))
		p.fold(context.Background()) // fails to write the changes to Raft, and gossips them again when that is due
	}
	for _, ch := range c.PendingHealth("c") {
		if ch.Endpoint == "e0" && ch.Version == first {
			t.Errorf("40 s and 8 folds later e0 still has its first version %s; want a newer one, since gossip expires after 30 s", first)
		}
	}
}

func BenchmarkPublisherPerChange(b *testing.B) {
	p, c := publisherOf(b, clusterSize{services: 10_000, endpoints: 10}, &fakeLedger{})
	var sets []catalog.EndpointSet
	for _, s := range c.Services() {
		sets = append(sets, *s.Backends[0].Set)
	}
	p.handleUpdate(p.Feeds[0], updateWith(sets...))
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
		p.emit([]catalog.HealthChange{{
			Service:  catalog.ServiceName{Namespace: "n", Name: fmt.Sprintf("s%05d", i)},
			Endpoint: "e1",
			Health:   catalog.Unhealthy,
		}})
		if i == 1000 {
			break
		}
	}
	b.Run("flip-with-1000-pending", func(b *testing.B) {
		h := catalog.Healthy
		for b.Loop() {
			h = catalog.Healthy + catalog.Unhealthy - h // toggles
			p.emit([]catalog.HealthChange{{Service: catalog.ServiceName{Namespace: "n", Name: "s00000"}, Endpoint: "e1", Health: h}})
		}
	})
}
