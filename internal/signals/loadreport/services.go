package loadreport

import (
	"maps"
	"slices"

	"github.com/federator/federator/federation/catalog"
)

// Services returns the services that have load reports, in no particular order.
func (s *Store) Services() []catalog.ServiceName {
	s.loads.mu.RLock()
	defer s.loads.mu.RUnlock()
	return slices.Collect(maps.Keys(s.loads.byService))
}
