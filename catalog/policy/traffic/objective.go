package traffic

import (
	"slices"
	"time"
)

// DefaultMaxErrorPercent is the objective of a service that sets none.
const DefaultMaxErrorPercent = 1

const maxErrorStatuses = 32

// ErrorPercent returns the share of the calls that may fail. o may be nil.
func (o *Objective) ErrorPercent() float64 {
	if o == nil || o.MaxErrorPercent == nil {
		return DefaultMaxErrorPercent
	}
	return *o.MaxErrorPercent
}

// Latency returns the limit of the 99th percentile, or zero if there is none. o may be nil.
func (o *Objective) Latency() time.Duration {
	if o == nil || o.MaxLatency == nil {
		return 0
	}
	return time.Duration(*o.MaxLatency)
}

// CountsStatuses reports whether any status below 500 is an error. o may be nil.
func (o *Objective) CountsStatuses() bool { return o != nil && len(o.ErrorStatuses) > 0 }

// ServiceObjective returns the objective of the service, or nil.
func (c *Config) ServiceObjective() *Objective {
	if c == nil {
		return nil
	}
	return c.Objective
}

func (v *policyErrors) objective(o *Objective) {
	if o == nil {
		return
	}
	if o.MaxErrorPercent == nil && o.MaxLatency == nil && len(o.ErrorStatuses) == 0 {
		v.add("objective", "expected maxErrorPercent, maxLatency or errorStatuses")
	}
	isInvalid := func(status int32) bool { return status < 400 || status > 499 }
	if len(o.ErrorStatuses) > maxErrorStatuses || slices.ContainsFunc(o.ErrorStatuses, isInvalid) {
		v.add("objective.errorStatuses", "expected at most %d statuses from 400 to 499; those from 500 are always errors", maxErrorStatuses)
	}
	if p := o.ErrorPercent(); !(p >= 0 && p <= 100) {
		v.add("objective.maxErrorPercent", "expected 0 to 100, found %v", p)
	}
	v.duration("objective.maxLatency", o.MaxLatency, time.Millisecond, 5*time.Minute)
}

// separateObjective takes the objective out of the policies that clients get. So it changes no client's configuration, and
// does not make a sidecar take over a Service from kube-proxy.
func (c *Config) separateObjective() {
	c.Objective = c.Policy.Objective
	c.Policy.dropObjective()
	for i := range c.Rules {
		c.Rules[i].Policy.dropObjective()
	}
}

func (e *Effective) dropObjective() {
	e.Objective = nil
	if delete(e.Sources, "objective"); len(e.Sources) == 0 {
		e.Sources = nil
	}
}
