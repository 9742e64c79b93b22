package probe

import "github.com/federator/federator/catalog"

// State is the health of one endpoint. Against counts the consecutive results that contradict it.
type State struct {
	Health  catalog.Health
	Against int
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
