package imports

import (
	"context"
	"fmt"
	"hash/fnv"
	"strings"
	"sync"

	"golang.org/x/time/rate"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/record"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
)

// eventBurst is how many Events can be queued at once. They are written one by one, at eventsPerSecond.
const eventBurst = 100

// Notice is a federation event, such as the start of a drill or a lost link, to be recorded as
// a Kubernetes Event.
type Notice struct {
	// Service selects the ServiceImport on which the Event is recorded. If it is zero, the
	// Event is on the writer's Lease.
	Service catalog.ServiceName
	Warning bool
	// Reason is one word in CamelCase, Message a sentence.
	Reason, Message string
}

// events records the Writer's Kubernetes Events, and drops those that exceed the rate limit.
type events struct {
	namespace, replica string
	// uid returns the UID of a service's object of a kind, or "". kubectl describe shows only
	// Events with the object's UID.
	uid         func(kind string, name catalog.ServiceName) types.UID
	limit, pace *rate.Limiter // limit drops excess Events, and pace spreads out the writes of the rest

	mu       sync.Mutex
	recorder record.EventRecorder
}

func newEvents(namespace, replica string, uid func(string, catalog.ServiceName) types.UID) *events {
	return &events{namespace: namespace, replica: replica, uid: uid,
		limit: rate.NewLimiter(eventsPerSecond, eventBurst), pace: rate.NewLimiter(eventsPerSecond, 1)}
}

// start begins recording, until the returned function is called.
func (e *events) start(ctx context.Context, core kubernetes.Interface) (stop func()) {
	b := record.NewBroadcaster(record.WithContext(ctx))
	stopper := b.StartRecordingToSink(sink{
		EventSink: &typedcorev1.EventSinkImpl{Interface: core.CoreV1().Events("")},
		wait:      func() error { return e.pace.Wait(ctx) },
	})
	e.mu.Lock()
	defer e.mu.Unlock()
	e.recorder = b.NewRecorder(runtime.NewScheme(), corev1.EventSource{Component: FieldManager, Host: e.replica})
	return func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		e.recorder = nil
		stopper.Stop()
		b.Shutdown()
	}
}

// sink makes Event names unique. client-go names an Event by its object's name and the time. An
// import and its export have the same name, so the second of two Events in one clock tick would
// be lost.
type sink struct {
	record.EventSink
	wait func() error // blocks until the rate limit allows the next Event
}

// Create creates an Event. A retry uses the same name.
func (s sink) Create(event *corev1.Event) (*corev1.Event, error) {
	if err := s.wait(); err != nil {
		return nil, err
	}
	h := fnv.New32a()
	fmt.Fprint(h, event.InvolvedObject.Kind, "/", event.Reason, "/", event.Message)
	named := event.DeepCopy()
	named.Name = fmt.Sprintf("%s.%08x", event.Name, h.Sum32())
	return s.EventSink.Create(named)
}

// Patch increments the count of a repeated Event.
func (s sink) Patch(event *corev1.Event, patch []byte) (*corev1.Event, error) {
	if err := s.wait(); err != nil {
		return nil, err
	}
	return s.EventSink.Patch(event, patch)
}

func (e *events) record(on *corev1.ObjectReference, warning bool, reason, message string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.recorder == nil || !e.limit.Allow() {
		return
	}
	kind := corev1.EventTypeNormal
	if warning {
		kind = corev1.EventTypeWarning
	}
	e.recorder.Event(on, kind, reason, message)
}

// note records an Event on an import or export. It skips deleted objects, whose Events would not be visible.
func (e *events) note(name catalog.ServiceName, n Note) {
	kind := kindImport
	if n.OnExport {
		kind = kindExport
	}
	if on := e.reference(kind, name); on.UID != "" {
		e.record(on, n.Warning, n.Reason, n.Message)
	}
}

// foreign records that an unmanaged object blocks an import.
func (e *events) foreign(name catalog.ServiceName, object string) {
	e.record(e.reference(kindImport, name), true, "ForeignObject",
		object+" has a name that this import needs, but is not managed by it and is left unchanged; delete or rename it")
}

// contested records that another controller keeps reverting an object.
func (e *events) contested(name catalog.ServiceName, object string) {
	n := Note{Warning: true, Reason: "ChangedBack",
		Message: object + ": an admission webhook or another controller keeps reverting it, so it is written less often; " +
			"configure that controller to ignore objects with the label " + LabelImport}
	if strings.HasPrefix(object, kindExport+" ") {
		n.OnExport = true
		n.Message = object + ": another controller keeps overwriting its conditions, so they are written less often; " +
			"let only one implementation of the Multi-Cluster Services API write this status"
	}
	e.note(name, n)
}

func (e *events) reference(kind string, name catalog.ServiceName) *corev1.ObjectReference {
	return &corev1.ObjectReference{
		APIVersion: mcsv1beta1.GroupVersion.String(), Kind: kind, Namespace: name.Namespace, Name: name.Name, UID: e.uid(kind, name),
	}
}

func (e *events) notice(n Notice) {
	on := &corev1.ObjectReference{APIVersion: "coordination.k8s.io/v1", Kind: kindLease, Namespace: e.namespace,
		Name: LeaseName, UID: e.uid(kindLease, n.Service)}
	if n.Service != (catalog.ServiceName{}) {
		on = e.reference(kindImport, n.Service)
	}
	e.record(on, n.Warning, n.Reason, n.Message)
}

// Tell records an Event on any object while this replica is the writer. It does not block, and counts against the rate limit
// of all Events.
func (w *Writer) Tell(on *corev1.ObjectReference, warning bool, reason, message string) {
	if w.Leading() {
		w.events.record(on, warning, reason, message)
	}
}

// Warn records a warning Event even if this replica is not the writer. It is for problems that
// only this replica can see.
func (w *Writer) Warn(on *corev1.ObjectReference, reason, message string) {
	w.events.record(on, true, reason, message)
}

// recordNotices records notices as Events while this replica is the writer. Other replicas discard them,
// so that the sender never blocks.
func (w *Writer) recordNotices(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case n, ok := <-w.cfg.Notices:
			switch {
			case !ok:
				return
			case w.Leading():
				w.events.notice(n)
			}
		}
	}
}
