package xdsserver

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/xds/translate"
)

// subscription is what one client watches of one kind, and what it holds.
type subscription struct {
	watched map[string]*entry // by the name that it asked for
	// held is keyed by resource name. An empty version means that the client waits for a response with
	// that resource, even if it is unchanged.
	held    map[string]sentVersion
	refused map[string]string // the client's reason, by resource
	// delayed has the deadline of each resource whose latest version the [sequencer] holds back.
	delayed map[string]time.Time
	// kept has the resources for which [client.keepsOwnCopy] is true.
	kept map[string]bool

	asked       bool // it has sent a request
	named       bool // one of them had a name, so that none no longer means all
	responseDue bool // a response is due though nothing may have changed

	sent, answered uint64 // the last response, and the last one that it replied to
}

// sentVersion is the version that was sent last, and the response that had it.
type sentVersion struct {
	version string
	nonce   uint64
	// since is the first response that had this version. For endpoints it is the first that
	// had any version, because they may change faster than a client replies.
	since    uint64
	resource *translate.Resource // nil if only the version is known, from an earlier stream
	// inherited is true while the client has only the copy that it got on an earlier stream.
	inherited bool
	// resumed is like inherited, but also for listeners and clusters in the state-of-the-world protocol.
	resumed bool
}

// response is one message, in terms that both protocols share.
type response struct {
	kind      translate.Kind
	nonce     uint64
	resources []*translate.Resource
	removed   []string
	// runtime is set instead of a kind for the layer of taps.
	runtime bool
}

func newSubscription() subscription {
	return subscription{
		watched: map[string]*entry{},
		held:    map[string]sentVersion{},
		refused: map[string]string{},
		delayed: map[string]time.Time{},
		kept:    map[string]bool{},
	}
}

// current returns what the watched names stand for now.
func (s *subscription) current() map[string]*translate.Resource {
	all := map[string]*translate.Resource{}
	for _, e := range s.watched {
		for _, r := range e.get() {
			all[r.Name] = r
		}
	}
	return all
}

// stageFunc returns the version of a resource that the client should hold now; see
// [sequencer.stage].
type stageFunc func(name string, latest *translate.Resource) *translate.Resource

// keepInherited is the result of a [stageFunc] that leaves the client with its inherited copy.
var keepInherited = &translate.Resource{}

// compareAll returns what the client should hold and does not, and what it has to drop.
func (s *subscription) compareAll(stage stageFunc) (changed []*translate.Resource, removed []string) {
	latest := s.current()
	for name := range s.held {
		if latest[name] == nil {
			latest[name] = nil
		}
	}
	for _, name := range slices.Sorted(maps.Keys(latest)) {
		r, have := stage(name, latest[name]), s.held[name]
		switch {
		case r == keepInherited:
		case r == nil:
			removed = append(removed, name)
		case r.Version != have.version:
			changed = append(changed, r)
		case r != have.resource:
			have.resource = r
			s.held[name] = have
		}
	}
	return changed, removed
}

// compare is compareAll for the stale and the delayed names of a subscription without wildcards.
func (s *subscription) compare(stale map[string]bool, stage stageFunc) (changed []*translate.Resource, removed []string) {
	names := slices.AppendSeq(slices.Collect(maps.Keys(stale)), maps.Keys(s.delayed))
	names = append(names, s.keptNames()...)
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		var latest *translate.Resource
		if found := s.watched[name].get(); len(found) > 0 {
			latest = found[0]
		}
		have, known := s.held[name]
		switch r := stage(name, latest); {
		case r == keepInherited:
		case r != nil && r.Version != have.version:
			changed = append(changed, r)
		case r != nil: // the same body may come with other identities
			have.resource = r
			s.held[name] = have
		case known:
			removed = append(removed, name)
		}
	}
	return changed, removed
}

// heldWith returns all that the client holds once it has some changed resources, which are in order.
func (s *subscription) heldWith(changed []*translate.Resource) []*translate.Resource {
	all := append(make([]*translate.Resource, 0, len(s.held)+len(changed)), changed...)
	compare := func(r *translate.Resource, name string) int { return strings.Compare(r.Name, name) }
	for name, have := range s.held {
		if _, replaced := slices.BinarySearchFunc(changed, name, compare); !replaced && have.resource != nil {
			all = append(all, have.resource)
		}
	}
	return byName(all)
}

func byName(resources []*translate.Resource) []*translate.Resource {
	slices.SortFunc(resources, func(a, b *translate.Resource) int { return strings.Compare(a.Name, b.Name) })
	return resources
}

// respond makes the next response and notes that the client holds what is in it.
func (s *subscription) respond(k translate.Kind, resources []*translate.Resource, removed []string) response {
	s.sent++
	s.responseDue = false
	for _, r := range resources {
		since := s.sent
		if have := s.held[r.Name]; have.version == r.Version || k == translate.EDS && have.version != "" {
			since = have.since
		}
		s.held[r.Name] = sentVersion{version: r.Version, nonce: s.sent, since: since, resource: r}
		delete(s.refused, r.Name)
	}
	slices.Sort(removed)
	return response{kind: k, nonce: s.sent, resources: resources, removed: removed}
}

func (s *subscription) drop(name string) {
	delete(s.held, name)
	delete(s.refused, name)
	delete(s.delayed, name)
	delete(s.kept, name)
}

// unanswered reports whether the client has yet to reply to a response.
func (s *subscription) unanswered() bool { return s.answered < s.sent }

// repliedTo reports whether the client has acknowledged or rejected a resource.
func (s *subscription) repliedTo(name string) bool {
	have := s.held[name]
	return have.version != "" && have.since <= s.answered
}

// reply records that the client acknowledged a response, or rejected it with a reason. A rejected
// resource counts as held, because the client would reject it again. reply reports whether the
// reply was expected.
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

// responseBytes is the size at which a response is split, if the protocol allows it. gRPC rejects
// messages above 4 MiB.
const responseBytes = 1 << 20

func aloneLast(a, b *translate.Resource) int {
	switch {
	case a.Alone == b.Alone:
		return 0
	case a.Alone:
		return 1
	}
	return -1
}

// fitting returns how many of the resources go into one response. They are in the order of [aloneLast].
func fitting(resources []*translate.Resource) int {
	size := 0
	for i, r := range resources {
		size += len(r.Body.GetValue()) + len(r.Body.GetTypeUrl())
		if i > 0 && (size > responseBytes || r.Alone) {
			return i
		}
	}
	return len(resources)
}
