package kubesync

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/util/workqueue"

	"github.com/federator/federator/internal/ingress"
	"github.com/federator/federator/internal/ingress/compile"
	"github.com/federator/federator/internal/ingress/kubefeed"
	"github.com/federator/federator/internal/kube/writelimit"
	"github.com/federator/federator/internal/wait"
)

const (
	// The rate of status updates, in the cluster and in one namespace.
	clusterStatusEvery, namespaceStatusEvery = 20 * time.Millisecond, 40 * time.Millisecond
	statusBurst                              = 50
	// The pauses after a failed update.
	firstRetry, lastRetry = 100 * time.Millisecond, 30 * time.Second
)

// statusWriter updates statuses while the replica is the cluster's writer. An update names the version that it replaces,
// so it cannot undo what another controller, or objectsync, has written meanwhile.
type statusWriter struct {
	syncer *Syncer
	queue  workqueue.TypedRateLimitingInterface[compile.Key]

	// Only the goroutine of write uses these. due has the turn of each update that waits for its namespace's limit.
	limit *writelimit.Limiter
	due   map[compile.Key]time.Time
	// sent has each successful update until the informer shows its result. Repeating it could only conflict.
	sent map[compile.Key]*unstructured.Unstructured
}

func newStatusWriter(s *Syncer) *statusWriter {
	return &statusWriter{
		syncer: s,
		queue:  workqueue.NewTypedRateLimitingQueue(workqueue.NewTypedItemExponentialFailureRateLimiter[compile.Key](firstRetry, lastRetry)),
		limit:  writelimit.New(clusterStatusEvery, statusBurst, namespaceStatusEvery, statusBurst),
		due:    map[compile.Key]time.Time{},
		sent:   map[compile.Key]*unstructured.Unstructured{},
	}
}

// follow queues the objects whose status has changed, and all of them when the replica becomes the writer.
func (w *statusWriter) follow(ctx context.Context) {
	watcher := w.syncer.source.Watch()
	defer watcher.Close()
	for led := false; ; {
		leading := w.syncer.Leading()
		if leading && !led {
			for _, k := range w.syncer.feed.Kinds {
				w.add(w.syncer.feed.Keys(k.Name))
			}
		}
		led = leading
		select {
		case <-ctx.Done():
			return
		case <-watcher.Changed():
			w.add(watcher.Take().Objects)
		case <-wait.NextPoll(ctx, time.Second):
		}
	}
}

func (w *statusWriter) add(keys []compile.Key) {
	for _, key := range keys {
		w.queue.Add(key)
	}
}

// write works until the queue is shut down.
func (w *statusWriter) write(ctx context.Context) {
	for {
		key, closed := w.queue.Get()
		if closed {
			return
		}
		// After a conflict the informer delivers the next version, which queues the object again.
		if err := w.update(ctx, key); err == nil || ctx.Err() != nil || apierrors.IsConflict(err) || apierrors.IsNotFound(err) {
			w.queue.Forget(key)
		} else {
			if w.queue.NumRequeues(key) == 0 {
				w.syncer.Log.Warn("could not update the status of an object; retrying", "kind", key.Kind, "object", key.Name, "error", err)
			}
			w.queue.AddRateLimited(key)
		}
		w.queue.Done(key)
	}
}

func (w *statusWriter) update(ctx context.Context, key compile.Key) error {
	next := w.next(key)
	if next == nil {
		delete(w.due, key)
		delete(w.sent, key)
		return nil
	}
	if reflect.DeepEqual(next, w.sent[key]) {
		return nil
	}
	now := time.Now()
	if w.due[key].IsZero() {
		w.due[key] = now.Add(w.limit.Reserve(key.Namespace, now))
	}
	if pause := w.due[key].Sub(now); pause > 0 {
		w.queue.AddAfter(key, pause)
		return nil
	}
	delete(w.due, key)
	if err := w.limit.Wait(ctx); err != nil {
		return err
	}
	kinds := w.syncer.feed.Kinds
	kind := kinds[slices.IndexFunc(kinds, func(k kubefeed.Kind) bool { return k.Name == key.Kind })]
	options := metav1.UpdateOptions{FieldManager: ingress.FieldManager}
	_, err := w.syncer.Dynamic.Resource(kind.Resource).Namespace(key.Namespace).UpdateStatus(ctx, next, options)
	if err == nil {
		w.sent[key] = next
	}
	return err
}

// next returns the object with its new status, or nil if it needs no update now.
func (w *statusWriter) next(key compile.Key) *unstructured.Unstructured {
	s := w.syncer
	object := s.feed.Object(key)
	if object == nil || !s.Leading() || !s.feed.InEffect(key, object) {
		return nil
	}
	status := merge(key.Kind, object, s.source.Status(key), s.invalidParameters(key), time.Now())
	if status == nil || reflect.DeepEqual(status, object.Object["status"]) {
		return nil
	}
	next := &unstructured.Unstructured{Object: maps.Clone(object.Object)}
	next.Object["status"] = status
	return next
}
