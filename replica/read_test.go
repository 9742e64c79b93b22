package replica

import (
	"context"
	"encoding/json"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/test/support/await"
)

// counterKey returns the key of an object that holds a number.
func counterKey() catalog.ObjectKey {
	return catalog.ObjectKey{Kind: catalog.KindPolicy, Name: catalog.DefaultPolicy}
}

// writeCounter writes the number through this replica.
func (a *agent) writeCounter(ctx context.Context, n int64) error {
	spec, err := json.Marshal(n)
	if err != nil {
		return err
	}
	_, err = a.region.Propose(ctx, a.region.Meta(), &state.PutObject{ObjectKey: counterKey(), Spec: spec})
	return err
}

// readCounter returns this replica's copy of the number.
func (a *agent) readCounter() (n int64) {
	a.region.Read(func(s *state.State) {
		if o := s.Object(counterKey()); o != nil {
			_ = json.Unmarshal(o.Spec, &n) // writeCounter wrote it
		}
	})
	return n
}

// After CatchUp, a read on any replica must include every acknowledged write, even across changes of the leader. Without a
// quorum, CatchUp must fail with an explanation before its deadline.
func TestCatchUpMakesReadsLinearizable(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		t.delay = func(_, _ netip.Addr) time.Duration { return time.Millisecond } // so that reads and writes overlap
		a := startFirstReplica(t, "us-west", "a", noServices)
		all := []*agent{a, a.admit(t, "us-west", "b", noServices), a.admit(t, "us-west", "c", noServices)}
		await.True(t, longTimeout, "three voters", func() bool { return hasThreeVoters(t, a) })
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
		defer cancel()
		leaders := readWhileTheLeaderChanges(ctx, t, all)
		if len(leaders) < 2 {
			t.Errorf("the leader never changed: %v", leaders)
		}

		// The leader stops without a transfer. One survivor writes, and the other must read that value.
		lost := awaitLeader(t, all)
		_ = all[lost].stop()
		all = slices.Delete(all, lost, lost+1)
		if err := all[0].writeCounter(ctx, 1000); err != nil {
			t.Fatal(err)
		}
		if err := all[1].region.CatchUp(ctx); err != nil || all[1].readCounter() != 1000 {
			t.Errorf("expected the newest number on the other replica, found %d, %v", all[1].readCounter(), err)
		}
		// Only one of three voters remains.
		_ = all[0].stop()
		short := timeoutContext(t, 3*time.Second)
		if err := all[1].region.CatchUp(short); state.CodeOf(err) != "no-quorum" || short.Err() != nil {
			t.Errorf("expected to hear before the deadline that there is no quorum, found %v", err)
		}
	})
}

// readWhileTheLeaderChanges writes increasing numbers and reads them on every replica. Each read must include all writes that were
// acknowledged before it began. It returns the replicas that were leaders.
func readWhileTheLeaderChanges(ctx context.Context, t *testbed, all []*agent) map[string]bool {
	var acknowledged atomic.Int64
	var reads atomic.Int64
	done := make(chan struct{})
	var readers sync.WaitGroup
	for _, r := range all {
		readers.Go(func() {
			for ctx.Err() == nil {
				select {
				case <-done:
					return
				default:
				}
				before := acknowledged.Load()
				if err := r.region.CatchUp(ctx); err != nil {
					t.Errorf("%s: %v", r.info.Replica.Name, err)
					return
				}
				if n := r.readCounter(); n < before {
					t.Errorf("%s read %d when %d was acknowledged", r.info.Replica.Name, n, before)
				}
				reads.Add(1)
				time.Sleep(time.Millisecond) // virtual time stands still while a goroutine runs
			}
		})
	}
	leaders := map[string]bool{}
	// Write at least 60 times, and until the leader has changed. Every tenth write transfers the leadership.
	for i := int64(1); i <= 60 || len(leaders) < 2 && ctx.Err() == nil; i++ {
		if err := all[i%3].writeCounter(ctx, i); err != nil {
			t.Errorf("write %d: %v", i, err)
			break
		}
		acknowledged.Store(i)
		for _, r := range all {
			if r.region.IsLeader() {
				leaders[r.info.Replica.Name] = true
				if i%10 == 0 {
					_ = r.region.TransferLeadership() // a failed transfer is harmless
				}
			}
		}
	}
	close(done)
	readers.Wait()
	if reads.Load() < 10 {
		t.Errorf("got %d reads, want at least 10", reads.Load())
	}
	return leaders
}
