package replication

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/must"
)

func cachedTee(path string) *Tee {
	cache, err := OpenCache(path, CacheConfig{Logger: slog.New(slog.DiscardHandler)})
	panicOn(err)
	cache.db.NoSync = true
	return &Tee{View: newModel(), Cache: cache, Now: time.Now}
}

// snapshotOf returns a snapshot of eu. contents[i] selects the endpoint of service i, and 0 omits that service.
func snapshotOf(seq int, contents ...int) catalog.Snapshot {
	s := catalog.Snapshot{Region: "eu", Version: catalog.Version{Epoch: 1, Seq: uint64(seq)}}
	for i, content := range contents {
		if content > 0 {
			s.Records = append(s.Records, endpointSet(fmt.Sprintf("s%05d", i), content))
		}
	}
	return s
}

// resync is an optimized Reset that writes only changed records. For any series of snapshots, both must leave the same state in
// memory (the view) and on disk (the cache).
func TestResyncLeavesTheSameStateAsAReset(t *testing.T) {
	fast, plain := cachedTee(cachePath(t)), cachedTee(cachePath(t))
	defer fast.Cache.Close()
	defer plain.Cache.Close()
	rapid.Check(t, func(rt *rapid.T) {
		fast.Forget("eu")
		plain.Forget("eu")
		for range rapid.IntRange(1, 6).Draw(rt, "snapshots") {
			seq := 2 * rapid.IntRange(1, 10).Draw(rt, "seq") // odd numbers are for changes that only the view gets
			// Each of four services is absent (0), or has one of two different endpoints (1 or 2).
			contents := rapid.SliceOfN(rapid.IntRange(0, 2), 4, 4).Draw(rt, "contents")
			must.OK(t, fast.resync(snapshotOf(seq, contents...)))
			must.OK(t, plain.Reset(snapshotOf(seq, contents...)))
			switch rapid.IntRange(0, 4).Draw(rt, "then") { // 3 and 4 leave the cache's writes pending
			case 0, 1:
				must.OK(t, fast.Cache.Flush())
			case 2: // the cache falls behind the view
				must.OK(t, fast.View.Reset(snapshotOf(seq+1, 2, 2), time.Now()))
				must.OK(t, plain.View.Reset(snapshotOf(seq+1, 2, 2), time.Now()))
			}
		}
		var results [2][]catalog.Snapshot
		for i, tee := range []*Tee{fast, plain} {
			must.OK(t, tee.Cache.Flush())
			stored, err := readAll(tee.Cache.db)
			must.OK(t, err)
			view, _ := tee.View.Snapshot("eu")
			results[i] = append(stored, view)
		}
		if !reflect.DeepEqual(results[0], results[1]) {
			rt.Fatalf("got %+v, want %+v", results[0], results[1])
		}
	})
}

func TestResyncKeepsAndDoesNotRewriteUnchangedRecords(t *testing.T) {
	tee := cachedTee(cachePath(t))
	defer tee.Cache.Close()
	const firstSeq, laterSeq = 1, 9
	const deleted, original, changed = 0, 1, 2 // the content of each of four services
	first := snapshotOf(firstSeq, original, original, original, original)
	must.OK(t, tee.resync(first))
	must.OK(t, tee.Cache.Flush())
	must.OK(t, tee.resync(snapshotOf(laterSeq, original, original, changed, deleted)))
	if pending := tee.Cache.pending["eu"]; pending.replace || len(pending.records) != 2 {
		t.Errorf("the cache is to write %+v, want one changed and one deleted record", pending)
	}
	if held, _ := tee.View.Snapshot("eu"); held.Records[0].Set != first.Records[0].Set {
		t.Error("the view has a new copy of an unchanged record")
	}
}

// To limit memory, a transaction takes no further region once it has transactionRecords records. Two regions of that size need
// two.
func TestLargeRegionsAreWrittenInTransactionsOfTheirOwn(t *testing.T) {
	tee := cachedTee(cachePath(t))
	defer tee.Cache.Close()
	records := make([]catalog.Record, transactionRecords)
	for i := range records {
		records[i] = endpointSet(fmt.Sprint("s", i), 1)
	}
	lastTransactionID := func() int {
		tx, err := tee.Cache.db.Begin(false)
		must.OK(t, err)
		defer func() { must.OK(t, tx.Rollback()) }()
		return tx.ID()
	}
	before := lastTransactionID()
	for _, region := range []string{"eu", "us"} {
		tee.Cache.Reset(catalog.Snapshot{Region: region, Version: catalog.Version{Epoch: 1, Seq: 1}, Records: records})
	}
	must.OK(t, tee.Cache.Flush())
	stored, err := readAll(tee.Cache.db)
	if err != nil || len(stored) != 2 || lastTransactionID() != before+2 {
		t.Fatalf("got %d regions in %d transactions and error %v, want 2 in 2", len(stored), lastTransactionID()-before, err)
	}
	if !reflect.DeepEqual(byKey(stored[0]), byKey(catalog.Snapshot{Records: records})) {
		t.Error("the records that were read differ from those that were written")
	}
}

// Endpoints with equal ports share one decoded map. A map for each would add at least 200 allocations, and the test tolerates
// 50.
func TestEndpointsWithEqualPortsCostNoMoreToDecode(t *testing.T) {
	allocations := func(ports map[string]uint32) float64 {
		p := SetToPB(endpointSet("web", 1).Set)
		p.Endpoints = nil
		for i := range 200 {
			p.Endpoints = append(p.Endpoints, &pb.Endpoint{
				Id:      fmt.Sprint(i),
				Address: []byte{10, 0, 0, 1},
				Weight:  1,
				Health:  healthStateToPB(catalog.Healthy),
				Ports:   ports,
			})
		}
		return testing.AllocsPerRun(5, func() {
			_, err := SetFromPB(p)
			must.OK(t, err)
		})
	}
	if with, without := allocations(map[string]uint32{"http": 8080}), allocations(nil); with > without+50 {
		t.Errorf("200 endpoints take %.0f allocations with ports and %.0f without", with, without)
	}
}

// queuedStream delivers the events of a channel until its context ends.
type queuedStream struct {
	grpc.ClientStream
	ctx    context.Context
	events chan *pb.WatchEvent
}

func (s queuedStream) Recv() (*pb.WatchEvent, error) {
	select {
	case <-s.ctx.Done():
		return nil, s.ctx.Err()
	case event := <-s.events:
		return event, s.ctx.Err()
	}
}

// A session's stall timeout counts only the time in recv, and not the time that the caller spends on the previous event.
func TestTimeToApplyASnapshotIsNotAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &session{stallTimeout: stall}
		events := make(chan *pb.WatchEvent, 1)
		s.ctx, s.cancel = context.WithCancelCause(t.Context())
		s.stream = queuedStream{ctx: s.ctx, events: events}
		s.timer = time.AfterFunc(stall, func() { s.cancel(errStalled) })
		for range 2 {
			events <- &pb.WatchEvent{}
			if _, err := s.recv(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * stall) // as if applying the event took that long
		}
		began := time.Now()
		if _, err := s.recv(); !errors.Is(err, errStalled) || time.Since(began) != stall {
			t.Errorf("got %v after %s without an event, want a stall after %s", err, time.Since(began), stall)
		}
	})
}

func TestSlowUpstreamGetsMoreTimeForEachEvent(t *testing.T) {
	for slow, want := range map[bool]time.Duration{false: stall, true: 4 * stall} {
		synctest.Test(t, func(t *testing.T) {
			l := &link{im: &Importer{cfg: ImporterConfig{Stall: stall, Slow: func(catalog.Replica) bool { return slow }}}}
			s := &session{stallTimeout: stall}
			events := make(chan *pb.WatchEvent, 1)
			s.ctx, s.cancel = context.WithCancelCause(t.Context())
			s.stream = queuedStream{ctx: s.ctx, events: events}
			s.timer = l.cancelAfter(s, stall, errStalled)
			time.AfterFunc(want-time.Millisecond, func() { events <- &pb.WatchEvent{} })
			if _, err := s.recv(); err != nil {
				t.Fatal(err)
			}
			began := time.Now()
			if _, err := s.recv(); !errors.Is(err, errStalled) || time.Since(began) != want {
				t.Errorf("slow is %v: got %v after %s, want a stall after %s", slow, err, time.Since(began), want)
			}
		})
	}
}
