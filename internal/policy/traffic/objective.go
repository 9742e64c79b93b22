package traffic

import "time"

// DefaultMaxErrorPercent is the objective of a service that sets none.
const DefaultMaxErrorPercent = 1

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
	if *o == (Objective{}) {
		v.add("objective", "expected maxErrorPercent, maxLatency or both")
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
