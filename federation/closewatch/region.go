package closewatch

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/gossip/verdict"
	"github.com/federator/federator/internal/wait"
)

const (
	// idleAfter is how long a region is watched after its last use.
	idleAfter = 30 * time.Second
	// sampleEvery is how often the watch takes a service that is in use, to probe one of its endpoints.
	sampleEvery = time.Second
	// probeEvery is the interval between the rounds of probes during a doubt.
	probeEvery = 100 * time.Millisecond
	// maxBeatsPerSecond limits a replica's heartbeats to all watched regions together.
	maxBeatsPerSecond = 100
)

// Region is the watch of one region. Its methods are safe for concurrent use, and take no lock.
type Region struct {
	watcher *Watcher
	name    string
	// used holds a service that is in use. hasSample is true while the watch wants no further one.
	used           chan catalog.ServiceName
	hasSample      atomic.Bool
	replied, broke chan struct{}
	// doubt holds a channel from the beginning of a doubt, until that and any detour have ended.
	doubt        atomic.Pointer[chan struct{}]
	hasGoroutine atomic.Bool
}

func newRegion(w *Watcher, name string) *Region {
	return &Region{
		watcher: w, name: name,
		used: make(chan catalog.ServiceName, 1), replied: make(chan struct{}, 1), broke: make(chan struct{}, 1),
	}
}

// Use notes that a client was sent to the service's endpoints in this region. It is cheap enough for every DNS query.
func (r *Region) Use(service catalog.ServiceName) {
	if r.hasSample.Load() || r.hasSample.Swap(true) {
		return
	}
	r.used <- service // only one caller gets here until the watch has taken the value
	if !r.hasGoroutine.Load() {
		wait.Wake(r.watcher.started)
	}
}

// Doubt returns nil if the region has answered recently, and otherwise a channel that is closed when the doubt has ended.
func (r *Region) Doubt() <-chan struct{} {
	if ended := r.doubt.Load(); ended != nil {
		return *ended
	}
	return nil
}

// watch is the state of the goroutine that watches a region.
type watch struct {
	*Region
	silence verdict.Watch
	probes  probes
	stage   verdict.Stage
	// unheard are the regions to which the current detour must not lead.
	unheard []string
	// advanced is the running time up to which silence has counted.
	advanced time.Duration
	// These are the times of the latest event of each kind.
	probed, sampled, evidence time.Time
}

// run watches the region whenever it is in use, until ctx ends.
func (r *Region) run(ctx context.Context) {
	var probing sync.WaitGroup
	defer probing.Wait()
	w := &watch{Region: r}
	w.probes = probes{watcher: r.watcher, region: r.name, running: &probing, results: make(chan result)}
	for {
		select {
		case <-ctx.Done():
			return
		case service := <-r.used:
			r.watcher.watched.Add(1)
			w.follow(ctx, service)
			r.watcher.watched.Add(-1)
		}
	}
}

// follow watches the region until it has not been used for idleAfter.
func (w *watch) follow(ctx context.Context, first catalog.ServiceName) {
	ctx, endProbes := context.WithCancel(ctx)
	defer endProbes()
	defer w.enter(verdict.Calm)
	running := wait.ClockOf(ctx)
	defer running.Watch(verdict.Beat)() // a pause of this process counts as one heartbeat
	w.silence.Restart(w.advance(running))
	w.evidence = time.Now()
	drain(w.replied)
	drain(w.broke)
	w.probes.targets = nil
	w.sample(ctx, first)
	wantsSample := false
	beat := time.After(0)
	timer := time.NewTimer(0)
	defer timer.Stop()
	for time.Since(w.sampled) < idleAfter {
		var event func()
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		case <-beat:
			w.watcher.Heartbeats.Beat(w.name)
			beat = wait.NextPoll(ctx, w.beatInterval())
		case <-w.replied:
			event = w.noteReply
		case <-w.broke:
			event = w.silence.Suspect
		case r := <-w.probes.results:
			event = func() { w.noteResult(r) }
		case service := <-w.used:
			w.sample(ctx, service)
			wantsSample = false
		}
		// A starved process can run while this goroutine does not. It has then sent no heartbeats, so that silence is its own.
		w.silence.Advance(min(w.advance(running), 2*w.beatInterval()))
		if event != nil {
			event()
		}
		if !wantsSample && time.Since(w.sampled) >= sampleEvery {
			wantsSample = true
			w.hasSample.Store(false)
		}
		timer.Reset(w.act(ctx))
	}
}

func drain(signal chan struct{}) {
	select {
	case <-signal:
	default:
	}
}

func (w *watch) sample(ctx context.Context, service catalog.ServiceName) {
	w.sampled = time.Now()
	w.probes.add(ctx, service)
}

// beatInterval grows when many regions are watched.
func (w *watch) beatInterval() time.Duration {
	return max(verdict.Beat, time.Duration(w.watcher.watched.Load())*time.Second/maxBeatsPerSecond)
}

// advance returns the running time since its last call.
func (w *watch) advance(running *wait.Clock) time.Duration {
	ran := running.Now() - w.advanced
	w.advanced += ran
	return ran
}

func (w *watch) noteReply() {
	w.silence.Reply()
	w.evidence = time.Now()
}

// vouch passes on evidence from a given time, unless there is later evidence.
func (w *watch) vouch(at time.Time) {
	if !at.After(w.evidence) {
		return
	}
	// The silence leaves out the watch's pauses, so the age must too. Otherwise a pause makes fresh evidence look too old to count.
	age := time.Since(at)
	if passed := time.Since(w.evidence); passed > w.silence.Silence() {
		age = time.Duration(float64(age) * float64(w.silence.Silence()) / float64(passed))
	}
	if w.silence.Vouch(age) {
		w.evidence = at
	}
}

func (w *watch) noteResult(r result) {
	switch isEvidence := w.probes.note(r); {
	case isEvidence:
		w.vouch(r.began)
	case w.probes.allRefuseSince(w.evidence):
		w.silence.Refuse()
		w.watcher.Heartbeats.Refused(w.name)
	}
}

// act starts the probes that are due, and enters the stage that the silence calls for. It returns the time until it must be called again.
func (w *watch) act(ctx context.Context) time.Duration {
	now := time.Now()
	if w.silence.NeedsProbes() {
		// While another replica hears the region, only this one's path is broken. It may have got the last packet before a fault.
		if age, known := w.watcher.Heartbeats.Unheard()[w.name]; known && now.Add(-age).Sub(w.evidence) > 2*verdict.Beat {
			w.vouch(now.Add(-age))
		}
	}
	isOut := w.silence.NeedsProbes() && w.watcher.Catalog.Conditions().Reach[w.name] == catalog.Out
	if w.silence.NeedsProbes() && !isOut && now.Sub(w.probed) >= probeEvery {
		w.probed = now
		w.probes.start(ctx)
	}
	if isOut {
		w.enter(verdict.Calm) // the verdict has taken over
	} else {
		w.enter(w.silence.Stage(w.probes.anyProven()))
	}
	return w.silence.UntilChange(sampleEvery)
}

// enter tells the catalog and the waiting queries of a stage. A detour is in the catalog before its doubt can end, and leaves it first.
func (w *watch) enter(stage verdict.Stage) {
	before := w.stage
	w.stage = stage
	if before == verdict.Calm && stage != verdict.Calm {
		w.doubt.Store(new(make(chan struct{})))
		w.watcher.stages.WithLabelValues(w.name, "doubt").Inc()
	}
	switch {
	case stage == verdict.Detour:
		if unheard := w.unheardRegions(); before != stage || !slices.Equal(unheard, w.unheard) {
			w.unheard = unheard
			w.watcher.setDetour(w.name, true, unheard)
		}
		if before != stage {
			w.watcher.stages.WithLabelValues(w.name, "detour").Inc()
			w.watcher.Log.Warn("a region in use does not answer; its traffic takes a detour", "peer", w.name, "silence", w.silence.Silence())
		}
	case before == verdict.Detour:
		w.watcher.setDetour(w.name, false, nil)
		w.watcher.Log.Info("the detour around a region has ended", "peer", w.name)
	}
	if before != verdict.Calm && stage == verdict.Calm {
		close(*w.doubt.Swap(nil))
	}
}

// unheardRegions returns the other regions that have not answered during this one's silence. If this replica is cut off, that is all of
// them, and the traffic stays where it is. A refusal shows that it is not.
func (w *watch) unheardRegions() (names []string) {
	if w.probes.allRefuseSince(w.evidence) {
		return nil
	}
	for name, age := range w.watcher.Heartbeats.Unheard() {
		// Replies that were on their way may have arrived at the start of the silence.
		if name != w.name && age > time.Since(w.evidence)-inFlight {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// inFlight is the longest time that a packet is assumed to take between two regions.
const inFlight = 250 * time.Millisecond
