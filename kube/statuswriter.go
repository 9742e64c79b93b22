package kube

import (
	"context"
	"log/slog"
	"maps"
	"reflect"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/util/workqueue"

	"github.com/federator/federator/internal/wait"
)

const (
	// WriteTimeout limits one write to the API server or to the federation.
	WriteTimeout = 10 * time.Second
	// firstRetry is the pause after a failed update. It doubles up to rewriteAfter.
	firstRetry = 100 * time.Millisecond
	// rewriteAfter is how long the status of one version of an object is not written again.
	// Normally the informer delivers the next version long before.
	rewriteAfter = 5 * time.Second
)

// StatusKey identifies an object in the cluster.
type StatusKey struct{ Kind, Namespace, Name string }

// StatusUpdate is a new status for one version of an object.
type StatusUpdate struct {
	Kind string
	// Object is the pointer that the informer holds. Another pointer means another version.
	Object metav1.Object
	Status any
	// Write sends the request. That must carry Object's resourceVersion, so that it cannot undo another writer's update.
	Write func(context.Context) error
}

// StatusWriter updates the statuses of one controller in the background, so that a slow API server never delays a write
// to the federation. It limits the rate of updates, lets namespaces take turns, and retries failures.
type StatusWriter struct {
	next  func(StatusKey) *StatusUpdate
	log   *slog.Logger
	queue workqueue.TypedInterface[StatusKey]
	// Only the goroutine of Run uses these.
	limit    *WriteLimiter
	progress map[StatusKey]*statusProgress
}

// statusProgress is the state of an object until it needs no update.
type statusProgress struct {
	// requeue queues the object again when it fires.
	requeue *time.Timer
	// due is when the namespace's limit admits the update. It is zero until that time is reserved.
	due time.Time
	// last is the last attempt. Its version of the object is not written again before retryAt.
	last    StatusUpdate
	retryAt time.Time
	// failure and pause are set if that attempt must be repeated.
	failure string
	pause   time.Duration
}

// NewStatusWriter returns a writer. next returns the update that an object needs now, or nil.
func NewStatusWriter(limit *WriteLimiter, log *slog.Logger, next func(StatusKey) *StatusUpdate) *StatusWriter {
	queue := workqueue.NewTypedWithConfig(workqueue.TypedQueueConfig[StatusKey]{Queue: &fairQueue{waiting: map[group][]StatusKey{}}})
	return &StatusWriter{next: next, log: log, queue: queue, limit: limit, progress: map[StatusKey]*statusProgress{}}
}

// Add queues an object. Call it whenever the object or its wanted status changes.
func (w *StatusWriter) Add(key StatusKey) { w.queue.Add(key) }

// Run writes until ctx ends.
func (w *StatusWriter) Run(ctx context.Context) {
	context.AfterFunc(ctx, w.queue.ShutDown)
	// The cluster's limit is not reserved in advance, because all reservations would be due at once after a slow request.
	for wait.For(ctx, w.limit.ClusterDelay(time.Now())) {
		key, _ := w.queue.Get()
		if ctx.Err() != nil {
			return
		}
		w.advance(ctx, key)
		w.queue.Done(key)
	}
}

// advance writes the status of an object if that is due, and otherwise queues the object for that time.
func (w *StatusWriter) advance(ctx context.Context, key StatusKey) {
	u := w.next(key)
	if u == nil {
		delete(w.progress, key)
		return
	}
	if w.progress[key] == nil {
		w.progress[key] = &statusProgress{requeue: time.AfterFunc(rewriteAfter, func() { w.Add(key) })}
	}
	p := w.progress[key]
	now := time.Now()
	sameVersion := u.Object == p.last.Object
	switch {
	case sameVersion && p.failure == "" && reflect.DeepEqual(u.Status, p.last.Status):
		return // the informer does not show the last write yet
	case sameVersion && now.Before(p.retryAt):
		p.requeue.Reset(p.retryAt.Sub(now))
		return
	case p.due.IsZero():
		p.due = now.Add(w.limit.Reserve(key.Namespace, now))
	}
	if now.Before(p.due) {
		p.requeue.Reset(p.due.Sub(now))
		return
	}
	w.write(ctx, key, u, p)
}

// write makes one attempt, and records its result in p.
func (w *StatusWriter) write(ctx context.Context, key StatusKey, u *StatusUpdate, p *statusProgress) {
	w.limit.TakeCluster(time.Now())
	limited, cancel := context.WithTimeout(ctx, WriteTimeout)
	defer cancel()
	err := u.Write(limited)
	before := *p
	*p = statusProgress{requeue: p.requeue, last: *u, retryAt: time.Now().Add(rewriteAfter)}
	// After a conflict the informer delivers the next version, which queues the object again.
	if err == nil || ctx.Err() != nil || apierrors.IsConflict(err) || apierrors.IsNotFound(err) {
		return
	}
	if err.Error() != before.failure {
		w.log.Warn("could not update the status of an object; retrying", "kind", key.Kind, "object", key.Namespace+"/"+key.Name, "error", err)
	}
	p.failure = err.Error()
	p.pause = wait.Backoff(before.pause, firstRetry, rewriteAfter)
	p.retryAt = time.Now().Add(p.pause)
	p.requeue.Reset(p.pause)
}

// WriteStatus is the request of a [StatusUpdate] for an object of a dynamic informer.
func WriteStatus(
	ctx context.Context, client dynamic.NamespaceableResourceInterface, fieldManager string, object *unstructured.Unstructured, status any,
) error {
	next := &unstructured.Unstructured{Object: maps.Clone(object.Object)}
	// An unstructured object may hold only JSON values, and the status may hold Go structs.
	holder, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(&map[string]any{"status": status})
	next.Object["status"] = holder["status"]
	_, err := client.Namespace(object.GetNamespace()).UpdateStatus(ctx, next, metav1.UpdateOptions{FieldManager: fieldManager})
	return err
}
