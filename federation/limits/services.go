package limits

import (
	"cmp"
	"slices"

	"github.com/federator/federator/catalog"
)

// Size is a number of exported services and their endpoints, or a change of those numbers.
type Size struct{ Services, Endpoints int }

// SizeOf returns the size of all regions in a catalog.
func SizeOf(c *catalog.Catalog) (s Size) {
	s.Services, s.Endpoints = c.Size()
	return s
}

// Replace adds the change from one version of a set to the next. Either may be nil.
func (s *Size) Replace(old, next *catalog.EndpointSet) {
	if old != nil {
		s.Services--
		s.Endpoints -= len(old.Endpoints)
	}
	if next != nil {
		s.Services++
		s.Endpoints += len(next.Endpoints)
	}
}

// Check refuses a change that grows the services or the endpoints, and ends above their limit.
func (s Size) Check(change Size) error {
	return cmp.Or(Services.check(s.Services, change.Services), Endpoints.check(s.Endpoints, change.Endpoints))
}

// Fit returns the sets that a source may publish, and reports each one that it left out or shortened.
// published has the current version of each desired set, and withdrawn is the change that the source's
// deletions make.
//
// A service that cannot grow still follows its source with as many endpoints as it has published.
// Keeping the old set instead would send clients to endpoints that are gone.
func (s Size) Fit(desired []*catalog.EndpointSet, published map[catalog.ServiceName]*catalog.EndpointSet, withdrawn Size, refuse func(catalog.ServiceName, error)) []*catalog.EndpointSet {
	whole, change := withdrawn, withdrawn
	grows := func(set *catalog.EndpointSet) bool {
		old := published[set.Service]
		return old == nil || len(set.Endpoints) > len(old.Endpoints)
	}
	for _, set := range desired {
		whole.Replace(published[set.Service], set)
		if !grows(set) {
			change.Replace(published[set.Service], set)
		}
	}
	if s.Check(whole) == nil {
		return desired
	}
	fitting := make([]*catalog.EndpointSet, 0, len(desired))
	for _, set := range desired {
		if !grows(set) {
			fitting = append(fitting, set)
			continue
		}
		old := published[set.Service]
		with := change
		with.Replace(old, set)
		err := s.Check(with)
		if err == nil {
			fitting = append(fitting, set)
			change = with
			continue
		}
		refuse(set.Service, err)
		if old != nil {
			fitting = append(fitting, shortened(set, old))
		}
	}
	return fitting
}

// shortened returns a set with as many endpoints as its published version. It keeps the published
// endpoints that still exist, and fills up with new ones in their order.
func shortened(set, published *catalog.EndpointSet) *catalog.EndpointSet {
	known := make(map[string]bool, len(published.Endpoints))
	for i := range published.Endpoints {
		known[published.Endpoints[i].ID] = true
	}
	room := len(published.Endpoints)
	for i := range set.Endpoints {
		if known[set.Endpoints[i].ID] {
			room--
		}
	}
	short := *set
	short.Endpoints = slices.DeleteFunc(slices.Clone(set.Endpoints), func(e catalog.Endpoint) bool {
		if known[e.ID] {
			return false
		}
		room--
		return room < 0
	})
	return &short
}
