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
	// sampleEvery is how often the watch takes a few services that are in use, to probe an endpoint of each.
	sampleEvery = time.Second
	// probeEvery is the interval between the rounds of probes during a doubt. After that it is sampleEvery.
	probeEvery = 100 * time.Millisecond
	// maxBeatsPerSecond limits a replica's heartbeats to all watched regions together.
	maxBeatsPerSecond = 100
)

// Region is the watch of one region. Its methods are safe for concurrent use, and take no lock.
type Region struct {
	watcher *Watcher
	name    string
	// used holds services that are in use. offered has those that were put there in the current sampleEvery.
	used           chan catalog.ServiceName
	offered        atomic.Pointer[[]catalog.ServiceName]
	replied, broke chan struct{}
	// doubt is nil unless the region is in doubt. refuses is true while all its sampled endpoints refuse connections.
	doubt        atomic.Pointer[doubt]
	refuses      atomic.Bool
	hasGoroutine atomic.Bool
}

type doubt struct {
	// detour is the one that may follow.
	detour catalog.Detour
	ended  chan struct{}
}

func newRegion(w *Watcher, name string) *Region {
	return &Region{
		watcher: w, name: name,
		used: make(chan catalog.ServiceName, samples), replied: make(chan struct{}, 1), broke: make(chan struct{}, 1),
	}
}

// Use notes that a client was sent to the service's endpoints in this region. It is cheap enough for every DNS query.
func (r *Region) Use(service catalog.ServiceName) {
	var offered []catalog.ServiceName
	old := r.offered.Load()
	if old != nil {
		offered = *old
	}
	if len(offered) == samples || slices.Contains(offered, service) {
		return
	}
	if !r.offered.CompareAndSwap(old, new(append(slices.Clip(offered), service))) {
		return
	}
	select {
	case r.used <- service:
	default: // the watch is behind, and has enough samples
	}
	if !r.hasGoroutine.Load() {
		wait.Wake(r.watcher.started)
	}
}

// Doubt returns nil unless the region is in doubt and the service may soon leave it, and otherwise a channel that is closed when the
// doubt has ended. A service that takes no detour leaves at the verdict, which is near only after a refusal.
func (r *Region) Doubt(service catalog.ServiceName, takesDetours bool) <-chan struct{} {
	if d := r.doubt.Load(); d != nil && d.detour.Moves(service) && (takesDetours || r.refuses.Load()) {
		return d.ended
	}
	return nil
}

// watch is the state of the goroutine that watches a region.
type watch struct {
	*Region
	silence verdict.Watch
	probes  probes
	detour  detour
	// hasForewarned is true once [Watcher.Forewarn] has been called in this doubt.
	hasForewarned bool
	// advanced is the running time up to which silence has counted.
	advanced time.Duration
	// These are the times of the latest event of each kind.
	probed, sampled, needed, evidence time.Time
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

// follow watches the region until it has had neither a use nor a detour for idleAfter.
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
	reopened := time.Now()
	beat := time.After(0)
	timer := time.NewTimer(0)
	defer timer.Stop()
	for time.Since(w.needed) < idleAfter {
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
		}
		// A starved process can run while this goroutine does not. It has then sent no heartbeats, so that silence is its own.
		w.silence.Advance(min(w.advance(running), 2*w.beatInterval()))
		if event != nil {
			event()
		}
		if time.Since(reopened) >= sampleEvery {
			reopened = time.Now()
			w.offered.Store(nil)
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
	w.needed = time.Now()
	// Once each target has another service, further samples only keep them fresh, and one at a time is enough.
	if len(w.probes.services()) < samples || time.Since(w.sampled) >= sampleEvery {
		w.sampled = w.needed
		w.probes.add(ctx, service)
	}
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
	if w.probes.note(r) {
		w.watcher.Heartbeats.Refused(w.name) // if other endpoints answer, only the verdict moves this one's traffic
	}
	switch {
	case r.err == nil:
		w.vouch(r.began)
	case w.probes.allRefuseSince(w.evidence):
		w.silence.Refuse()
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
	isJudged := w.silence.NeedsProbes() && w.hasVerdict()
	interval := probeEvery
	if w.silence.IsOverdue() {
		interval = sampleEvery
	}
	if w.silence.NeedsProbes() && !isJudged && now.Sub(w.probed) >= interval {
		w.probed = now
		w.probes.start(ctx)
	}
	if isJudged {
		w.enter(verdict.Calm)
	} else {
		w.enter(w.silence.Stage(len(w.probes.targets) > 0))
	}
	return min(w.silence.UntilChange(sampleEvery), w.forewarn())
}

// forewarn calls [Watcher.Forewarn] if that is due, and returns the time until it may be.
func (w *watch) forewarn() time.Duration {
	mayDetour := w.doubt.Load() != nil && !w.detour.Around && len(w.probes.targets) > 0
	early := w.silence.UntilDetour() - w.watcher.Lead
	switch {
	case !mayDetour:
		w.hasForewarned = false
	case early > 0:
		return early
	case !w.hasForewarned && w.watcher.Forewarn != nil:
		w.hasForewarned = true
		w.watcher.Forewarn(w.probes.services())
	}
	return sampleEvery
}

// hasVerdict reports whether package reachability has taken over. The state ControlPlaneLost may be older than this silence, or come
// from another cluster, so the sweeps first get the time to withdraw the endpoints that have failed.
func (w *watch) hasVerdict() bool {
	reach, exists := w.watcher.Catalog.Conditions().Reach[w.name]
	return !exists || reach == catalog.Out || reach == catalog.ControlPlaneLost && w.silence.IsOverdue()
}

// enter tells the catalog and the waiting queries of a stage. A detour is in the catalog before its doubt can end, and leaves it first.
func (w *watch) enter(stage verdict.Stage) {
	inDoubt := stage != verdict.Calm && w.silence.InDoubt()
	w.refuses.Store(w.probes.allRefuseSince(w.evidence))
	if inDoubt && w.doubt.Load() == nil {
		w.doubt.Store(&doubt{detour: w.probes.detour(), ended: make(chan struct{})})
		w.watcher.stages.WithLabelValues(w.name, "doubt").Inc()
	}
	var next detour
	if stage == verdict.Detour {
		w.needed = time.Now() // no client is sent to the region now, although they would be
		next.Detour = catalog.Detour{Around: true, Flapping: true}
		if !w.silence.IsFlapping() {
			next = detour{w.probes.detour(), w.unheardRegions()}
		}
	}
	if next.Detour != w.detour.Detour || !slices.Equal(next.unheard, w.detour.unheard) {
		w.watcher.setDetour(w.name, next)
	}
	switch {
	case next.Around && !w.detour.Around:
		w.watcher.stages.WithLabelValues(w.name, "detour").Inc()
		w.watcher.Log.Warn("a region in use does not answer; its traffic takes a detour",
			"peer", w.name, "silence", w.silence.Silence(), "flapping", next.Flapping)
	case w.detour.Around && !next.Around:
		w.watcher.Log.Info("the detour around a region has ended", "peer", w.name)
	}
	w.detour = next
	if !inDoubt && w.doubt.Load() != nil {
		close(w.doubt.Swap(nil).ended)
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
