package imports

import (
	"context"
	"runtime"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/locality/follow"
)

const (
	// resync is how often all services are reconciled even without a change.
	resync = 10 * time.Minute
	// rampPause is the least time between two steps of a ramp, the gradual return of traffic to a recovered locality.
	rampPause = 2 * time.Second
	// behindPause is how long to wait before checking whether this replica has caught up.
	behindPause = 2 * time.Second
	// garbageCollectorGrace is how long the garbage collector gets to delete a ServiceImport's objects
	// before the writer deletes them.
	garbageCollectorGrace = 10 * time.Second
	// knowledgeAge is how long the versions of this replica's data ([Knowledge]) are cached. Old ones are safe: at worst the
	// writer thinks that it is behind the previous writer, and leaves that writer's objects alone.
	knowledgeAge = 200 * time.Millisecond
	// maxRounds bounds how often one service is planned and written in a row.
	maxRounds = 6
)

func newLeadership(c follow.Catalog) *leadership {
	return &leadership{
		follower: follow.New(c, locality.Equivalent),
		queue:    newQueue(), planners: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2)),
		throttle: writeThrottle{histories: map[catalog.ServiceName]*writeHistory{}}, gone: map[catalog.ServiceName]time.Time{},
		nudges: make(chan []catalog.ServiceName, 1),
	}
}

// lead writes the imports while this replica holds the Lease, which is until ctx ends.
func (w *Writer) lead(ctx context.Context) {
	t := newLeadership(w.own)
	watch := w.cfg.Catalog.Watch()
	defer watch.Close()
	w.leading.Store(t)
	defer w.leading.Store(nil)
	w.cfg.Logger.Info("started writing the cluster's imports", "cluster", w.cfg.Cluster)
	defer w.cfg.Logger.Info("stopped writing the cluster's imports", "cluster", w.cfg.Cluster)
	defer w.stats.clear()
	w.queueAll(t)
	group, ctx := errgroup.WithContext(ctx)
	for range writers {
		group.Go(func() error {
			for {
				name, urgency, ok := t.queue.next(ctx)
				if !ok {
					return ctx.Err()
				}
				w.handle(ctx, t, name, urgency)
			}
		})
	}
	group.Go(func() error { return w.follow(ctx, t, watch) })
	group.Go(func() error { return w.writeNudges(ctx, t) })
	_ = group.Wait() // the only possible error is that of the context
}

// follow queues services after catalog changes, outages and resyncs.
func (w *Writer) follow(ctx context.Context, t *leadership, watch *catalog.Watch) error {
	resyncTicker := time.NewTicker(resync)
	defer resyncTicker.Stop()
	recheck := time.NewTicker(recheckInterval)
	defer recheck.Stop()
	unreadable := w.unreadable()
	if unreadable != nil {
		w.cfg.Logger.Warn("a kind that imports need cannot be read; imports are only partly updated",
			"cluster", w.cfg.Cluster, "err", unreadable)
	}
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-watch.Changed():
			w.queueChanged(t, watch.Take())
		case <-w.api.recovered():
			w.cfg.Logger.Info("the API server responds again; reconciling all imports", "cluster", w.cfg.Cluster)
			w.objects.dropPending()
			t.queue.retryAll()
			w.queueAll(t)
		case <-recheck.C:
			if unreadable == nil {
				continue
			}
			if unreadable = w.unreadable(); unreadable == nil {
				w.cfg.Logger.Info("all kinds that imports need can be read again", "cluster", w.cfg.Cluster)
				w.queueAll(t)
			}
		case <-resyncTicker.C:
			t.throttle.prune(time.Now())
			w.queueAll(t)
		}
	}
}

func (w *Writer) queueChanged(t *leadership, ch catalog.Changes) {
	services, all := t.follower.Take(ch)
	if all {
		w.queueAll(t)
	}
	for _, name := range services {
		t.queue.add(name)
	}
}

// handle plans one service and executes the plan. urgency is the one with which the service was queued.
//
// A changed service usually comes here twice. The first call only learns how urgent its writes are, and requeues it with that
// urgency, so that the queue can order all changed services. The second call plans again and writes. A plan with the highest
// urgency is executed in the first call.
func (w *Writer) handle(ctx context.Context, t *leadership, name catalog.ServiceName, urgency Urgency) {
	p, due := w.plan(t, name)
	if len(p.Writes) > 0 && urgency == unplanned && p.Urgency > Dead { // Dead, the lowest value, is the most urgent
		t.queue.requeue(name, p.Urgency)
		return
	}
	// Each round executes one plan. A plan sets Again if further writes depend on its results, such as a newly created Service.
	for range maxRounds {
		if len(p.Writes) == 0 {
			break
		}
		if !w.execute(ctx, t, name, &p) {
			return
		}
		if !p.Again {
			p.Writes = nil // all are written, so the check after the loop must not count them as remaining
			break
		}
		p, due = w.plan(t, name)
		if len(p.Writes) > 0 && t.queue.hasMoreUrgent(p.Urgency) {
			t.queue.requeue(name, p.Urgency)
			return
		}
	}
	if p.Again || len(p.Writes) > 0 { // the rounds ran out, or the plan waits for a slice to be deleted
		due = wait.Earliest(due, time.Now().Add(rampPause))
	}
	w.stats.setRejected(name, "")
	t.queue.finish(name, wait.Earliest(due, w.objects.pendingExpiry(name)))
}

// execute executes the writes of a plan. It returns false if it requeued the service, because
// a write failed or a more urgent service is waiting. It always attempts the first write, so
// that every plan makes progress.
//
// w.limit limits the rate of API writes for all services together. t.throttle pauses a single service whose writes another
// controller keeps reverting. It only records the writes here; [Writer.plan] applies the pause.
func (w *Writer) execute(ctx context.Context, t *leadership, name catalog.ServiceName, p *Plan) bool {
	for i := range p.Writes {
		write := &p.Writes[i]
		if u := p.urgency(i); i > 0 && t.queue.hasMoreUrgent(u) {
			t.throttle.wrote(name, p, i, time.Now())
			t.queue.requeue(name, u)
			return false
		}
		if w.limit.Wait(ctx) != nil { // this replica is no longer the writer
			const keepBackoff = true
			t.queue.retry(name, keepBackoff)
			return false
		}
		if err := w.send(ctx, name, write); err != nil {
			t.throttle.wrote(name, p, i, time.Now())
			if !isStaleWrite(err) && !isUnavailable(err) { // the API server has refused this write, but may accept the others
				w.continueAfterRefusal(ctx, t, name, p, i)
			}
			w.failed(ctx, t, name, write, err)
			return false
		}
		for _, n := range write.Notes {
			w.events.note(name, n)
		}
	}
	t.throttle.wrote(name, p, len(p.Writes), time.Now())
	return true
}

// continueAfterRefusal executes the writes that follow a rejected one and do not depend on it. A missing
// permission or an admission webhook must not leave clients on dead endpoints.
func (w *Writer) continueAfterRefusal(ctx context.Context, t *leadership, name catalog.ServiceName, p *Plan, refused int) {
	// made collects the successful writes for the throttle. The throttle uses the intent, the plan's inputs, to distinguish
	// writes that follow a real change from writes that repeat reverted ones.
	made := Plan{intent: p.intent}
	for i := refused + 1; i < len(p.Writes); i++ {
		write := &p.Writes[i]
		if dependsOnRefused(write, &p.Writes[refused]) {
			continue
		}
		if t.queue.hasMoreUrgent(p.urgency(i)) || w.limit.Wait(ctx) != nil {
			break
		}
		if w.send(ctx, name, write) != nil {
			continue // this write is retried together with the rejected one
		}
		made.Writes = append(made.Writes, *write)
		for _, n := range write.Notes {
			w.events.note(name, n)
		}
	}
	t.throttle.wrote(name, &made, len(made.Writes), time.Now())
}

// dependsOnRefused reports whether a write depends on a rejected one. A slice is not deleted while its
// replacement cannot be written, and an import gets its IP only after its endpoints.
func dependsOnRefused(write, refused *Write) bool {
	switch kindOfObject(write.Object) {
	case kindSlice:
		return write.Verb == Delete && kindOfObject(refused.Object) == kindSlice && isKeptSlice(write.Object) == isKeptSlice(refused.Object)
	case kindExport:
		return false
	case kindKeptService:
		return refused.Verb == AddKey
	}
	return !isKeptSlice(refused.Object) && kindOfObject(refused.Object) != kindKeptService
}

func (w *Writer) send(ctx context.Context, name catalog.ServiceName, write *Write) error {
	begun := time.Now()
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	defer w.objects.sending(name)() // records deletions meanwhile, so that a late response cannot revive an object
	object, err := send(ctx, w.cfg.Kube, write)
	w.metrics.wrote(write, err)
	if ctx.Err() != context.Canceled {
		w.api.observe(err, begun)
	}
	if err == nil {
		w.objects.wrote(name, write, object, time.Now())
	}
	return err
}

// failed requeues a service after a failed write.
func (w *Writer) failed(ctx context.Context, t *leadership, name catalog.ServiceName, write *Write, err error) {
	kind := kindOfObject(write.Object)
	switch {
	case ctx.Err() != nil:
	case apierrors.IsAlreadyExists(err) && kind == kindSlice:
		w.checkSliceOwner(ctx, name, write)
	case apierrors.IsInvalid(err) && kind == kindService && write.Verb == Create:
		w.objects.refused(name, write) // the next plan does not request these IPs or this IP family
	}
	keepBackoff := isUnavailable(err) || apierrors.IsTooManyRequests(err) // a change of the service cannot fix these
	failures := t.queue.retry(name, keepBackoff)
	if ctx.Err() != nil || isStaleWrite(err) || isUnavailable(err) {
		return
	}
	if failures == 1 {
		w.cfg.Logger.Warn("the API server rejected a write; retrying",
			"service", name, "verb", write.Verb, "kind", kind, "object", write.Object.GetName(), "err", err)
	}
	if failures >= reportAfter && !keepBackoff && !apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause) {
		w.stats.setRejected(name, err.Error())
	}
}

// reportAfter is the number of refusals in a row that check reports. The next plans resolve some, such as a cluster IP that is taken.
const reportAfter = 4

// checkSliceOwner handles a slice that already exists under the name of a new one. It is either managed
// and not yet in the informer's cache, or it has another owner.
func (w *Writer) checkSliceOwner(ctx context.Context, name catalog.ServiceName, write *Write) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	defer w.objects.sending(name)()
	have, err := w.cfg.Kube.Core.DiscoveryV1().EndpointSlices(name.Namespace).Get(ctx, write.Object.GetName(), metav1.GetOptions{})
	switch {
	case err != nil:
	case isManaged(have, name.Name):
		w.objects.wrote(name, &Write{Verb: Update, Object: have}, have, time.Now())
	default:
		w.objects.refused(name, write)
		w.events.foreign(name, "EndpointSlice "+name.Namespace+"/"+have.Name)
	}
}

// plan plans one service. It also returns when to plan it again without a change, or zero.
func (w *Writer) plan(t *leadership, name catalog.ServiceName) (Plan, time.Time) {
	t.planners <- struct{}{} // limits how many CPUs plan at once
	defer func() { <-t.planners }()
	in, due := w.input(t, name, knowledgeAge)
	p := Make(in)
	if p.Behind != "" { // perhaps only the cached Knowledge is behind, so try a fresh one
		in, due = w.input(t, name, 0)
		p = Make(in)
	}
	if p.Behind != "" {
		due = wait.Earliest(due, in.Now.Add(behindPause))
	}
	due = wait.Earliest(due, t.throttle.hold(name, &p, time.Now())) // hold drops the writes of a paused service
	w.recordPlan(name, &p)
	return p, due
}

// input collects the inputs of a plan. It also returns when they will next change without an event, as at the next step
// of a ramp, or zero.
func (w *Writer) input(t *leadership, name catalog.ServiceName, maxKnowledgeAge time.Duration) (Input, time.Time) {
	now := time.Now()
	// Read the Knowledge (the versions of this replica's data) before the service. In the other order, an outdated service could look
	// recent, and the plan could overwrite newer objects.
	knowledge := w.currentKnowledge(maxKnowledgeAge)
	knowsOwnPods := w.own.areKnown()
	from, due := t.follower.Input(name, now)
	in := Input{
		Name: name, Service: from.Service, Conditions: from.Conditions, Ramp: from.Ramp, divisions: from.Divisions,
		Cluster: w.cfg.Cluster, Region: w.cfg.Region, Zones: w.cfg.Zones(),
		Knowledge: knowledge, Facts: w.objects.facts(name, now), Now: metav1.NewTime(now.Truncate(time.Second)),
		onePort: w.onePort.Load(), knowsOwnPods: knowsOwnPods, hasIstio: w.hasIstio.Load(),
	}
	in.separateSlices()
	w.readKeptName(&in)
	if in.Facts.Export != nil {
		in.Verdict = w.cfg.Verdict(name)
	}
	if in.Service == nil {
		due = t.hideLeftovers(&in, now)
		return in, due
	}
	if !due.IsZero() && due.Before(now.Add(rampPause)) {
		due = now.Add(rampPause)
	}
	return in, due
}

// hideLeftovers hides a deleted import's objects from the plan while the garbage collector may
// still delete them, and returns until when.
func (t *leadership) hideLeftovers(in *Input, now time.Time) time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	hasLeftovers := len(in.Facts.Slices)+len(in.meshCopies) > 0 || in.Facts.Service != nil && isManaged(in.Facts.Service, in.Name.Name)
	if in.Facts.Import != nil || !hasLeftovers {
		delete(t.gone, in.Name)
		return time.Time{}
	}
	firstSeen, ok := t.gone[in.Name]
	if !ok {
		firstSeen = now
		t.gone[in.Name] = now
	}
	due := firstSeen.Add(garbageCollectorGrace)
	if !now.Before(due) {
		return time.Time{}
	}
	in.Facts.Service, in.Facts.Slices, in.meshCopies = nil, nil, nil
	return due
}
