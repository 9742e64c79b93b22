package objectsync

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
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/util/workqueue"

	"github.com/federator/federator/internal/kube/writelimit"
	"github.com/federator/federator/internal/policy/traffic"
)

const (
	// firstRetry is the pause after a failed update. It doubles up to retryStatusAfter.
	firstRetry = 100 * time.Millisecond
	// retryStatusAfter is also how long the status of one version of an object is not written again.
	// Normally the informer delivers the next version long before.
	retryStatusAfter = 5 * time.Second
)

// StatusSource is a controller that has statuses to write.
type StatusSource struct {
	// FieldManager is the name under which the API server records the writes.
	FieldManager string
	// Limit is the controller's own, so that it cannot hold up the statuses of another.
	Limit *writelimit.Limiter
	// Next returns the update that an object needs now, or nil.
	Next func(traffic.Kind, traffic.Name) *StatusUpdate
	// Attempted, if set, is called after each request.
	Attempted func(context.Context, traffic.Kind, *StatusUpdate, error)
}

// StatusUpdate is a new status for the version of an object that an informer holds.
type StatusUpdate struct {
	Resource schema.GroupVersionResource
	Object   *unstructured.Unstructured
	Status   any
}

// StatusWriter updates the statuses of all controllers in the background, so that they never delay a route. An update
// names the version that it replaces, so it cannot undo what another controller has written meanwhile.
type StatusWriter struct {
	client dynamic.Interface
	log    *slog.Logger
	queue  workqueue.TypedDelayingInterface[statusKey]
	// progress is used only by the goroutine of Run.
	progress map[statusKey]*statusProgress
}

type statusKey struct {
	source *StatusSource
	kind   traffic.Kind
	traffic.Name
}

// statusProgress is the state of an object until it needs no update.
type statusProgress struct {
	// passed counts the limits at which the update has taken its turn, which is at due: its namespace's, then the cluster's.
	passed int
	due    time.Time
	// last is the last attempt. Its version of the object is not written again before retryAt.
	last    StatusUpdate
	retryAt time.Time
	// failure and pause are set if that attempt must be repeated.
	failure string
	pause   time.Duration
}

// NewStatusWriter returns a writer, which must be run.
func NewStatusWriter(client dynamic.Interface, log *slog.Logger) *StatusWriter {
	return &StatusWriter{
		client:   client,
		log:      log,
		queue:    workqueue.NewTypedDelayingQueue[statusKey](),
		progress: map[statusKey]*statusProgress{},
	}
}

// Add makes the writer ask a source about an object. Call it whenever the object or its wanted status changes.
func (w *StatusWriter) Add(source *StatusSource, kind traffic.Kind, name traffic.Name) {
	w.queue.Add(statusKey{source, kind, name})
}

// Run writes until ctx ends.
func (w *StatusWriter) Run(ctx context.Context) error {
	context.AfterFunc(ctx, w.queue.ShutDown)
	for {
		key, closed := w.queue.Get()
		if closed {
			return nil
		}
		if ctx.Err() == nil {
			w.advance(ctx, key)
		}
		w.queue.Done(key)
	}
}

// advance writes the status of an object if its turn has come, and otherwise queues it for that time.
func (w *StatusWriter) advance(ctx context.Context, key statusKey) {
	u := key.source.Next(key.kind, key.Name)
	if u == nil {
		delete(w.progress, key)
		return
	}
	p := w.progress[key]
	if p == nil {
		p = &statusProgress{}
		w.progress[key] = p
	}
	if u.Object == p.last.Object && p.failure == "" && reflect.DeepEqual(u.Status, p.last.Status) {
		return
	}
	if pause := p.turn(key, u, time.Now()); pause > 0 {
		w.queue.AddAfter(key, pause)
		return
	}
	err := w.write(ctx, key, u)
	before := *p
	*p = statusProgress{last: *u, retryAt: time.Now().Add(retryStatusAfter)}
	// After a conflict the informer delivers the next version, which queues the object again.
	if err == nil || ctx.Err() != nil || apierrors.IsConflict(err) || apierrors.IsNotFound(err) {
		return
	}
	p.failure = err.Error()
	p.pause = min(max(firstRetry, 2*before.pause), retryStatusAfter)
	p.retryAt = time.Now().Add(p.pause)
	w.queue.AddAfter(key, p.pause)
	if p.failure != before.failure {
		w.log.Warn("could not update the status of an object; retrying", "kind", key.kind, "object", key.Name.String(), "error", err)
	}
}

// turn returns how long an update has yet to wait.
func (p *statusProgress) turn(key statusKey, u *StatusUpdate, now time.Time) time.Duration {
	if u.Object == p.last.Object && now.Before(p.retryAt) {
		return p.retryAt.Sub(now)
	}
	if p.passed == 0 {
		p.passed++
		p.due = now.Add(key.source.Limit.Reserve(key.Namespace, now))
	}
	if p.passed == 1 && !now.Before(p.due) {
		p.passed++
		p.due = now.Add(key.source.Limit.ReserveCluster(now))
	}
	return p.due.Sub(now)
}

func (w *StatusWriter) write(ctx context.Context, key statusKey, u *StatusUpdate) error {
	next := &unstructured.Unstructured{Object: maps.Clone(u.Object.Object)}
	// An unstructured object may hold only JSON values, and the status may hold Go structs.
	holder, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(&map[string]any{"status": u.Status})
	next.Object["status"] = holder["status"]
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	options := metav1.UpdateOptions{FieldManager: key.source.FieldManager}
	_, err := w.client.Resource(u.Resource).Namespace(key.Namespace).UpdateStatus(ctx, next, options)
	if key.source.Attempted != nil {
		key.source.Attempted(ctx, key.kind, u, err)
	}
	return err
}
