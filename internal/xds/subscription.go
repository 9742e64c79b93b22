package xds

import (
	"maps"
	"slices"
	"strings"
)

// subscription is what one client watches of one kind, and what it holds.
type subscription struct {
	watched map[string]*entry // by the name that it asked for
	// held is by the name of the resource. A zero value means that the client waits for
	// word of it, whether it has changed or not.
	held    map[string]holding
	refused map[string]string // the client's reason, by resource

	asked bool // it has sent a request
	named bool // one of them had a name, so that none no longer means all
	owed  bool // a response is due though nothing may have changed

	sent, answered uint64 // the last response, and the last one that it replied to
}

// holding is the version that was sent last, and the response that had it.
type holding struct {
	version string
	nonce   uint64
}

// response is one message, in terms that both protocols share.
type response struct {
	kind      kind
	nonce     uint64
	resources []*resource
	removed   []string
}

func newSubscription() subscription {
	return subscription{watched: map[string]*entry{}, held: map[string]holding{}, refused: map[string]string{}}
}

// current returns what the watched names stand for now.
func (s *subscription) current() map[string]*resource {
	all := map[string]*resource{}
	for _, e := range s.watched {
		for _, r := range e.get() {
			all[r.name] = r
		}
	}
	return all
}

// compareAll returns all that the client should hold, what of it differs from what it does
// hold, and what it has to drop.
func (s *subscription) compareAll() (all, changed []*resource, removed []string) {
	current := s.current()
	all = byName(slices.Collect(maps.Values(current)))
	for _, r := range all {
		if s.held[r.name].version != r.version {
			changed = append(changed, r)
		}
	}
	for name := range s.held {
		if current[name] == nil {
			removed = append(removed, name)
		}
	}
	return all, changed, removed
}

// compare is compareAll for some names of a kind without wildcards.
func (s *subscription) compare(names map[string]bool) (changed []*resource, removed []string) {
	for name := range names {
		found := s.watched[name].get()
		switch have, known := s.held[name]; {
		case len(found) > 0 && found[0].version != have.version:
			changed = append(changed, found[0])
		case len(found) == 0 && known:
			removed = append(removed, name)
		}
	}
	return byName(changed), removed
}

func byName(resources []*resource) []*resource {
	slices.SortFunc(resources, func(a, b *resource) int { return strings.Compare(a.name, b.name) })
	return resources
}

// respond makes the next response and notes that the client holds what is in it.
func (s *subscription) respond(k kind, resources []*resource, removed []string) response {
	s.sent++
	s.owed = false
	for _, r := range resources {
		s.held[r.name] = holding{r.version, s.sent}
		delete(s.refused, r.name)
	}
	slices.Sort(removed)
	return response{k, s.sent, resources, removed}
}

func (s *subscription) drop(name string) {
	delete(s.held, name)
	delete(s.refused, name)
}

// reply notes that the client took a response, or refused it for a reason. What it refused
// counts as held: sent again, it would be refused again. It reports whether that reply was
// still expected.
func (s *subscription) reply(nonce uint64, reason string) bool {
	if nonce <= s.answered || nonce > s.sent {
		return false
	}
	s.answered = nonce
	if reason != "" {
		for name, have := range s.held {
			if have.nonce == nonce {
				s.refused[name] = reason
			}
		}
	}
	return true
}

// responseBytes is where a response that may be cut is: gRPC takes none above 4 MiB.
const responseBytes = 1 << 20

// fitting returns how many of the resources go into one response.
func fitting(resources []*resource) int {
	size := 0
	for i, r := range resources {
		if size += len(r.body.GetValue()) + len(r.body.GetTypeUrl()); size > responseBytes && i > 0 {
			return i
		}
	}
	return len(resources)
}
