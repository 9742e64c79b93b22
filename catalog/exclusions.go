package catalog

import "slices"

// An exclusion keeps traffic away from a locality: a [ScopedEvacuation], or a [Hold] after a failure. Each service has its own.
// If they were part of the global [Conditions], each step of an evacuation's ramp would make clients resolve every service again.

// withExclusions returns a copy of s with its current evacuations and holds, or s itself if they have not changed.
func (m *composer) withExclusions(s *Service) *Service {
	if s == nil {
		return nil
	}
	evacuations, holds := m.evacuations.of(s), m.holdsOf(s)
	if slices.Equal(evacuations, s.Evacuations) && slices.Equal(holds, s.Holds) {
		return s
	}
	next := *s
	next.Evacuations, next.Holds = evacuations, holds
	return &next
}

// updateAllExclusions brings the evacuations and holds of every service up to date, and marks the services that change.
func (m *composer) updateAllExclusions(d *dirty) {
	for name, e := range m.services.entries {
		if next := m.withExclusions(e.served); next != e.served {
			e.served = next
			d.services[name] = struct{}{}
		}
	}
}
