package probe

import (
	"errors"
	"syscall"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
)

// State is the health of one endpoint. Against counts the consecutive results that contradict it.
type State struct {
	Health  catalog.Health
	Against int
	// pausedAt is when Health has become [catalog.Degraded], which stands for a pause; see [FoldError].
	pausedAt time.Time
}

// Fold adds one probe result to a state, and reports whether the health changed. The first result
// decides the health of an unknown endpoint. After that, a change requires HealthyThreshold
// consecutive successes or UnhealthyThreshold consecutive failures.
func Fold(s State, ok bool, c *catalog.Check) (State, bool) {
	observed, threshold := catalog.Unhealthy, c.UnhealthyThreshold
	if ok {
		observed, threshold = catalog.Healthy, c.HealthyThreshold
	}
	if s.Health == observed {
		return State{Health: observed}, false
	}
	if s.Against++; s.Health == catalog.Unknown || s.Against >= threshold {
		return State{Health: observed}, true
	}
	return s, false
}

const (
	// A pause lasts at least minPause before the failure is confirmed. The first probe during it comes after firstRecheck.
	minPause     = time.Second
	firstRecheck = 250 * time.Millisecond
)

// errEarly marks the failure of a probe that ran before its turn. It has the effect of a refusal.
var errEarly = errors.New("the server has closed its connection")

// FoldError is [Fold] for the error of a probe that has ended now.
//
// A refusal is the host's own statement, and cannot be packet loss. But the server may only be restarting. So the first refusal pauses
// a healthy endpoint, and the next success ends the pause. The failure is confirmed when it has lasted as long as the check's threshold
// takes. A check that asks for more than the default of two failures gets no pause.
func FoldError(s State, err error, c *catalog.Check, now time.Time) (State, bool) {
	isPaused := s.Health == catalog.Degraded
	refused := errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, errEarly)
	switch {
	case isPaused && err == nil:
		return State{Health: catalog.Healthy}, true
	case isPaused && now.Before(s.confirmedAt(c)):
		return s, false
	case isPaused:
		return State{Health: catalog.Unhealthy}, true
	case refused && s.Health == catalog.Healthy && s.Against == 0 && c.UnhealthyThreshold <= 2:
		return State{Health: catalog.Degraded, Against: 1, pausedAt: now}, true
	}
	return Fold(s, err == nil, c)
}

func (s State) confirmedAt(c *catalog.Check) time.Time {
	return s.pausedAt.Add(max(minPause, time.Duration(c.UnhealthyThreshold-1)*c.Interval))
}

// NextProbe returns when to probe again, given when the check's next turn is. A pause is probed sooner, at doubling intervals.
func (s State) NextProbe(c *catalog.Check, now, turn time.Time) time.Time {
	if s.Health != catalog.Degraded {
		return turn
	}
	recheck := now.Add(max(firstRecheck, now.Sub(s.pausedAt)))
	if confirmed := s.confirmedAt(c); confirmed.After(now) {
		recheck = wait.Earliest(recheck, confirmed)
	}
	return wait.Earliest(recheck, turn)
}
