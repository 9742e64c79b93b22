package hostendpoints

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/source"
	"github.com/federator/federator/source/hostnames"
	"github.com/federator/federator/source/hostnames/lookup"
)

// firstAnswerTimeout is how long an update waits for its new names, so that a name replaces an address in one step.
const firstAnswerTimeout = 2 * time.Second

// Source resolves the host names of another source. In its sets, Hosts has only the names without a complete answer;
// see [hostnames.KeepAddresses].
type Source struct {
	inner source.Source
	names *lookup.Tracker

	// sending orders the updates, and guards latest.
	sending sync.Mutex
	latest  source.Update

	mu        sync.Mutex
	withHosts []*catalog.EndpointSet
}

// NewSource wraps a source.
func NewSource(inner source.Source, resolve lookup.Func, log *slog.Logger) *Source {
	return &Source{inner: inner, names: lookup.NewTracker(resolve, log)}
}

// Run implements [source.Source].
func (s *Source) Run(ctx context.Context, out func(source.Update)) error {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	running.Go(func() { s.names.Run(ctx) })
	running.Go(func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-s.names.Changed():
				s.sendAgain(out)
			}
		}
	})
	return s.inner.Run(ctx, func(u source.Update) { s.take(ctx, u, out) })
}

func (s *Source) take(ctx context.Context, u source.Update, out func(source.Update)) {
	s.sending.Lock()
	defer s.sending.Unlock()
	s.latest = u
	if !u.SaysServices() {
		out(u)
		return
	}
	withHosts := lists.Filter(u.Sets, func(set *catalog.EndpointSet) bool { return len(set.Hosts) > 0 })
	s.names.Set(namesOf(withHosts))
	s.mu.Lock()
	s.withHosts = withHosts
	s.mu.Unlock()

	ctx, cancel := context.WithTimeout(ctx, firstAnswerTimeout)
	defer cancel()
	s.names.Await(ctx)
	out(s.resolved(u))
}

func (s *Source) sendAgain(out func(source.Update)) {
	s.sending.Lock()
	defer s.sending.Unlock()
	if s.latest.SaysServices() && len(s.sets()) > 0 {
		out(s.resolved(s.latest))
	}
}

func (s *Source) sets() []*catalog.EndpointSet {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.withHosts
}

func (s *Source) resolved(u source.Update) source.Update {
	withHosts := s.sets()
	if len(withHosts) == 0 {
		return u
	}
	u.Sets = slices.Clone(u.Sets)
	for _, written := range withHosts {
		at, _ := source.Find(u.Sets, written.Service)
		u.Sets[at] = s.resolvedSet(written)
	}
	return u
}

func (s *Source) resolvedSet(written *catalog.EndpointSet) *catalog.EndpointSet {
	set := *written
	complete := map[string]bool{}
	for _, name := range hostnames.Names(written) {
		status := s.names.Status(name)
		set, complete[name] = hostnames.WithAddresses(set, name, status.Addresses), status.IsComplete()
	}
	set.Hosts = slices.DeleteFunc(slices.Clone(set.Hosts), func(host catalog.Endpoint) bool {
		name, _ := hostnames.Split(host.ID)
		return complete[name]
	})
	return &set
}

func namesOf(sets []*catalog.EndpointSet) []string {
	return lists.FlatMap(sets, hostnames.Names)
}
