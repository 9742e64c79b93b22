package locality

import (
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/wait"
)

// Ramp is the reference for [SparseRamps]. It keeps the state of every locality of one service, and its first Step admits everything.
type Ramp struct {
	started bool
	entries []rampState
}

// Step advances the ramp. target is the current availability of each locality in parts per million
// (see [Availability]), and duration is the length of a ramp, or 0 for none. Step returns the factors
// for [Input] and the time of the next step. Both are zero if no locality is ramping.
func (r *Ramp) Step(now time.Time, duration time.Duration, target map[catalog.Locality]uint32) (Factors, time.Time) {
	r.addNew(target)
	// A locality that is gone is forgotten, so that it is new if it comes back.
	r.entries = slices.DeleteFunc(r.entries, func(c rampState) bool {
		_, present := target[c.at]
		return !present
	})
	for i := range r.entries {
		r.entries[i].step(now, duration, min(target[r.entries[i].at], Unit))
	}
	r.started = true
	ramping := slices.DeleteFunc(slices.Clone(r.entries), func(c rampState) bool { return c.since.IsZero() })
	if len(ramping) == 0 {
		return nil, time.Time{}
	}
	return factorsOf([]rampingSet{{entries: ramping}}, now, duration)
}

func (r *Ramp) addNew(target map[catalog.Locality]uint32) {
	known := len(r.entries)
	r.entries = slices.Grow(r.entries, max(0, min(len(target), maxRampEntries)-known))
	for at, t := range target {
		if len(r.entries) == maxRampEntries || slices.ContainsFunc(r.entries[:known], func(c rampState) bool { return c.at == at }) {
			continue
		}
		c := rampState{at: at}
		servesRegion := func(other rampState) bool {
			return other.at.Region == at.Region && other.target > 0 && other.since.IsZero()
		}
		if !r.started || slices.ContainsFunc(r.entries[:known], servesRegion) {
			c.admitted = min(t, Unit)
		}
		r.entries = append(r.entries, c)
	}
}

// Ramps keeps one [Ramp] for every service and version. The zero value is ready; it is not
// safe for concurrent use.
type Ramps struct {
	services map[catalog.ServiceName]*serviceRamps
}

type serviceRamps struct {
	parent Ramp
	// backend is the service whose endpoints the parent ramp tracks. A rollout replaces it.
	backend  catalog.ServiceName
	versions map[traffic.Target]*Ramp
}

// step steps the ramps of a service and of its versions. A version that is new is admitted in
// full, so that a change of a route does not spill traffic into other regions.
func (r *serviceRamps) step(now time.Time, duration time.Duration, in Input) (Factors, time.Time) {
	parent := in.Service
	// If a rollout has replaced the endpoints with another service's, start a new Ramp, which admits them in full.
	if len(parent.Backends) > 0 && parent.Backends[0].Set.Service != r.backend {
		r.parent, r.backend = Ramp{}, parent.Backends[0].Set.Service
	}
	factors, next := r.parent.Step(now, duration, Availability(in))
	maps.DeleteFunc(r.versions, func(t traffic.Target, _ *Ramp) bool { return parent.Versions[t] == nil })
	for target, version := range parent.Versions {
		suffix := rampSuffix(parent.Name, target)
		if suffix == "" || version == nil {
			continue
		}
		if r.versions == nil {
			r.versions = map[traffic.Target]*Ramp{}
		}
		if r.versions[target] == nil {
			r.versions[target] = &Ramp{}
		}
		in.Service = withBackends(parent, version.Backends)
		versionFactors, versionNext := r.versions[target].Step(now, duration, Availability(in))
		for at, factor := range versionFactors {
			if factors == nil {
				factors = Factors{}
			}
			at.Zone += suffix
			factors[at] = factor
		}
		next = wait.Earliest(next, versionNext)
	}
	return factors, next
}

// Step advances the ramp of in.Service, whose policy sets the duration. in.Client and in.Ramp do not matter. The results are
// those of [Ramp.Step].
func (r *Ramps) Step(now time.Time, in Input) (Factors, time.Time) {
	if in.Service == nil || in.Conditions == nil {
		return nil, time.Time{}
	}
	if r.services == nil {
		r.services = make(map[catalog.ServiceName]*serviceRamps)
	}
	ramp := r.services[in.Service.Name]
	if ramp == nil {
		ramp = &serviceRamps{}
		r.services[in.Service.Name] = ramp
	}
	policy, _ := in.Conditions.Policy(in.Service.Name)
	return ramp.step(now, RampOf(policy), in)
}

// Drop forgets a service.
func (r *Ramps) Drop(name catalog.ServiceName) { delete(r.services, name) }

// Len returns the number of services that are remembered.
func (r *Ramps) Len() int { return len(r.services) }
