package kube

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// statusFixture is a running status writer, and the requests that it has sent. Use it in simulated time.
type statusFixture struct {
	*PlannedStatuses
	lostLease  atomic.Bool
	began      time.Time
	requestsMu sync.Mutex
	requests   []statusRequest
}

type statusRequest struct {
	Object string
	At     time.Duration
}

func onePerSecond() *WriteLimiter { return NewWriteLimiter(time.Second, 1, 0, 0) }

func newStatusFixture(t *testing.T, limit *WriteLimiter) *statusFixture {
	f := &statusFixture{began: time.Now()}
	f.PlannedStatuses = NewPlannedStatuses(limit, slog.New(slog.DiscardHandler), func() bool { return !f.lostLease.Load() })
	go f.Run(t.Context())
	return f
}

func accept(context.Context) error { return nil }

// updates returns updates for new versions of the objects NAMESPACE/0, NAMESPACE/1 and so on. respond is the API server.
func (f *statusFixture) updates(namespace string, count int, respond func(context.Context) error) (updates []*StatusUpdate) {
	for i := range count {
		object := &metav1.ObjectMeta{Namespace: namespace, Name: fmt.Sprint(i)}
		updates = append(updates, &StatusUpdate{Object: object, Status: "ready", Write: func(ctx context.Context) error {
			f.requestsMu.Lock()
			f.requests = append(f.requests, statusRequest{namespace + "/" + object.Name, time.Since(f.began).Round(time.Millisecond)})
			f.requestsMu.Unlock()
			return respond(ctx)
		}})
	}
	return updates
}

func (f *statusFixture) requestsAfter(d time.Duration) []statusRequest {
	time.Sleep(d)
	f.requestsMu.Lock()
	defer f.requestsMu.Unlock()
	return slices.Clone(f.requests)
}

// expect compares all requests, once the writer has had time to finish.
func (f *statusFixture) expect(t *testing.T, want []statusRequest) {
	t.Helper()
	if diff := cmp.Diff(want, f.requestsAfter(time.Hour)); diff != "" {
		t.Errorf("requests (-want +got):\n%s", diff)
	}
}

func TestFairQueueAlternatesNamespacesAndKinds(t *testing.T) {
	a0, a1, a2 := StatusKey{"Policy", "a", "0"}, StatusKey{"Policy", "a", "1"}, StatusKey{"Policy", "a", "2"}
	b0, b1 := StatusKey{"Policy", "b", "0"}, StatusKey{"Policy", "b", "1"}
	drill := StatusKey{"Drill", "a", "0"}
	q := &fairQueue{waiting: map[group][]StatusKey{}}
	for _, key := range []StatusKey{a0, a1, a2, drill, b0, b1} {
		q.Push(key)
	}
	var got []StatusKey
	for q.Len() > 0 {
		got = append(got, q.Pop())
	}
	if diff := cmp.Diff([]StatusKey{a0, drill, b0, a1, b1, a2}, got); diff != "" {
		t.Errorf("order (-want +got):\n%s", diff)
	}
}

func TestStatusWriterLetsAQuietNamespacePassABacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newStatusFixture(t, onePerSecond())
		busy := f.updates("busy", 3, accept)
		f.Replace(busy)
		synctest.Wait()
		f.Replace(append(busy, f.updates("quiet", 1, accept)...))
		f.expect(t, []statusRequest{{"busy/0", 0}, {"busy/1", time.Second}, {"quiet/0", 2 * time.Second}, {"busy/2", 3 * time.Second}})
	})
}

func TestStatusWriterLimitsEachNamespace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const clusterEvery, namespaceEvery, burst = time.Second, time.Minute, 1
		f := newStatusFixture(t, NewWriteLimiter(clusterEvery, burst, namespaceEvery, burst))
		f.Replace(append(f.updates("a", 2, accept), f.updates("b", 1, accept)...))
		f.expect(t, []statusRequest{{"a/0", 0}, {"b/0", clusterEvery}, {"a/1", namespaceEvery}})
	})
}

// The first request takes all its time. The updates that have waited meanwhile must not reach the API server all at once.
func TestStatusWriterKeepsItsRateAfterASlowRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newStatusFixture(t, onePerSecond())
		hang := func(ctx context.Context) error {
			<-ctx.Done()
			return nil
		}
		f.Replace(append(f.updates("slow", 1, hang), f.updates("a", 2, accept)...))
		f.expect(t, []statusRequest{{"slow/0", 0}, {"a/0", WriteTimeout}, {"a/1", WriteTimeout + time.Second}})
	})
}

func TestStatusWriterRetriesWithBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newStatusFixture(t, NewWriteLimiter(time.Millisecond, 1, 0, 0))
		attempts := 0
		f.Replace(f.updates("a", 1, func(context.Context) error {
			attempts++
			if attempts <= 2 {
				return errors.New("unavailable")
			}
			return nil
		}))
		f.expect(t, []statusRequest{{"a/0", 0}, {"a/0", firstRetry}, {"a/0", firstRetry + 2*firstRetry}})
	})
}

// A status has just been written, and the controller plans again.
func TestStatusWriterWritesAgainOnlyAfterAChange(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*statusFixture, *StatusUpdate)
		want   []statusRequest
	}{
		"the informer does not show the write": {change: func(*statusFixture, *StatusUpdate) {}},
		"the informer has a newer or a restored version": {
			change: func(_ *statusFixture, u *StatusUpdate) {
				u.Object = &metav1.ObjectMeta{Namespace: "a", Name: "0", ResourceVersion: "opaque"}
			},
			want: []statusRequest{{"a/0", time.Second}},
		},
		"the same version needs another status": {
			change: func(_ *statusFixture, u *StatusUpdate) { u.Status = "failed" },
			want:   []statusRequest{{"a/0", rewriteAfter}},
		},
		"it needs another status, but the replica has lost the Lease": {change: func(f *statusFixture, u *StatusUpdate) {
			u.Status = "failed"
			f.lostLease.Store(true)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newStatusFixture(t, onePerSecond())
				first := f.updates("a", 1, accept)
				f.Replace(first)
				synctest.Wait()
				second := *first[0]
				c.change(f, &second)
				f.Replace([]*StatusUpdate{&second})
				f.expect(t, append([]statusRequest{{"a/0", 0}}, c.want...))
			})
		})
	}
}

func TestStatusWriterForgetsDeletedObjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newStatusFixture(t, onePerSecond())
		f.Replace(f.updates("a", 2, accept))
		synctest.Wait() // the second update now waits for the rate limit
		f.Replace(nil)
		f.expect(t, []statusRequest{{"a/0", 0}})
		synctest.Wait()
		if len(f.progress) > 0 {
			t.Errorf("expected no remembered objects, found %v", f.progress)
		}
	})
}

func TestTheBacklogOfOneControllerDoesNotDelayTheStatusesOfAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		busy, quiet := newStatusFixture(t, onePerSecond()), newStatusFixture(t, onePerSecond())
		busy.Replace(busy.updates("shop", 100, accept))
		quiet.Replace(quiet.updates("shop", 1, accept))
		if n := len(busy.requestsAfter(2500 * time.Millisecond)); n != 3 {
			t.Errorf("expected updates after 0, 1 and 2 seconds, found %d updates", n)
		}
		quiet.expect(t, []statusRequest{{"shop/0", 0}})
		if n := len(busy.requestsAfter(time.Hour)); n != 100 {
			t.Errorf("expected each status to be written once, found %d updates", n)
		}
	})
}
