package verdict

import (
	"math"
	"time"
)

// Never is the time of an event that has not happened. It is far in the past, but now-Never does not overflow.
const Never time.Duration = math.MinInt64 / 4

// Rules are the thresholds of failure detection. The zero value is not useful; see [Standard].
type Rules struct {
	// Silence is how long a region must show no sign of life, in the observer's running time.
	Silence time.Duration
	// MinSent is how many heartbeats the observing region must have sent meanwhile.
	MinSent int
	// Fresh is how recently another peer must have been heard from, to rule out a local fault.
	Fresh time.Duration
	// Back is for how long an unreachable region must answer half of the heartbeats to count
	// as reachable again.
	Back time.Duration
}

// Standard returns the thresholds that replicas use.
func Standard() Rules {
	return Rules{
		Silence: 2 * time.Second,
		MinSent: 24,
		Fresh:   time.Second,
		Back:    3 * time.Second,
	}
}

// Observer is what the observing replica knows of itself. All moments are on
// its monotonic clock, counted from when it began to observe.
type Observer struct {
	Now time.Duration
	// Ran is the running time since the previous call of [Rules.Judge]. It is short even after a long pause of the process.
	Ran time.Duration
	// Sibling is when another replica of the local region was last heard from, or [Never] if
	// there is none.
	Sibling time.Duration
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
	// Refuses is true if an endpoint in use in the region has refused a connection since the last evidence.
	Refuses bool
}

// State is the reachability of one region. The zero value is a reachable region.
type State struct {
	Silent bool
	// Silence is the running time since Evidence. Both are meaningful only if Silent is not set.
	Silence, Evidence time.Duration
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
	alone := true // whether every region has either exceeded its silence, or is silent and not answering
	for i, l := range links {
		if prev[i].Silent {
			next[i] = r.checkRecovery(o, l, prev[i])
			alone = alone && !r.fresh(o, l.Evidence)
		} else {
			earlier := max(0, prev[i].Evidence-l.Evidence) // as when a sibling tells a new replica how long the region has been silent
			next[i] = State{Silence: min(prev[i].Silence+o.Ran+earlier, o.Now-l.Evidence), Evidence: l.Evidence}
			alone = alone && r.exceededSilence(next[i].Silence, l)
		}
	}
	for i, l := range links {
		if !prev[i].Silent && r.exceededSilence(next[i].Silence, l) && (alone || r.othersAnswer(o, links, i)) {
			next[i] = State{Silent: true, Answering: Never}
		}
	}
	return next, allSilent(next)
}

// exceededSilence reports whether a region has not been heard from despite enough heartbeats, or refuses connections. A local
// firewall can cause refusals too. They count only after r.Fresh, when it is known whether other peers still answer.
func (r Rules) exceededSilence(silence time.Duration, l Link) bool {
	return silence >= r.Silence && l.Sent >= r.MinSent || l.Refuses && silence >= r.Fresh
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
		return State{Evidence: l.Evidence}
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
