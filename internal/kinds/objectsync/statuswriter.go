package objectsync

import (
	"context"
	"maps"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/workqueue"

	"github.com/federator/federator/internal/kube/writelimit"
)

const (
	// fieldManager is the name under which the API server records the writes.
	fieldManager = "federator"
	// The rate of status updates, in the cluster and in one namespace.
	clusterStatusEvery   = 100 * time.Millisecond
	namespaceStatusEvery = 200 * time.Millisecond
	statusBurst          = 10
	// retryStatusAfter is how long the status of one version of an object is not written again.
	// Normally the informer delivers the next version long before.
	retryStatusAfter = 5 * time.Second
)

// statusWriter updates statuses in the background, so that they never delay a route.
type statusWriter struct {
	*Syncer
	queue workqueue.TypedDelayingInterface[types.UID]
	limit *writelimit.Limiter

	mu sync.Mutex
	// wanted holds the updates of the latest plan, and queued the objects in the queue.
	wanted   map[types.UID]statusUpdate
	queued   map[types.UID]bool
	attempts map[types.UID]statusAttempt
}

// statusAttempt is the last attempt to update the status of an object.
type statusAttempt struct {
	resourceVersion string
	at              time.Time
	failure         string
}

func newStatusWriter(s *Syncer) *statusWriter {
	return &statusWriter{
		Syncer: s, queue: workqueue.NewTypedDelayingQueue[types.UID](), queued: map[types.UID]bool{}, attempts: map[types.UID]statusAttempt{},
		limit: writelimit.New(clusterStatusEvery, statusBurst, namespaceStatusEvery, statusBurst),
	}
}

// replace replaces all updates that are not written yet.
func (w *statusWriter) replace(updates []statusUpdate) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	w.wanted = make(map[types.UID]statusUpdate, len(updates))
	for _, u := range updates {
		uid := u.object.GetUID()
		w.wanted[uid] = u
		if !w.queued[uid] && !w.attempts[uid].covers(u, now) {
			w.queued[uid] = true
			w.queue.AddAfter(uid, w.limit.Reserve(u.object.GetNamespace(), now))
		}
	}
	maps.DeleteFunc(w.attempts, func(uid types.UID, _ statusAttempt) bool { return w.wanted[uid].object == nil })
}

func (a statusAttempt) covers(u statusUpdate, now time.Time) bool {
	return a.resourceVersion == u.object.GetResourceVersion() && now.Sub(a.at) < retryStatusAfter
}

// run writes until the queue is shut down.
func (w *statusWriter) run(ctx context.Context) {
	for {
		uid, closed := w.queue.Get()
		if closed {
			return
		}
		if w.limit.Wait(ctx) == nil {
			w.update(ctx, uid)
		}
		w.queue.Done(uid)
	}
}

func (w *statusWriter) update(ctx context.Context, uid types.UID) {
	w.mu.Lock()
	u, ok := w.wanted[uid]
	last := w.attempts[uid]
	delete(w.queued, uid)
	if ok {
		w.attempts[uid] = statusAttempt{u.object.GetResourceVersion(), time.Now(), last.failure}
	}
	w.mu.Unlock()
	if !ok || !w.Leading() {
		return
	}
	next := &unstructured.Unstructured{Object: maps.Clone(u.object.Object)}
	// An unstructured object may hold only JSON values, and the status holds Go structs.
	holder, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(&map[string]any{"status": u.status})
	next.Object["status"] = holder["status"]
	i, _ := w.watcher.informerOf(u.kind)
	limited, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	_, err := w.API.Resource(i.resource).Namespace(next.GetNamespace()).UpdateStatus(limited, next, metav1.UpdateOptions{FieldManager: fieldManager})
	w.metrics.statuses.WithLabelValues(string(u.kind.name), result(err)).Inc()
	if err == nil {
		w.recordEvent(limited, u)
	}
	if err == nil || ctx.Err() != nil || apierrors.IsConflict(err) || apierrors.IsNotFound(err) || err.Error() == last.failure {
		return
	}
	w.Log.Warn("could not update the status of an object; retrying", "kind", u.kind.name, "object", next.GetNamespace()+"/"+next.GetName(), "error", err)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.attempts[uid] = statusAttempt{next.GetResourceVersion(), time.Now(), err.Error()}
}
