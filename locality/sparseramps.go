package locality

import (
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
)

// SparseRamps returns traffic gradually to localities whose availability (their healthy fraction) has risen, so that one recovered
// endpoint does not attract all traffic at once.
//
// A decrease in a locality's availability takes effect at once. An increase is admitted linearly,
// starting at a tenth. Each further increase starts a new ramp from the current level, which damps
// a flapping locality.
//
// A new service is admitted in full, so that nothing ramps when a replica starts. A locality that
// appears later ramps up from zero, unless its region was serving already. The endpoints have then
// only moved or grown into another zone, and a ramp would send traffic out of a region that has lost nothing.
//
// It keeps state only for the localities that are ramping up. The state of any other locality follows from the service's previous
// input, which the caller passes in. The zero value is ready to use. It has no clock, and is not safe for concurrent use.
type SparseRamps struct {
	services map[catalog.ServiceName][]rampingSet
}

// rampingSet has the ramping localities of a service or of one of its versions.
type rampingSet struct {
	suffix  string // see [rampSuffix]
	entries []rampState
}

// Step advances the ramps of a service, given the input of its last step and its current input. before.Service is nil for a
// new service, and after.Service for a deleted one. It returns the factors for [Input] and the time of the next step.
// Both are zero if no locality is ramping.
func (r *SparseRamps) Step(now time.Time, before, after Input) (Factors, time.Time) {
	if before.Service == nil {
		return nil, time.Time{} // a new service is admitted in full
	}
	name := before.Service.Name
	old := r.services[name]
	delete(r.services, name)
	if after.Service == nil || after.Conditions == nil || before.Conditions == nil {
		return nil, time.Time{}
	}
	if old == nil && before.Service == after.Service && before.Conditions == after.Conditions {
		return nil, time.Time{}
	}
	policy, _ := after.Conditions.Policy(name)
	duration := RampOf(policy)
	var sets []rampingSet
	forEachExistingSet(before, after, func(suffix string, before, after Input) {
		set := rampingSet{suffix: suffix}
		if i := slices.IndexFunc(old, func(s rampingSet) bool { return s.suffix == suffix }); i >= 0 {
			set = old[i]
		}
		set.step(now, duration, before, after)
		if len(set.entries) > 0 {
			sets = append(sets, set)
		}
	})
	if sets == nil {
		return nil, time.Time{}
	}
	if r.services == nil {
		r.services = map[catalog.ServiceName][]rampingSet{}
	}
	r.services[name] = sets
	return factorsOf(sets, now, duration)
}

// forEachExistingSet calls f for the service's own endpoints and for those of each version, unless
// they are new, and so admitted in full. The own endpoints are new if a rollout has replaced them with another service's.
func forEachExistingSet(before, after Input, f func(suffix string, before, after Input)) {
	old, next := before.Service, after.Service
	if len(old.Backends) == 0 || len(next.Backends) == 0 || old.Backends[0].Set.Service == next.Backends[0].Set.Service {
		f("", before, after)
	}
	for target, version := range next.Versions {
		if suffix := rampSuffix(next.Name, target); suffix != "" && version != nil && old.Versions[target] != nil {
			before.Service, after.Service = withBackends(old, old.Versions[target].Backends), withBackends(next, version.Backends)
			f(suffix, before, after)
		}
	}
}

// step advances the running ramps, starts one for each other locality whose availability has risen, and drops the finished ones.
func (s *rampingSet) step(now time.Time, duration time.Duration, before, after Input) {
	previous, current := changedAvailability(before, after)
	for at := range current {
		if _, existed := previous[at]; !existed && s.servedInFull(at.Region, previous) {
			delete(current, at) // a new zone of a serving region does not ramp; see [SparseRamps]
		}
	}
	for i := range s.entries {
		ramp := &s.entries[i]
		target, listed := current[ramp.at]
		if _, existed := previous[ramp.at]; !listed && !existed { // left out by changedAvailability, so unchanged
			target = ramp.target
		}
		ramp.step(now, duration, target) // a locality that is gone has the target 0, which ends its ramp
		delete(current, ramp.at)
	}
	for at, target := range current {
		if from := previous[at]; target > from && len(s.entries) < maxRampEntries {
			ramp := rampState{at: at, target: from, admitted: from} // it was not ramping, so all of its availability was admitted
			ramp.step(now, duration, target)
			s.entries = append(s.entries, ramp)
		}
	}
	s.entries = slices.DeleteFunc(s.entries, func(ramp rampState) bool { return ramp.since.IsZero() })
}

// servedInFull reports whether a region had an available locality that is not ramping.
func (s *rampingSet) servedInFull(region string, previous map[catalog.Locality]uint32) bool {
	for at, available := range previous {
		if at.Region == region && available > 0 && !slices.ContainsFunc(s.entries, func(ramp rampState) bool { return ramp.at == at }) {
			return true
		}
	}
	return false
}

// factorsOf returns the admitted fraction of each ramping locality, and when the first of them changes next.
func factorsOf(sets []rampingSet, now time.Time, duration time.Duration) (factors Factors, next time.Time) {
	factors = make(Factors, len(sets[0].entries))
	for _, set := range sets {
		for i := range set.entries {
			c := &set.entries[i]
			factors[catalog.Locality{Region: c.at.Region, Zone: c.at.Zone + set.suffix}] = c.factor()
			next = wait.Earliest(next, c.next(now, duration))
		}
	}
	return factors, next
}

// changedAvailability returns the [Availability] of both inputs. To save time, it leaves out the regions whose endpoints are
// unchanged, but only if nothing is excluded: otherwise a failure in one region can suspend the evacuation of another.
func changedAvailability(before, after Input) (previous, current map[catalog.Locality]uint32) {
	old, next := withoutEqualRegions(before.Service.Backends, after.Service.Backends)
	unchanged := len(old)+len(next) == 0
	sameTunneling := CanTunnel(before.Service) == CanTunnel(after.Service) // decides whether other networks can serve
	someRegionUnchanged := len(old) < len(before.Service.Backends)
	switch {
	case unchanged && before.Conditions == after.Conditions && sameTunneling &&
		!hasOwnExclusions(before.Service) && !hasOwnExclusions(after.Service):
		return nil, nil
	case someRegionUnchanged && before.Conditions.Topology == after.Conditions.Topology &&
		sameTunneling && excludesNothing(before) && excludesNothing(after):
		before.Service, after.Service = withBackends(before.Service, old), withBackends(after.Service, next)
	}
	return Availability(before), Availability(after)
}

// withoutEqualRegions removes the regions at the start and at the end that have the same endpoints,
// lanes and health in both lists. The lists are ordered by region.
func withoutEqualRegions(a, b []catalog.Backend) (_, _ []catalog.Backend) {
	same := func(x, y *catalog.Backend) bool {
		return x.Set == y.Set && x.Region == y.Region && x.Lanes == y.Lanes && sameHealth(x, y)
	}
	isBoundary := func(list []catalog.Backend, i int) bool {
		return i == 0 || i == len(list) || list[i-1].Region != list[i].Region
	}
	start := 0
	for i := 0; i < min(len(a), len(b)) && same(&a[i], &b[i]); i++ {
		if isBoundary(a, i+1) && isBoundary(b, i+1) {
			start = i + 1
		}
	}
	a, b = a[start:], b[start:]
	end := 0
	for n := 1; n <= min(len(a), len(b)) && same(&a[len(a)-n], &b[len(b)-n]); n++ {
		if isBoundary(a, len(a)-n) && isBoundary(b, len(b)-n) {
			end = n
		}
	}
	return a[:len(a)-end], b[:len(b)-end]
}

// sameHealth compares two backends with the same set.
func sameHealth(a, b *catalog.Backend) bool {
	for i, h := range a.Health {
		if h == catalog.Unhealthy && (a.Counts(i) != b.Counts(i) || a.IsPaused(i) != b.IsPaused(i)) {
			return false
		}
	}
	return slices.Equal(a.Health, b.Health)
}

// excludesNothing reports whether the availability of each locality depends only on its own endpoints. An exclusion breaks that:
// an evacuated region, for example, serves again when all others fail. So this looks for every exclusion that [plan.choose] may
// suspend. Drills do not affect availability, and endpoints that no gateway leads to stay excluded whatever fails.
func excludesNothing(in Input) bool {
	c := in.Conditions
	for _, reach := range c.Reach {
		if reach == catalog.Out {
			return false
		}
	}
	if c.Topology != nil {
		for _, path := range c.Topology.Paths {
			if path.State != catalog.PathUp {
				return false
			}
		}
	}
	policy, _ := c.Policy(in.Service.Name)
	return !c.Isolated && !hasOwnExclusions(in.Service) && len(policy.FailoverRegions)+len(policy.Weights) == 0
}

// hasOwnExclusions reports whether a service carries exclusions that are not among the conditions.
func hasOwnExclusions(s *catalog.Service) bool {
	return len(s.Breakers)+len(s.Evacuations)+len(s.Holds) > 0
}
