package follow

import (
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/locality"
)

// Ramps computes the same factors as [locality.Ramps], but keeps state only for the services that
// are ramping up. The state of any other service follows from its previous input, which the caller
// passes in. The zero value is ready to use. It is not safe for concurrent use.
type Ramps struct {
	ramps   locality.Ramps
	ramping map[catalog.ServiceName]struct{}
}

// Step steps the ramp of a service whose input has changed from before to after. before.Service is
// nil for a new service, and after.Service for a deleted one. The results are those of
// [locality.Ramps.Step].
func (r *Ramps) Step(now time.Time, before, after locality.Input) (factors locality.Factors, again time.Time) {
	if before.Service == nil {
		return nil, again // a new service is admitted in full
	}
	name := before.Service.Name
	if _, ramping := r.ramping[name]; !ramping {
		if after.Service == nil || before.Service == after.Service && before.Conditions == after.Conditions {
			return nil, again
		}
		r.ramps.Step(now, before)
	}
	if factors, again = r.ramps.Step(now, after); again.IsZero() {
		r.ramps.Drop(name)
		delete(r.ramping, name)
		return factors, again
	}
	if r.ramping == nil {
		r.ramping = map[catalog.ServiceName]struct{}{}
	}
	r.ramping[name] = struct{}{}
	return factors, again
}

// SameExclusions reports whether both conditions exclude the same regions. If they do, only a
// change of a service or of its policy can start a ramp.
func SameExclusions(a, b *catalog.Conditions) bool {
	return a.Region == b.Region && a.Isolated == b.Isolated && maps.Equal(a.Evacuations, b.Evacuations) &&
		slices.Equal(outRegions(a), outRegions(b))
}

func outRegions(c *catalog.Conditions) (out []string) {
	for region, reach := range c.Reach {
		if reach == catalog.Out {
			out = append(out, region)
		}
	}
	slices.Sort(out)
	return out
}

// CanLoseRegion reports whether the exclusion of a region can change the availability of a
// service. The only region of a service is never excluded.
func CanLoseRegion(s *catalog.Service) bool {
	return len(s.Versions) > 0 || slices.ContainsFunc(s.Backends, func(b catalog.Backend) bool { return b.Region != s.Backends[0].Region })
}
