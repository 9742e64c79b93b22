package file

import (
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source"
)

const (
	// shareAbove is how many endpoints must be in memory twice before sharing them pays.
	shareAbove = 10_000
	// shareEvery is how often the source then checks whether its services are published. It stops
	// waiting after shareAttempts, because this replica's file may differ from the owner's.
	shareEvery    = 100 * time.Millisecond
	shareAttempts = 600
	// releaseAfter is how long the receiver of the updates gets to finish its work on the copy that was dropped.
	releaseAfter = 200 * time.Millisecond
)

// ShareWith lets the source save memory. published returns the published set of a service, or nil.
// After a large parse, the source drops its own copy of each set's endpoints in favor of an equal
// published one. Call ShareWith before Run.
func (s *Source) ShareWith(published func(catalog.ServiceName) *catalog.EndpointSet) {
	s.published = published
}

// nextShare returns when to call share. It returns nil unless many endpoints were parsed recently.
func (s *Source) nextShare() <-chan time.Time {
	if s.published == nil || s.judged.unshared < shareAbove || !s.said || s.failing != "" {
		return nil
	}
	return time.After(shareEvery)
}

// share sends an update with shared endpoints, once nearly all are published. It reports whether it has.
func (s *Source) share(out func(source.Update)) bool {
	if !s.said || s.failing != "" {
		return false
	}
	if s.attempts++; s.attempts < shareAttempts && !mostlyPublished(s.judged.sets, s.published) {
		return false
	}
	sets := make([]*catalog.EndpointSet, len(s.judged.sets))
	for i, set := range s.judged.sets {
		sets[i] = shared(set, s.published(set.Service))
	}
	s.judged.sets = sets
	s.judged.unshared = 0
	s.attempts = 0
	s.tell(out)
	return true
}

// mostlyPublished reports whether few endpoints differ from the published ones. Sets are published
// in order, so it starts at the end and usually gives up early.
func mostlyPublished(sets []*catalog.EndpointSet, published func(catalog.ServiceName) *catalog.EndpointSet) bool {
	differing := 0
	for _, set := range slices.Backward(sets) {
		if sameEndpoints(set, published(set.Service)) {
			continue
		}
		if differing += len(set.Endpoints); differing >= shareAbove/10 {
			return false
		}
	}
	return true
}

func sameEndpoints(own, published *catalog.EndpointSet) bool {
	return published != nil && source.Compare(&catalog.EndpointSet{Endpoints: own.Endpoints}, &catalog.EndpointSet{Endpoints: published.Endpoints}) == source.Same
}

// shared returns a set that equals own, and uses the memory of published where it can.
func shared(own, published *catalog.EndpointSet) *catalog.EndpointSet {
	if !sameEndpoints(own, published) {
		return own
	}
	next := *own
	next.Endpoints = published.Endpoints
	if slices.Equal(own.Ports, published.Ports) {
		next.Ports = published.Ports
	}
	return &next
}
