package replication

import (
	"context"
	"fmt"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

// us imports the records of eu with one snapshot, and a later change as a delta. Its copy must then equal the original.
func TestRegionIsImportedAndFollowed(t *testing.T) {
	n := newNetwork(t)
	eu := n.region("eu", replicaCount(1), endpointSet("web", 1))[0]
	us := n.region("us", replicaCount(1))[0]
	await.True(t, time.Minute, "the snapshot is here", func() bool { return us.isSyncedWith(eu) })
	published := time.Now()
	eu.publish(endpointSet("web", 2), endpointSet("api", 2))
	await.True(t, time.Minute, "the change is here", func() bool { return us.isSyncedWith(eu) })
	want, _ := eu.catalog.Snapshot("eu")
	got, _ := us.catalog.Snapshot("eu")
	if !reflect.DeepEqual(byKey(got), byKey(want)) {
		t.Fatalf("got %+v\nwant %+v", got, want)
	}
	var s LinkStatus
	await.True(t, time.Minute, "the link was heard from just now", func() bool { s = us.link("eu"); return s.Synced })
	if s.Upstream != "eu-0" || !s.Direct {
		t.Errorf("got %+v, want a direct link to eu-0", s)
	}
	if s.Version.Seq != 2 || s.Lag() != 0 {
		t.Errorf("got %+v, want sequence 2 (the snapshot and one delta) without lag", s)
	}
	if s.Error != "" || s.RemovedEpoch != 0 {
		t.Errorf("got %+v, want no error and no removal", s)
	}
	await.True(t, time.Minute, "the stream gives newer evidence of the region", func() bool { return us.importer.Evidence("eu").After(published) })
	if n := us.metric("received_snapshots_total", "eu"); n != 1 {
		t.Fatalf("%v snapshots, want 1", n)
	}
	if _, err := us.registry.Gather(); err != nil {
		t.Fatal(err)
	}
}

func byKey(s catalog.Snapshot) map[catalog.RecordKey]catalog.Record {
	out := map[catalog.RecordKey]catalog.Record{}
	for _, r := range s.Records {
		out[r.Key()] = r
	}
	return out
}

// eu publishes changes while us is disconnected. us then catches up with deltas if eu's feed still has them all, and otherwise
// with a snapshot. want is the total number of snapshots so far.
func TestLinkResumesWithDeltasOrSnapshot(t *testing.T) {
	n := newNetwork(t)
	eu := n.region("eu", replicaCount(1), endpointSet("web", 1))[0]
	us := n.region("us", replicaCount(1))[0]
	await.True(t, time.Minute, "synced", func() bool { return us.isSyncedWith(eu) })
	// A snapshot is counted just after it has been applied or sent, so tests wait for the counter.
	snapshots := func() float64 { return us.metric("received_snapshots_total", "eu") }
	for _, c := range []struct {
		changes int
		want    float64
	}{
		{changes: 3, want: 1},              // only the initial snapshot, because the feed still has the deltas
		{changes: feedDeltas + 1, want: 2}, // one change more than the feed keeps
	} {
		n.disconnect("us-0", "eu-0")
		await.True(t, time.Minute, "not synced", func() bool { return !us.importer.Synced("eu") && us.link("eu").Error != "" })
		for i := range c.changes {
			eu.publish(endpointSet("web", i))
		}
		n.reconnect("us-0", "eu-0")
		await.True(t, time.Minute, "synced again", func() bool { return us.isSyncedWith(eu) })
		await.True(t, time.Minute, fmt.Sprintf("%v snapshots after %d changes", c.want, c.changes), func() bool {
			return snapshots() == c.want
		})
	}
}

// us-0 streams from one of the three replicas of eu, its upstream. Whenever it is cut off from that one, it must use another.
func TestLinkFailsOverToAnotherUpstream(t *testing.T) {
	n := newNetwork(t)
	eu := n.region("eu", replicaCount(3), endpointSet("web", 1))
	us := n.region("us", replicaCount(1))[0]
	await.True(t, time.Minute, "synced", func() bool { return us.isSyncedWith(eu[0]) })
	for range 3 {
		lost := us.link("eu").Upstream
		n.disconnect("us-0", lost)
		await.True(t, time.Minute, "another upstream", func() bool {
			s := us.link("eu")
			return s.Synced && s.Upstream != lost && s.Direct
		})
		n.reconnect("us-0", lost)
	}
}

// The connection to one replica of eu stops carrying data, without an error. After the stall timeout, us must switch to the
// other.
func TestLinkLeavesStalledUpstream(t *testing.T) {
	t.Parallel() // it waits out a stall
	n := newNetwork(t)
	eu := n.region("eu", replicaCount(2), endpointSet("web", 1))
	us := n.region("us", replicaCount(1))[0]
	await.True(t, time.Minute, "synced", func() bool { return us.isSyncedWith(eu[0]) })
	silent := us.link("eu").Upstream
	n.freeze("us-0", silent)
	await.True(t, time.Minute, "another upstream", func() bool { s := us.link("eu"); return s.Synced && s.Upstream != silent })
}

// While us-0 cannot reach eu, its sibling us-1 relays eu's changes. If us-1 loses eu too, neither is synced. Once eu is
// reachable again, us-0 returns to a direct link.
func TestLinkUsesRelayOnlyWhileRegionIsUnreachable(t *testing.T) {
	t.Parallel() // it waits out a stall
	n := newNetwork(t)
	eu := n.region("eu", replicaCount(1), endpointSet("web", 1))[0]
	us := n.region("us", replicaCount(2))
	await.True(t, time.Minute, "synced", func() bool { return us[0].isSyncedWith(eu) && us[1].isSyncedWith(eu) })
	n.disconnect("us-0", "eu-0")
	relayed := func() bool { s := us[0].link("eu"); return s.Synced && !s.Direct && s.Upstream == "us-1" }
	await.True(t, time.Minute, "the other replica relays", relayed)
	eu.publish(endpointSet("web", 2))
	await.True(t, time.Minute, "a change came through the other replica", func() bool { return us[0].isSyncedWith(eu) && relayed() })
	changed := time.Now()
	await.True(t, time.Minute, "the relay reports newer evidence of the region", func() bool { return us[0].importer.Evidence("eu").After(changed) })
	n.disconnect("us-1", "eu-0")
	await.True(t, time.Minute, "a relay that heard nothing does not count as synced", func() bool {
		return !us[0].importer.Synced("eu") && !us[1].importer.Synced("eu")
	})
	n.reconnect("us-0", "eu-0")
	n.reconnect("us-1", "eu-0")
	await.True(t, time.Minute, "direct again", func() bool {
		s := us[0].link("eu")
		return s.Synced && s.Direct && us[0].isSyncedWith(eu)
	})
}

// A new replica of us gets its first snapshot of eu from a sibling, which saves traffic between regions. It then follows eu
// directly.
func TestLinkFillsFromRelayAndThenGoesDirect(t *testing.T) {
	n := newNetwork(t)
	eu := n.region("eu", replicaCount(1), endpointSet("web", 1))[0]
	us := n.region("us", replicaCount(1))[0]
	await.True(t, time.Minute, "the first is synced", func() bool { return us.isSyncedWith(eu) })
	served := func(r *replica) float64 { return r.metric("served_snapshots_total", "eu") }
	await.True(t, time.Minute, "the region has served one snapshot", func() bool { return served(eu) == 1 })
	late := n.start("us", "us-late", options{epoch: 1})
	late.startEpoch(1)
	await.True(t, time.Minute, "direct", func() bool { return late.isSyncedWith(eu) && late.link("eu").Direct })
	await.True(t, time.Minute, "the first replica has relayed one snapshot", func() bool { return served(us) == 1 })
	if served(eu) != 1 {
		t.Fatalf("the region served %v snapshots, want none for the second replica", served(eu))
	}
}

// A restore from a backup starts a new epoch. Only one of eu's two replicas is restored. us must accept the new epoch despite
// its lower sequence number, and from then on refuse the replica that is still in the old epoch.
func TestLinkFollowsNewEpochAfterRestore(t *testing.T) {
	n := newNetwork(t)
	eu := n.region("eu", replicaCount(2), endpointSet("web", 1))
	us := n.region("us", replicaCount(1))[0]
	await.True(t, time.Minute, "synced", func() bool { return us.isSyncedWith(eu[0]) })

	// Raise the sequence number in the old epoch.
	for range 5 {
		eu[0].publish(endpointSet("web", 2))
		eu[1].publish(endpointSet("web", 2))
	}
	await.True(t, time.Minute, "synced", func() bool { return us.isSyncedWith(eu[0]) })

	// The replica from which us streams is restored.
	upstream := us.link("eu").Upstream
	for _, r := range eu {
		if r.self.Name == upstream {
			r.startEpoch(2, endpointSet("api", 1)) // the other replica is not restored yet
		}
	}
	await.True(t, time.Minute, "the new epoch", func() bool { return us.Version("eu") == catalog.Version{Epoch: 2, Seq: 1} })

	// Only the replica of the old epoch remains reachable.
	n.disconnect("us-0", upstream)
	await.True(t, time.Minute, "the replica of the old epoch is refused", func() bool {
		return strings.Contains(us.link("eu").Error, "epoch 1, but its region is at epoch 2")
	})
	if us.Version("eu").Epoch != 2 {
		t.Fatal("went back to the old epoch")
	}
}

// eu learns that us was removed from the federation. It must tell us so on the stream, and must refuse to import from us when it
// next connects.
func TestLinkReportsRemovalOfOwnRegion(t *testing.T) {
	n := newNetwork(t)
	var removed atomic.Bool
	eu := n.start("eu", "eu-0", options{epoch: 1, removed: func(region string, epoch uint64) bool {
		return removed.Load() && region == "us" && epoch == 1
	}})
	eu.startEpoch(1, endpointSet("web", 1))
	us := n.region("us", replicaCount(1))[0]
	await.True(t, time.Minute, "both synced", func() bool { return us.isSyncedWith(eu) && eu.isSyncedWith(us) })
	removed.Store(true)
	await.True(t, time.Minute, "the removed region knows", func() bool {
		s := us.link("eu")
		return s.RemovedEpoch == 1 && strings.Contains(s.Error, "removed")
	})
	n.disconnect("eu-0", "us-0")
	n.reconnect("eu-0", "us-0")
	await.True(t, time.Minute, "nothing is imported from it", func() bool {
		return strings.Contains(eu.link("us").Error, "must join again")
	})
}

// us-0 restarts while eu is unreachable. It must load eu's records from its disk cache and relay them to a new sibling, without
// claiming to be synced. After the partition, it resumes with deltas and needs no snapshot.
func TestCacheServesAfterRestartDuringPartition(t *testing.T) {
	n := newNetwork(t)
	eu := n.region("eu", replicaCount(1), endpointSet("web", 1), endpointSet("api", 1))[0]
	path := cachePath(t)
	us := n.start("us", "us-0", options{epoch: 1, cache: path})
	us.startEpoch(1)
	await.True(t, time.Minute, "synced", func() bool { return us.isSyncedWith(eu) })
	eu.publish(endpointSet("web", 2))
	await.True(t, time.Minute, "synced", func() bool { return us.isSyncedWith(eu) })
	before, _ := us.catalog.Snapshot("eu")

	// us-0 restarts, cut off from eu.
	us.stop()
	n.disconnect("us-0", "eu-0")
	us = n.start("us", "us-0", options{epoch: 1, cache: path})
	after, _ := us.catalog.Snapshot("eu")
	if after.Version != before.Version || !reflect.DeepEqual(byKey(after), byKey(before)) {
		t.Fatalf("got %+v\nwant %+v", after, before)
	}

	// A new replica, which cannot reach eu either, starts without a cache.
	n.disconnect("us-new", "eu-0")
	empty := n.start("us", "us-new", options{epoch: 1})
	await.True(t, time.Minute, "a replica added meanwhile has it from its sibling", func() bool {
		return empty.Version("eu") == before.Version
	})
	if empty.importer.Synced("eu") || us.importer.Synced("eu") {
		t.Fatal("the link counts as synced although the region was not heard from")
	}

	// The partition ends for us-0.
	n.reconnect("us-0", "eu-0")
	eu.publish(endpointSet("web", 3))
	await.True(t, time.Minute, "synced again", func() bool { return us.isSyncedWith(eu) && empty.Version("eu") == eu.Version("eu") })
	if got := us.metric("received_snapshots_total", "eu"); got != 0 {
		t.Fatalf("%v snapshots, although the cache was recent", got)
	}
}

// slowSink blocks until the test releases it.
type slowSink struct {
	View
	held chan struct{}
}

func (s *slowSink) Apply(d catalog.Delta, now time.Time) error {
	<-s.held
	return s.View.Apply(d, now)
}

// The receiver is blocked while eu publishes more deltas than its feed keeps. The server must not buffer them without limit, so
// the receiver catches up with a snapshot once it is released.
func TestSlowConsumerGetsASnapshotInsteadOfABacklog(t *testing.T) {
	n := newNetwork(t)
	eu := n.region("eu", replicaCount(1), endpointSet("web", 1))[0]
	slow := &slowSink{held: make(chan struct{})}
	us := n.start("us", "us-0", options{epoch: 1, view: func(v View) View { slow.View = v; return slow }})
	us.startEpoch(1)
	await.True(t, time.Minute, "synced", func() bool { return us.isSyncedWith(eu) })
	// Publish until the feed has dropped deltas that the server has neither sent nor read as part of a batch. The number varies
	// with the stream's flow-control window. Reading the metric is slow, so it is checked only every 100 deltas.
	published := 0
	unsent := func() int { return published - int(eu.metric("served_deltas_total", "eu")) }
	feedHasOverflowed := func() bool {
		return published >= feedDeltas && published%100 == 0 && unsent() >= feedDeltas+2*feedBatch
	}
	for !feedHasOverflowed() {
		published++
		if published > 100*feedDeltas {
			t.Fatal("the stream buffers without a limit")
		}
		var big []catalog.Record
		for j := range 12 { // large deltas fill the window sooner
			big = append(big, endpointSet(fmt.Sprint("s", j), published))
		}
		eu.publish(big...)
	}
	close(slow.held)
	await.True(t, time.Minute, "synced", func() bool { return us.isSyncedWith(eu) })
	await.True(t, time.Minute, "a second snapshot", func() bool { return us.metric("received_snapshots_total", "eu") >= 2 })
	// The snapshot replaces at least the last feedDeltas changes.
	if got := us.metric("received_deltas_total", "eu"); int(got) > published-feedDeltas {
		t.Fatalf("%v of %d deltas came although a snapshot would do", got, published)
	}
}

// forgetfulSink loses a delta.
type forgetfulSink struct {
	View
	lose atomic.Bool
}

func (s *forgetfulSink) Apply(d catalog.Delta, now time.Time) error {
	if s.lose.CompareAndSwap(true, false) {
		return nil
	}
	return s.View.Apply(d, now)
}

// The sink loses the last delta. The version in the next heartbeat reveals the gap.
func TestGapIsHealedByACompleteSnapshot(t *testing.T) {
	n := newNetwork(t)
	eu := n.region("eu", replicaCount(1), endpointSet("web", 1))[0]
	sink := &forgetfulSink{}
	us := n.start("us", "us-0", options{epoch: 1, view: func(v View) View { sink.View = v; return sink }})
	await.True(t, time.Minute, "synced", func() bool { return us.isSyncedWith(eu) })
	sink.lose.Store(true)
	eu.publish(endpointSet("web", 2))
	await.True(t, time.Minute, "synced without another change", func() bool { return us.isSyncedWith(eu) })
	if got := us.metric("resyncs_total", "eu"); got != 1 {
		t.Fatalf("%v resyncs, want 1", got)
	}
}

// The importer opens a link when a region appears in the directory of replicas, and closes it when the region disappears.
func TestImporterFollowsDirectory(t *testing.T) {
	n := newNetwork(t)
	us := n.region("us", replicaCount(1))[0]
	if len(us.importer.Status()) != 0 {
		t.Fatal("expected no link while there is no other region")
	}
	eu := n.region("eu", replicaCount(1), endpointSet("web", 1))[0]
	await.True(t, time.Minute, "a new region is imported", func() bool { return us.isSyncedWith(eu) })
	eu.stop()
	n.signal() // announces that the directory has changed
	await.True(t, time.Minute, "its link is gone", func() bool { return len(us.importer.Status()) == 0 })
	if us.importer.Synced("eu") || !us.importer.Evidence("eu").IsZero() {
		t.Fatal("still synced")
	}
	if us.Version("eu").Seq == 0 {
		t.Fatal("expected the imported data to remain after the link is gone")
	}
}

// A replica streams its own region to any replica, but relays an imported region only to replicas of its own region.
func TestServerAuthorization(t *testing.T) {
	n := newNetwork(t)
	eu := n.region("eu", replicaCount(1), endpointSet("web", 1))[0]
	us := n.region("us", replicaCount(2))
	asia := n.region("asia", replicaCount(1))[0]
	await.True(t, time.Minute, "synced", func() bool { return us[0].isSyncedWith(eu) && asia.isSyncedWith(eu) })
	for name, c := range map[string]struct {
		from, to *replica
		region   string
		want     codes.Code
	}{
		"the server's own region":          {from: asia, to: eu, region: "eu", want: codes.OK},
		"a sibling for an imported region": {from: us[1], to: us[0], region: "eu", want: codes.OK},
		"another region for an import":     {from: asia, to: us[0], region: "eu", want: codes.PermissionDenied},
		"a region that is not known":       {from: us[1], to: us[0], region: "mars", want: codes.NotFound},
		"not a region":                     {from: us[1], to: us[0], region: "../etc", want: codes.InvalidArgument},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
			defer cancel()
			cc, closer, err := c.from.dial(ctx, c.to.self)
			must.OK(t, err)
			defer closer.Close()
			stream, err := pb.NewReplicationClient(cc).Watch(ctx, &pb.WatchRequest{Region: c.region})
			must.OK(t, err)
			if _, err := stream.Recv(); status.Code(err) != c.want {
				t.Fatalf("got %v, want %s", err, c.want)
			}
		})
	}
	if _, err := callerOf(context.Background()); err == nil {
		t.Fatal("the test's authentication, callerOf, accepts a caller without credentials")
	}
}
