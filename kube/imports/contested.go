package imports

import (
	"maps"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/locality"
)

const (
	// initialPasses is how often in a row a service may be planned and written (a pass). extraPasses is the number granted after
	// a pause, or after a change of its inputs (a new intent): enough to import a service from scratch, plus one.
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
// growing pauses. A new intent grants more passes immediately.
type writeThrottle struct {
	mu        sync.Mutex
	histories map[catalog.ServiceName]*writeHistory
}

// writeHistory is the recent write history of one service.
type writeHistory struct {
	intent        intent
	renewed       time.Time // when a change of shared inputs was last adopted
	passesLeft    int       // the number of passes left before a pause
	partialWrites int       // the number of writes in interrupted passes
	exhaustedAt   time.Time // when the passes ran out, or zero
	idleSince     time.Time // since when the plans have been empty, or zero
	seen          time.Time // when the service was last planned
	// pauses counts the full pauses that did not end the conflict, and paused is when the last
	// one began. objects are those that were contested then, and written are those written
	// since.
	pauses           int
	paused           time.Time
	objects, written []string
}

// intent holds the inputs of a service's plan, except the objects that this package writes and
// the API server's refusals.
type intent struct {
	service    *catalog.Service
	verdict    Verdict
	export     types.UID
	generation int64 // the generation of the ServiceExport
	// Inputs that all services share, or that change with time.
	conditions *catalog.Conditions
	ramp       locality.Factors
	zones      map[string]int
	behind     string
}

func (in *Input) intent() intent {
	out := intent{service: in.Service, conditions: in.Conditions, ramp: in.Ramp, zones: in.Zones}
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
	return i.service == j.service && i.verdict == j.verdict && i.export == j.export && i.generation == j.generation
}

func (i *intent) sameShared(j *intent) bool {
	return i.conditions == j.conditions && i.behind == j.behind && maps.Equal(i.ramp, j.ramp) && maps.Equal(i.zones, j.zones)
}

// renew adopts a new intent. Changes of shared inputs, which can affect many contested
// services, are adopted at most once per rampPause. If it is too early, renew returns when to
// try again.
func (c *writeHistory) renew(next intent, now time.Time) (due time.Time) {
	switch {
	case !c.intent.sameService(&next): // a change of the service itself is adopted at once
	case c.intent.sameShared(&next):
		return time.Time{}
	case now.Sub(c.renewed) < rampPause:
		return c.renewed.Add(rampPause)
	}
	if !c.intent.sameShared(&next) {
		c.renewed = now
	}
	c.intent = next
	c.grantPasses(extraPasses)
	return time.Time{}
}

// grantPasses ensures that at least that many passes are left.
func (c *writeHistory) grantPasses(passes int) {
	c.passesLeft, c.exhaustedAt, c.written = max(c.passesLeft, passes), time.Time{}, nil
}

// wrote records that a pass executed the first made writes of a plan.
func (k *writeThrottle) wrote(name catalog.ServiceName, p *Plan, made int, now time.Time) {
	if made == 0 {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	c := k.histories[name]
	if c == nil {
		c = &writeHistory{intent: p.intent, renewed: now, passesLeft: initialPasses, seen: now}
		k.histories[name] = c
	}
	c.written = appendObjectNames(c.written, name, p.Writes[:made])
	if c.partialWrites += made; c.partialWrites >= len(p.Writes) {
		c.partialWrites = 0
		c.passesLeft = max(c.passesLeft-1, 0)
	}
}

// hold removes all writes from a plan that must wait, and sets its contested objects. It
// returns when to plan again, or zero.
func (k *writeThrottle) hold(name catalog.ServiceName, p *Plan, now time.Time) (due time.Time) {
	k.mu.Lock()
	defer k.mu.Unlock()
	c := k.histories[name]
	if c == nil {
		return time.Time{}
	}
	c.seen = now
	switch {
	case len(p.Writes) > 0 && c.idleSince.IsZero(): // the service still needs writes
	case c.idleSince.IsZero():
		c.idleSince = now
	case now.Sub(c.idleSince) >= quietPeriod:
		delete(k.histories, name)
		return time.Time{}
	case len(p.Writes) > 0:
		c.idleSince = time.Time{}
	}
	if c.pauses > 0 && now.Sub(c.paused) >= contestTimeout {
		c.pauses, c.objects = 0, nil
		c.grantPasses(extraPasses)
	}
	soon := c.renew(p.intent, now)
	if len(p.Writes) > 0 && c.passesLeft == 0 {
		due = c.exhausted(name, p, soon, now)
	}
	if c.pauses >= reportAfterPauses {
		p.Contested = c.objects
		if !c.idleSince.IsZero() {
			due = wait.Earliest(due, c.idleSince.Add(quietPeriod))
		}
	}
	return due
}

// exhausted implements hold for a service that has no passes left. soon is when a change of
// shared inputs will grant more, or zero.
func (c *writeHistory) exhausted(name catalog.ServiceName, p *Plan, soon, now time.Time) (due time.Time) {
	switch {
	case !c.exhaustedAt.IsZero(): // the pause has already begun
	case !soon.IsZero(): // the writes may result from that change, so they do not prove a conflict
		p.Writes, p.Again = nil, false
		return soon
	default:
		c.exhaustedAt = now
		c.objects = union(appendObjectNames(nil, name, p.Writes), c.written)
		// A new intent may have cut the last pause short.
		if c.pauses == 0 || now.Sub(c.paused) >= c.pause() {
			c.pauses++
			c.paused = now
		}
	}
	pause := c.pause()
	if affectsTraffic(p.Writes) {
		pause = min(pause, maxTrafficPause)
	}
	if due = c.exhaustedAt.Add(pause); !now.Before(due) {
		c.grantPasses(extraPasses)
		return time.Time{}
	}
	p.Writes, p.Again = nil, false
	return wait.Earliest(due, soon)
}

// pause returns the length of the current pause for writes that do not affect traffic. It is
// computed from the count instead of using a backoff library, because it is read several times
// per pause and must not advance.
func (c *writeHistory) pause() time.Duration { return min(lastPause, firstPause<<min(c.pauses-1, 12)) }

// affectsTraffic reports whether any write changes more than a status.
func affectsTraffic(writes []Write) bool {
	return slices.ContainsFunc(writes, func(w Write) bool { return w.Verb != UpdateStatus && w.Verb != ApplyStatus })
}

// prune drops the history of services that are no longer planned.
func (k *writeThrottle) prune(now time.Time) {
	k.mu.Lock()
	defer k.mu.Unlock()
	maps.DeleteFunc(k.histories, func(_ catalog.ServiceName, c *writeHistory) bool { return now.Sub(c.seen) > 2*resync })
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
