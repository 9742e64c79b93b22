package loadreport

import (
	"maps"
	"slices"

	"github.com/federator/federator/federation/catalog"
)

// Services returns the services that have load reports, in no particular order.
func (s *Store) Services() []catalog.ServiceName {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.Collect(maps.Keys(s.byService))
}
