package ledger

import (
	"time"

	"github.com/federator/federator/internal/wait"
)

const (
	// leftShare is the part of its load that a scope may keep.
	leftShare = 0.02
	// The load has arrived if the other regions have gained arrivedShare of it, and has vanished if they have gained less than
	// vanishedShare. The rest of the way is left to the usual changes of traffic.
	arrivedShare  = 0.9
	vanishedShare = 0.2
	// Those changes would hide a load below visibleShare of what the other regions serve anyway, or below visibleCalls in the
	// query's range.
	visibleShare = 0.1
	visibleCalls = 10
)

// query follows the load that a service's query measures. It stands for all callers together.
type query struct {
	// left is when the scope's load was first seen to be gone, or zero. inside is that load, and isSettled is true if it has no
	// call from before the deadline.
	left      time.Time
	inside    float64
	isSettled bool
	// gained is the most that the other regions have gained. isComplete is true once all of them have answered since left.
	gained     float64
	isComplete bool
	// at is when the scope's last result was queried.
	at time.Time
}

func (q *query) note(first, last *Account, t Times, now time.Time) {
	if first.Load == nil || last.Load == nil {
		return
	}
	q.at = now.Add(-last.Load.Age.AsDuration())
	q.inside = last.Load.RequestsPerSecond
	q.isSettled = q.at.Sub(t.Deadline) >= last.Load.Window.AsDuration()
	if q.at.Before(t.Shifted) || q.inside > leftShare*first.Load.RequestsPerSecond {
		q.left = time.Time{}
		return
	}
	q.left = wait.Earliest(q.left, q.at)
	var gained float64
	isComplete := true
	for region, load := range last.Elsewhere {
		before := first.Elsewhere[region]
		isComplete = isComplete && before != nil && load != nil && !now.Add(-load.Age.AsDuration()).Before(q.left)
		if before != nil && load != nil {
			gained += load.RequestsPerSecond - before.RequestsPerSecond
		}
	}
	q.gained = max(q.gained, gained)
	q.isComplete = q.isComplete || isComplete
}

// isVisible reports whether the load of the scope is large enough to be found again among that of the other regions.
func isVisible(first *Account) bool {
	var elsewhere float64
	for _, load := range first.Elsewhere {
		elsewhere += load.GetRequestsPerSecond()
	}
	return first.Load.GetRequestsPerSecond() > visibleShare*elsewhere
}

// mayBeTests reports whether the load has arrived only if the query does not count the test requests, which is unknown.
func (q *query) mayBeTests(first *Account) bool {
	needed := arrivedShare * first.Load.RequestsPerSecond
	return q.gained >= needed && q.gained-first.TestLoad < needed
}

// fate returns what has happened to the load, which must have been above zero.
func (q *query) fate(first *Account) Fate {
	before := first.Load.RequestsPerSecond
	switch {
	case q.left.IsZero() && q.isSettled:
		return Stayed
	case q.left.IsZero() || !isVisible(first):
		return Unknown
	case q.gained-first.TestLoad >= arrivedShare*before:
		return Arrived
	case !q.isComplete || q.mayBeTests(first):
		return Unknown
	case q.gained < vanishedShare*before && before*first.Load.Window.AsDuration().Seconds() >= visibleCalls:
		return Vanished
	}
	return Thinned
}
