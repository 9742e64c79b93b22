package publisher

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/hostnames"
	"github.com/federator/federator/internal/machine/setmerge"
	"github.com/federator/federator/source"
)

// scope is a set of services of the local cluster. The zero value is empty.
type scope struct {
	all   bool
	names map[catalog.ServiceName]struct{}
}

// everything is the scope of all services, including deleted ones.
func everything() scope { return scope{all: true} }

func (s scope) empty() bool { return !s.all && len(s.names) == 0 }

func (s *scope) include(name catalog.ServiceName) {
	if s.all {
		return
	}
	if s.names == nil {
		s.names = map[catalog.ServiceName]struct{}{}
	}
	s.names[name] = struct{}{}
}

// add widens the scope. It does not keep the other's names.
func (s *scope) add(other scope) {
	if s.all || other.all {
		*s = everything()
		return
	}
	if s.names == nil && len(other.names) > 0 {
		s.names = make(map[catalog.ServiceName]struct{}, len(other.names))
	}
	maps.Copy(s.names, other.names)
}

// of returns those of a source's sets that are in scope.
func (s scope) of(sets []*catalog.EndpointSet) (in []*catalog.EndpointSet) {
	if s.all {
		return sets
	}
	for name := range s.names {
		if at, ok := source.Find(sets, name); ok {
			in = append(in, sets[at])
		}
	}
	return in
}

// supportedFields lists the fields of a set that all replicas of the region support. The other fields are omitted
// until they do.
type supportedFields struct{ affinities, properties, checks, identities, sidecars, origins bool }

func (p *Publisher) understood() supportedFields {
	return supportedFields{
		affinities: p.Understands(state.AffinityProtocol),
		properties: p.Understands(state.PropertiesProtocol),
		checks:     p.Understands(state.ChecksProtocol),
		identities: p.Understands(state.IdentitiesProtocol),
		sidecars:   p.Understands(state.SidecarProtocol),
		origins:    p.Understands(state.MachineProtocol),
	}
}

func (p *Publisher) enqueue(in scope) {
	p.mu.Lock()
	p.backlog.add(in)
	p.mu.Unlock()
}

// reconcile writes the changes of the sources to Raft, for the services that may differ from the published
// state. Services that cannot be written now stay in the backlog.
func (p *Publisher) reconcile(ctx context.Context) {
	supported := p.understood()
	p.mu.Lock()
	if supported != p.supported {
		p.supported, p.backlog = supported, everything()
	}
	mine, owner := p.owned, p.owns
	sources := make([]sourceState, 0, len(p.Feeds))
	in := p.backlog
	for _, f := range p.allFeeds() {
		if f.latest == nil {
			continue
		}
		sources = append(sources, sourceState{Feed: f, latest: f.latest, good: f.good})
		if owner && f.latest.Unfinished {
			f.deferred.add(in)
		}
	}
	p.backlog = scope{} // a change of the owner or a source's first update fills it again
	p.mu.Unlock()
	if !owner || len(sources) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if !p.write(ctx, mine.term, sources, in) {
		p.enqueue(in)
		p.catchUpAfterRestart(ctx)
	}
}

// catchUpAfterRestart waits for the region's current state before the first write after a restart.
func (p *Publisher) catchUpAfterRestart(ctx context.Context) {
	if !p.cached {
		return
	}
	if err := p.CatchUp(ctx); err != nil {
		p.Log.Warn("could not publish the services; trying again", "cluster", p.Self.Cluster, "error", err)
		return
	}
	p.cached = false
	p.reconcileSoon()
}

// write publishes the services in scope that differ from the sources, and reports whether all writes
// succeeded.
func (p *Publisher) write(ctx context.Context, term uint64, sources []sourceState, in scope) bool {
	own := p.publishedIn(in)
	shared := p.share(own, sources, in, p.supported)
	plans := make([]plan, len(sources))
	for i := range sources {
		w := &sources[i]
		if !w.latest.SaysServices() {
			w.nothingPublished = p.hasNothingPublished(w.Feed, own)
			continue
		}
		view := shared.viewOf(w.Origin)
		all := w.changes(view, p.withinLimits(w, view, w.ownedSets(view, in)), p.supported)
		plans[i] = plan{view: view, all: all, unshared: shared.absorb(w.Origin, all)}
		w.hadNothingPublished = false
	}
	merged := shared.merge(func(name catalog.ServiceName, reason string) {
		for _, w := range sources {
			if w.Origin == setmerge.Kube && w.latest.SaysServices() {
				w.refused[name] = reason
			}
		}
	})
	configured := slices.DeleteFunc(slices.Clone(sources), func(w sourceState) bool { return w.Origin == setmerge.Machine })
	if len(configured) > 0 && len(configured) == len(p.Feeds) && !p.describe(ctx, term, configured) {
		return false
	}
	if in.all && len(own) == 0 && !p.cached && len(configured) > 0 {
		p.filling.Store(true)
		defer p.endFilling(ctx)
	}
	done := p.publishShared(ctx, term, merged)
	sharedDone := done
	for i, w := range sources {
		if w.latest.SaysServices() {
			done = p.publish(ctx, term, w, plans[i], sharedDone) && done
		}
	}
	return done
}

// plan is what one source changes.
type plan struct {
	// view is what the source was compared with; see [sharing.viewOf].
	view map[catalog.ServiceName]*catalog.EndpointSet
	// all holds the source's changes, and unshared the subset that concerns no other source.
	all, unshared source.Changes
}

// endFilling waits until the catalog has the first services, or until ctx ends.
func (p *Publisher) endFilling(ctx context.Context) {
	if p.CatchUp != nil {
		_ = p.CatchUp(ctx) // a failed write has been logged
	}
	p.filling.Store(false)
}

// hasNothingPublished reports whether no service of a source is published. changed holds the published sets that may
// have changed since the last call. A failing source is examined every two seconds, so hasNothingPublished
// remembers enough to avoid a search of all sets.
func (p *Publisher) hasNothingPublished(f *Feed, changed map[catalog.ServiceName]*catalog.EndpointSet) bool {
	if set := p.set(f.example); set != nil && set.Source == f.Origin {
		f.hadNothingPublished = false
		return false
	}
	if !f.hadNothingPublished {
		changed = p.publishedIn(everything())
	}
	for name, set := range changed {
		if set.Source == f.Origin {
			f.example, f.hadNothingPublished = name, false
			return false
		}
	}
	f.hadNothingPublished = true
	return true
}

// publishedIn returns the cluster's sets in scope, from all sources.
func (p *Publisher) publishedIn(in scope) map[catalog.ServiceName]*catalog.EndpointSet {
	if in.all {
		return setsByName(p.Published())
	}
	sets := make(map[catalog.ServiceName]*catalog.EndpointSet, len(in.names))
	for name := range in.names {
		if set := p.set(name); set != nil {
			sets[name] = set
		}
	}
	return sets
}

func setsByName(published []catalog.Backend) map[catalog.ServiceName]*catalog.EndpointSet {
	sets := make(map[catalog.ServiceName]*catalog.EndpointSet, len(published))
	for _, b := range published {
		sets[b.Set.Service] = b.Set
	}
	return sets
}

// ownedSets returns the sets in scope, without the services that another source of the cluster owns. One
// conflicting name must not block the rest of a source.
func (w sourceState) ownedSets(own map[catalog.ServiceName]*catalog.EndpointSet, in scope) []*catalog.EndpointSet {
	if in.all || w.refused == nil {
		w.Feed.refused = map[catalog.ServiceName]string{}
	}
	for name := range in.names {
		delete(w.refused, name)
	}
	sets := in.of(w.latest.Sets)
	mine := make([]*catalog.EndpointSet, 0, len(sets))
	for _, set := range sets {
		switch other := own[set.Service]; {
		case other != nil && other.Source != w.Origin:
			w.refused[set.Service] = fmt.Sprintf("service %s of the %s is owned by source %q in cluster %s; delete it there, or leave it out here", set.Service, w.Origin, other.Source, set.Cluster)
		case len(set.Endpoints) > maxSetEndpoints:
			w.refused[set.Service] = fmt.Sprintf("service %s has %d endpoints in cluster %s; expected at most %d", set.Service, len(set.Endpoints), set.Cluster, maxSetEndpoints)
		default:
			mine = append(mine, set)
		}
	}
	return mine
}

// refusal returns the reason for the first service that cannot be published, or "".
func (f *Feed) refusal() string {
	if len(f.refused) == 0 {
		return ""
	}
	return f.refused[slices.MinFunc(slices.Collect(maps.Keys(f.refused)), catalog.ServiceName.Compare)]
}

// describe records the state of the sources once all have reported, and returns whether it is recorded.
func (p *Publisher) describe(ctx context.Context, term uint64, sources []sourceState) bool {
	cluster, _ := p.lease()
	now := describe(cluster, sources)
	if cluster.SourceError == now.fault && slices.Equal(cluster.Prefixes, now.prefixes) {
		return true
	}
	if p.cached {
		return false
	}
	if err := p.Ledger.DescribeCluster(ctx, p.Self.Cluster, term, now.prefixes, now.fault, now.since); err != nil {
		p.Log.Warn("could not record the state of the source; trying again", "cluster", p.Self.Cluster, "error", err)
		return false
	}
	if now.fault != "" && now.fault != cluster.SourceError {
		p.Log.Warn("a source of the cluster has a problem; its published services are kept", "cluster", p.Self.Cluster, "reason", now.fault)
	}
	return true
}

// publish writes the unshared changes of one source, and reports whether that succeeded. sharedDone is true if
// its other changes are written.
func (p *Publisher) publish(ctx context.Context, term uint64, w sourceState, todo plan, sharedDone bool) bool {
	if !todo.unshared.Empty() {
		if p.cached {
			return false
		}
		if err := p.Ledger.PutSets(ctx, p.Self.Cluster, w.Origin, term, todo.unshared); err != nil {
			p.Log.Warn("could not publish the services; trying again", "cluster", p.Self.Cluster, "source", w.Origin, "error", err)
			return false
		}
	}
	written := todo.unshared
	if sharedDone {
		written = todo.all
	}
	if !written.Empty() {
		p.record(ctx, w.Origin, summarize(written, todo.view), w.publishedTerm != term)
	}
	if sharedDone {
		w.publishedTerm = term
	}
	return true
}

// changes returns the writes that turn the source's published sets into desired. It withdraws nothing while
// the source is incomplete.
func (w sourceState) changes(own map[catalog.ServiceName]*catalog.EndpointSet, desired []*catalog.EndpointSet, supported supportedFields) source.Changes {
	var published []catalog.EndpointSet
	next := make([]catalog.EndpointSet, 0, max(0, len(desired)-len(own)))
	same := make(map[*catalog.EndpointSet]bool, min(len(own), len(desired)))
	for _, reported := range desired {
		old := own[reported.Service]
		if set := w.toPublish(*reported, old, supported); old != nil && isUnchanged(set, old) {
			same[old] = true // left out, so that comparing all services copies none of them
		} else {
			next = append(next, set)
		}
	}
	for _, set := range own {
		if set.Source == w.Origin && !same[set] {
			published = append(published, *set)
		}
	}
	changes := source.Diff(published, next, time.Now().UTC())
	if w.latest.Unfinished || w.latest.Unlisted != "" {
		changes.Deletes = nil
	}
	return changes
}

// isUnchanged reports whether [source.Diff] would find nothing to write for a set.
func isUnchanged(set catalog.EndpointSet, published *catalog.EndpointSet) bool {
	if set.CreatedAt.IsZero() {
		set.CreatedAt = published.CreatedAt
	}
	return source.Compare(published, &set) == source.Same
}

// toPublish returns what to write for a set of the source. published may be nil.
func (w sourceState) toPublish(set catalog.EndpointSet, published *catalog.EndpointSet, supported supportedFields) catalog.EndpointSet {
	set = hostnames.KeepAddresses(set, published)
	if w.latest.Unfinished && (published == nil || !isUnchanged(set, published)) {
		set = source.Outlast(set, published, maxSetEndpoints)
	}
	set = asPublished(set, published)
	if !supported.affinities {
		set.AffinitySeconds = 0
	}
	if !supported.properties {
		set.Properties = nil
	}
	if !supported.identities {
		set.Identities = nil
	}
	if !supported.checks {
		set.Check = set.Check.Plain()
	}
	if !supported.sidecars && set.HasSidecars() {
		set.Endpoints = slices.Clone(set.Endpoints)
		for i := range set.Endpoints {
			set.Endpoints[i].Sidecar = ""
		}
	}
	return set
}

// asPublished returns the set to publish. An endpoint that is already published keeps its published health,
// because health changes carry the current value and exist to avoid these writes.
func asPublished(reported catalog.EndpointSet, published *catalog.EndpointSet) catalog.EndpointSet {
	if published == nil || reported.Check != nil || published.Check != nil {
		return reported
	}
	at := endpointFinder(published.Endpoints)
	copied := false
	for i := range reported.Endpoints {
		j := at(i, &reported.Endpoints[i])
		if j < 0 || published.Endpoints[j].Health == reported.Endpoints[i].Health {
			continue
		}
		if !copied {
			copied, reported.Endpoints = true, slices.Clone(reported.Endpoints)
		}
		reported.Endpoints[i].Health = published.Endpoints[j].Health
	}
	return reported
}
