package imports

import (
	"maps"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/kube/keptname"
	"github.com/federator/federator/locality"
)

const (
	// A pass executes one plan for a service. A service starts with initialPasses, and pauses when it has used them. It gets
	// extraPasses after each pause and each change of its inputs: enough to import it from scratch, plus one.
	initialPasses = 8
	extraPasses   = 5
	// firstPause and lastPause bound the pause after the passes are used up, which doubles each
	// time. maxTrafficPause is the longest pause for writes that affect traffic.
	firstPause      = time.Second
	lastPause       = 5 * time.Minute
	maxTrafficPause = 30 * time.Second
	// quietPeriod is how long a service must need no write before its history is dropped.
	// contestTimeout is how long it must need no pause before the backoff resets. That must
	// exceed lastPause plus extraPasses passes at one per minute.
	quietPeriod    = time.Minute
	contestTimeout = 3 * lastPause
	// reportAfterPauses is the number of pauses after which the conflict is reported. Fewer can result
	// from manual edits or lost writes.
	reportAfterPauses = 3
	// maxReportedObjects is the number of objects that are reported per service.
	maxReportedObjects = 3
)

// writeThrottle throttles writes to objects that an admission webhook, a policy engine or another
// controller keeps reverting. Without it, two writers that disagree would loop at full speed.
// While only the cluster's own objects cause writes, a service gets a few passes, separated by
// growing pauses. A change of its inputs (an [intent]) grants more passes immediately.
type writeThrottle struct {
	mu        sync.Mutex
	histories map[catalog.ServiceName]*writeHistory
}

// writeHistory is the recent write history of one service.
type writeHistory struct {
	intent        intent
	renewed       time.Time     // when a change of shared inputs was last adopted
	passesLeft    int           // the number of passes left before a pause
	partialWrites int           // the number of writes in interrupted passes
	exhaustedAt   time.Time     // when the passes ran out, or zero
	idleSince     time.Time     // since when the plans have been empty, or zero
	seen          time.Time     // when the service was last planned
	pauses        int           // the number of full pauses that did not end the conflict
	pause         time.Duration // the length of the current one, for writes that do not affect traffic
	paused        time.Time     // when the last pause began
	objects       []string      // the objects that were contested when the passes last ran out
	written       []string      // the objects written since passes were last granted
}

// intent holds the inputs of a service's plan, except the objects that this package writes and
// the API server's refusals.
type intent struct {
	service    *catalog.Service
	verdict    Verdict
	export     types.UID
	generation int64 // the generation of the ServiceExport
	kept       keptname.Decision
	// Inputs that all services share, or that change with time.
	conditions *catalog.Conditions
	ramp       locality.Factors // how far traffic has returned to recovered localities
	zones      map[string]int
	onePort    bool
	hasIstio   bool
	behind     string // a cluster of which this replica has older data than the objects, or ""
}

func (in *Input) intent() intent {
	out := intent{service: in.Service, conditions: in.Conditions, ramp: in.Ramp, zones: in.Zones, onePort: in.onePort}
	out.hasIstio, out.kept = in.hasIstio, in.kept.Decision
	if in.Verdict != nil {
		out.verdict = *in.Verdict
	}
	if x := in.Facts.Export; x != nil {
		out.export, out.generation = x.UID, x.Generation
	}
	return out
}

// sameService compares the inputs of this service. sameShared compares the others.
func (i *intent) sameService(j *intent) bool {
	return i.service == j.service && i.verdict == j.verdict && i.export == j.export && i.generation == j.generation && i.kept == j.kept
}

func (i *intent) sameShared(j *intent) bool {
	return i.conditions == j.conditions && i.behind == j.behind && i.onePort == j.onePort && i.hasIstio == j.hasIstio &&
		maps.Equal(i.ramp, j.ramp) && maps.Equal(i.zones, j.zones)
}

// renew grants more passes if the plan's inputs have changed. A change of shared inputs affects all contested services at once,
// so it is adopted at most once per rampPause, the pace of a ramp's steps. If it is too early, renew returns when to try again.
func (h *writeHistory) renew(next intent, now time.Time) (due time.Time) {
	switch {
	case !h.intent.sameService(&next): // a change of the service itself is adopted at once
	case h.intent.sameShared(&next):
		return time.Time{}
	case now.Sub(h.renewed) < rampPause:
		return h.renewed.Add(rampPause)
	}
	if !h.intent.sameShared(&next) {
		h.renewed = now
	}
	h.intent = next
	h.grantPasses(extraPasses)
	return time.Time{}
}

func (h *writeHistory) grantPasses(passes int) {
	h.passesLeft, h.exhaustedAt, h.written = max(h.passesLeft, passes), time.Time{}, nil
}

// wrote charges a service for a pass. executed is how many of the plan's writes were made.
func (t *writeThrottle) wrote(name catalog.ServiceName, p *Plan, executed int, now time.Time) {
	if executed == 0 {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	h := t.histories[name]
	if h == nil {
		h = &writeHistory{intent: p.intent, renewed: now, passesLeft: initialPasses, seen: now}
		t.histories[name] = h
	}
	h.written = appendObjectNames(h.written, name, p.Writes[:executed])
	h.partialWrites += executed // interrupted passes count as one pass once they add up to a whole plan
	if h.partialWrites >= len(p.Writes) {
		h.partialWrites = 0
		h.passesLeft = max(h.passesLeft-1, 0)
	}
}

// hold removes all writes from a plan that must wait, and sets its contested objects. It
// returns when to plan again, or zero.
func (t *writeThrottle) hold(name catalog.ServiceName, p *Plan, now time.Time) (due time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	h := t.histories[name]
	if h == nil {
		return time.Time{}
	}
	h.seen = now
	switch {
	case len(p.Writes) > 0 && h.idleSince.IsZero(): // the service still needs writes
	case h.idleSince.IsZero(): // the first empty plan
		h.idleSince = now
	case now.Sub(h.idleSince) >= quietPeriod:
		delete(t.histories, name)
		return time.Time{}
	case len(p.Writes) > 0: // writes are needed again before the quiet period is over
		h.idleSince = time.Time{}
	}
	if h.pauses > 0 && now.Sub(h.paused) >= contestTimeout { // the conflict has ended
		h.pauses, h.pause = 0, 0
		h.objects = nil
		h.grantPasses(extraPasses)
	}
	renewAt := h.renew(p.intent, now)
	if len(p.Writes) > 0 && h.passesLeft == 0 {
		due = h.exhausted(name, p, renewAt, now)
	}
	if h.pauses >= reportAfterPauses {
		p.Contested = h.objects
		if !h.idleSince.IsZero() {
			due = wait.Earliest(due, h.idleSince.Add(quietPeriod)) // to clear the report if the service stays idle
		}
	}
	return due
}

// exhausted implements hold for a service that has no passes left. renewAt is when a change of
// shared inputs will grant more, or zero.
func (h *writeHistory) exhausted(name catalog.ServiceName, p *Plan, renewAt, now time.Time) (due time.Time) {
	switch {
	case !h.exhaustedAt.IsZero(): // the pause has already begun
	case !renewAt.IsZero(): // a pending change of inputs may explain the writes, so wait for it and count no conflict
		p.Writes, p.Again = nil, false // Again would ask for another plan right after the writes
		return renewAt
	default:
		h.exhaustedAt = now
		h.objects = union(appendObjectNames(nil, name, p.Writes), h.written)
		// A change of inputs may have cut the last pause short. Only a pause that ran in full doubles the next one.
		if h.pauses == 0 || now.Sub(h.paused) >= h.pause {
			h.pauses++
			h.pause = wait.Backoff(h.pause, firstPause, lastPause)
			h.paused = now
		}
	}
	pause := h.pause
	if affectsTraffic(p.Writes) {
		pause = min(pause, maxTrafficPause)
	}
	due = h.exhaustedAt.Add(pause)
	if !now.Before(due) {
		h.grantPasses(extraPasses)
		return time.Time{}
	}
	p.Writes, p.Again = nil, false
	return wait.Earliest(due, renewAt)
}

// affectsTraffic reports whether any write changes more than a status.
func affectsTraffic(writes []Write) bool {
	return slices.ContainsFunc(writes, func(w Write) bool { return w.Verb != UpdateStatus && w.Verb != ApplyStatus })
}

// prune drops the history of deleted services. Every other service is planned at least once per resync.
func (t *writeThrottle) prune(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.histories, func(_ catalog.ServiceName, h *writeHistory) bool { return now.Sub(h.seen) > 2*resync })
}

// appendObjectNames appends the kind and name of each written object to a list.
func appendObjectNames(objects []string, name catalog.ServiceName, writes []Write) []string {
	for i := range writes {
		w := &writes[i]
		objects = union(objects, []string{kindOfObject(w.Object) + " " + name.Namespace + "/" + w.Object.GetName()})
	}
	return objects
}

// union appends the new entries of more to objects, up to maxReportedObjects in total.
func union(objects, more []string) []string {
	for _, object := range more {
		if len(objects) < maxReportedObjects && !slices.Contains(objects, object) {
			objects = append(objects, object)
		}
	}
	return objects
}
