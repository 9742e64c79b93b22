package file

import (
	"runtime/debug"
	"slices"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/source"
)

const (
	// shareAbove is how many endpoints must be in memory twice before sharing them pays.
	shareAbove = 10_000
	// shareAttempts is how many polls wait for the parsed services to be published. They may never
	// be, if this replica's file differs from the owner's.
	shareAttempts = 30
)

// ShareWith lets the source save memory. published returns the published set of a service, or nil.
// After a large parse, the source drops its own copy of each set's endpoints in favor of an equal
// published one. Call ShareWith before Run.
func (s *Source) ShareWith(published func(catalog.ServiceName) *catalog.EndpointSet) {
	s.published = published
}

// share runs at each poll. It does nothing unless many endpoints were parsed recently.
func (s *Source) share(out func(source.Update)) {
	if s.published == nil || s.cache.parsed < shareAbove || !s.said || s.failing != "" {
		return
	}
	sets, unshared := sharedSets(s.judged.sets, s.published)
	if s.attempts++; unshared >= shareAbove/10 && s.attempts < shareAttempts {
		return
	}
	for _, service := range s.cache.latest {
		if at, ok := source.Find(sets, service.set.Service); ok && s.judged.sets[at] == service.set {
			service.set = sets[at]
		}
	}
	s.judged.sets, s.cache.parsed, s.attempts = sets, 0, 0
	s.tell(out)
	s.releaseMemory = true
}

// release returns the memory of a large parse and its publication to the system. An idle process
// would keep it for minutes. It runs one poll after share, when the old sets are unreferenced.
func (s *Source) release() {
	if s.releaseMemory {
		s.releaseMemory = false
		debug.FreeOSMemory()
	}
}

// sharedSets returns sets that are equal to the given ones, and use the endpoints of the
// published sets where they can. It also counts the endpoints for which they cannot.
func sharedSets(sets []*catalog.EndpointSet, published func(catalog.ServiceName) *catalog.EndpointSet) (shared []*catalog.EndpointSet, unshared int) {
	shared = slices.Clone(sets)
	for i, own := range sets {
		other := published(own.Service)
		if other == nil || len(own.Endpoints) == 0 {
			unshared += len(own.Endpoints)
			continue
		}
		next := *own
		next.Endpoints = other.Endpoints
		if source.Compare(own, &next) != source.Same {
			unshared += len(own.Endpoints)
			continue
		}
		if slices.Equal(own.Ports, other.Ports) {
			next.Ports = other.Ports
		}
		shared[i] = &next
	}
	return shared, unshared
}
