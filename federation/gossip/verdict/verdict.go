package verdict

import (
	"math"
	"time"
)

// Never is the time of an event that has not happened. It is far in the past, but now-Never does not overflow.
const Never time.Duration = math.MinInt64 / 4

// Rules are the thresholds of failure detection. The zero value is not useful; see [Standard].
type Rules struct {
	// Silence is how long a region must show no sign of life, not counting pauses of the
	// observer.
	Silence time.Duration
	// MinSent is how many heartbeats the observing region must have sent meanwhile.
	MinSent int
	// MaxPause is the longest pause of the observer that still counts as observed time.
	MaxPause time.Duration
	// Settle is how long the observer must run after a longer pause before it decides, so that
	// it can read the queued packets.
	Settle time.Duration
	// Fresh is how recently another peer must have been heard from, to rule out a local fault.
	Fresh time.Duration
	// Back is for how long an unreachable region must answer half of the heartbeats to count
	// as reachable again.
	Back time.Duration
}

// Standard returns the thresholds that replicas use.
func Standard() Rules {
	return Rules{
		Silence:  2 * time.Second,
		MinSent:  24,
		MaxPause: 250 * time.Millisecond,
		Settle:   500 * time.Millisecond,
		Fresh:    time.Second,
		Back:     3 * time.Second,
	}
}

// Observer is what the observing replica knows of itself. All moments are on
// its monotonic clock, counted from when it began to observe.
type Observer struct {
	Now time.Duration
	// Paused is when the last pause longer than [Rules.MaxPause] ended. Beginning
	// to observe counts as the end of a pause.
	Paused time.Duration
	// Pauses are the most recent pauses. If there are none, no time before Paused counts as
	// observed.
	Pauses [MaxPauses]Pause
	// Sibling is when another replica of the local region was last heard from, or [Never] if
	// there is none.
	Sibling time.Duration
}

// MaxPauses is how many separate pauses an observer remembers.
const MaxPauses = 8

// Pause is an interval in which the observer's process was paused.
type Pause struct{ From, To time.Duration }

// observedTime returns how long the observer has been running since the given time, excluding pauses.
func (o Observer) observedTime(since time.Duration) time.Duration {
	if o.Paused > 0 && o.Pauses == ([MaxPauses]Pause{}) { // only the end of the pause is known, so count from there
		since = max(since, o.Paused)
	}
	d := o.Now - since
	for _, p := range o.Pauses {
		d -= max(0, p.To-max(p.From, since)) // the part of the pause after since
	}
	return d
}

// Link holds the observations of one other region, combined from all replicas of the local
// region.
type Link struct {
	// Evidence is when the region was last heard from. If it never was, it is when the
	// observer learned of the region.
	Evidence time.Duration
	// Sent counts the heartbeats sent to the region since Evidence, looking back at most [Rules.Back].
	Sent int
	// BackSent and BackAnswered count the heartbeats of the last [Rules.Back], which decide whether the region has recovered.
	BackSent, BackAnswered int
	// Synced is true if the replication stream of the region has caught up.
	Synced bool
	// Refuses is true if the hosts of all the region's replicas have refused a connection since the last evidence.
	Refuses bool
}

// State is the reachability of one region. The zero value is a reachable region.
type State struct {
	Silent bool
	// Answering is since when an unreachable region has been replying without a gap, or
	// [Never]. It is meaningful only if Silent is set.
	Answering time.Duration
}

// Judge returns the next state of each region. links and prev have one entry for each region, at the same index. isolated is true
// if there are other regions and all of them are silent.
//
// A fault of the observer's own network must not be blamed on another region. So a region that has exceeded its silence becomes
// silent only while some other peer still answers, or when no region at all is left. The second case matters because a local
// outage makes the regions exceed their silence at slightly different times. Waiting for the last one marks them all together, and
// the observer reports itself as isolated instead of reporting one failed region after another.
func (r Rules) Judge(o Observer, links []Link, prev []State) (next []State, isolated bool) {
	next = make([]State, len(links))
	alone := r.alone(o, links, prev)
	for i, l := range links {
		switch {
		case prev[i].Silent:
			next[i] = r.checkRecovery(o, l, prev[i])
		case r.exceededSilence(o, l) && (alone || r.othersAnswer(o, links, i)):
			next[i] = State{Silent: true, Answering: Never}
		}
	}
	return next, allSilent(next)
}

// exceededSilence reports whether a region has not been heard from despite enough heartbeats, or refuses connections. A local
// firewall can cause refusals too. They count only after r.Fresh, when it is known whether other peers still answer.
func (r Rules) exceededSilence(o Observer, l Link) bool {
	silence := o.observedTime(l.Evidence)
	timedOut := silence >= r.Silence && l.Sent >= r.MinSent
	refused := l.Refuses && silence >= r.Fresh
	return (timedOut || refused) && o.Now-o.Paused >= r.Settle
}

// alone reports whether every other region has either exceeded its silence, or is silent and not answering.
func (r Rules) alone(o Observer, links []Link, prev []State) bool {
	for i, l := range links {
		stillSilent := prev[i].Silent && !r.fresh(o, l.Evidence)
		if !r.exceededSilence(o, l) && !stillSilent {
			return false
		}
	}
	return true
}

func (r Rules) othersAnswer(o Observer, links []Link, except int) bool {
	if r.fresh(o, o.Sibling) {
		return true
	}
	for i, l := range links {
		if i != except && r.fresh(o, l.Evidence) {
			return true
		}
	}
	return false
}

func (r Rules) fresh(o Observer, at time.Duration) bool { return o.Now-at < r.Fresh }

// checkRecovery decides whether an unreachable region is reachable again.
//
// Recovery is slower than detection, so that a flapping link does not move traffic back and forth. The region must answer for the
// whole of [Rules.Back], and any gap restarts that time. Its replication stream must also have caught up. Otherwise clients would
// return to the endpoints that the region had before the outage.
func (r Rules) checkRecovery(o Observer, l Link, s State) State {
	switch {
	case !r.fresh(o, l.Evidence):
		return State{Silent: true, Answering: Never}
	case s.Answering == Never:
		return State{Silent: true, Answering: o.Now}
	case o.Now-s.Answering >= r.Back && l.BackSent >= r.MinSent && 2*l.BackAnswered >= l.BackSent && l.Synced:
		return State{}
	}
	return s
}

func allSilent(states []State) bool {
	for _, s := range states {
		if !s.Silent {
			return false
		}
	}
	return len(states) > 0
}
