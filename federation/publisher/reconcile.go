package publisher

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source"
	"github.com/federator/federator/source/hostnames"
	"github.com/federator/federator/source/setmerge"
)

type setsByService = map[catalog.ServiceName]*catalog.EndpointSet

// scope selects the local services that a step of the publisher looks at, so that a small change costs little. It starts empty.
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

// add widens the scope. It copies the names, so the two scopes share no map.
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

// filter returns those of a source's sets that are in scope.
func (s scope) filter(sets []*catalog.EndpointSet) (in []*catalog.EndpointSet) {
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

func (p *Publisher) enqueue(in scope) {
	p.mu.Lock()
	p.backlog.add(in)
	p.mu.Unlock()
}

// reconcile writes the changes of the sources to Raft, for the services that may differ from the published
// state. Services that cannot be written now stay in the backlog.
func (p *Publisher) reconcile(ctx context.Context) {
	p.mu.Lock()
	mine, owner := p.owned, p.isOwner
	sources := make([]sourceState, 0, len(p.Feeds))
	in := p.backlog
	for _, f := range p.allFeeds() {
		if f.latest == nil {
			continue
		}
		sources = append(sources, sourceState{Feed: f, latest: f.latest, good: f.good})
		if owner && f.latest.Unfinished {
			f.deferred.add(in) // a half-written file removes nothing, so compare these again when it is complete
		}
	}
	p.backlog = scope{} // safe even if nothing is written below: a new owner or a source's first update refills it
	p.mu.Unlock()
	if !owner || len(sources) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if !p.write(ctx, mine.tenure, sources, in) {
		p.enqueue(in)
		p.catchUpAfterRestart(ctx)
	}
}

// catchUpAfterRestart waits for the region's current state before the first write after a restart.
func (p *Publisher) catchUpAfterRestart(ctx context.Context) {
	if !p.mayBeStale {
		return
	}
	if err := p.CatchUp(ctx); err != nil {
		p.Log.Warn("could not publish the services; trying again", "cluster", p.Self.Cluster, "error", err)
		return
	}
	p.mayBeStale = false
	p.reconcileSoon()
}

// write publishes the services in scope that differ from the sources, and reports whether all writes succeeded.
//
// A service is shared if machines or several sources contribute endpoints to it. Each source is compared with its own part of
// such a service, and the merged result is written once. The other services are written source by source.
func (p *Publisher) write(ctx context.Context, tenure uint64, sources []sourceState, in scope) bool {
	stored := p.publishedIn(in)
	shared := p.share(stored, sources, in)
	plans := make([]plan, len(sources))
	for i := range sources {
		src := &sources[i]
		if !src.latest.SaysServices() { // it is unreadable or has no list of services, so its published ones stay
			src.nothingPublished = p.hasNothingPublished(src.Feed, stored)
			continue
		}
		view := shared.viewOf(src.Origin)
		desired := p.withinLimits(src, view, src.ownedSets(view, in))
		all := src.changes(view, desired)
		plans[i] = plan{view: view, all: all, unshared: shared.absorb(src.Origin, all)}
		src.hadNothingPublished = false
	}
	// merge reports the Kubernetes exports that it leaves out. Machines learn of their conflicts from the lease keeper.
	merged := shared.merge(func(name catalog.ServiceName, reason string) {
		for _, src := range sources {
			if src.Origin == setmerge.Kube && src.latest.SaysServices() {
				src.refused[name] = reason
			}
		}
	})
	// The cluster's record describes the sources in p.Feeds, which do not include the machines, once each has sent an update.
	configured := slices.DeleteFunc(slices.Clone(sources), func(src sourceState) bool { return src.Origin == setmerge.Machine })
	allReported := len(configured) > 0 && len(configured) == len(p.Feeds)
	if allReported && !p.describe(ctx, tenure, configured) {
		return false
	}
	isClusterEmpty := in.all && len(stored) == 0 && !p.mayBeStale
	if isClusterEmpty && len(configured) > 0 {
		p.filling.Store(true) // the first services can take several commands, so the catalog is incomplete meanwhile
		defer p.endFilling(ctx)
	}
	sharedDone := p.publishShared(ctx, tenure, merged)
	done := sharedDone
	for i, src := range sources {
		if src.latest.SaysServices() {
			done = p.publish(ctx, tenure, src, plans[i], sharedDone) && done
		}
	}
	return done
}

// plan is what one source changes.
type plan struct {
	// view is what the source was compared with; see [sharing.viewOf].
	view setsByService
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
// If f.example, the service found last time, is still published, the answer is no. If nothing was published last time, only the
// changed sets need a look.
func (p *Publisher) hasNothingPublished(f *Feed, changed setsByService) bool {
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
func (p *Publisher) publishedIn(in scope) setsByService {
	if in.all {
		return setsByName(p.Published())
	}
	sets := make(setsByService, len(in.names))
	for name := range in.names {
		if set := p.set(name); set != nil {
			sets[name] = set
		}
	}
	return sets
}

func setsByName(published []catalog.Backend) setsByService {
	sets := make(setsByService, len(published))
	for _, b := range published {
		sets[b.Set.Service] = b.Set
	}
	return sets
}

// ownedSets returns the sets in scope, without the services that another source of the cluster owns. One
// conflicting name must not block the rest of a source.
func (src sourceState) ownedSets(stored setsByService, in scope) []*catalog.EndpointSet {
	if in.all || src.refused == nil {
		src.Feed.refused = map[catalog.ServiceName]string{}
	}
	for name := range in.names {
		delete(src.refused, name)
	}
	sets := in.filter(src.latest.Sets)
	owned := make([]*catalog.EndpointSet, 0, len(sets))
	for _, set := range sets {
		switch other := stored[set.Service]; {
		case other != nil && other.Source != src.Origin:
			src.refused[set.Service] = fmt.Sprintf("service %s of the %s is owned by source %q in cluster %s; delete it there, or leave it out here", set.Service, src.Origin, other.Source, set.Cluster)
		case len(set.Endpoints) > maxSetEndpoints:
			src.refused[set.Service] = fmt.Sprintf("service %s has %d endpoints in cluster %s; expected at most %d", set.Service, len(set.Endpoints), set.Cluster, maxSetEndpoints)
		default:
			owned = append(owned, set)
		}
	}
	return owned
}

// refusal returns the reason for the first service that cannot be published, or "".
func (f *Feed) refusal() string {
	if len(f.refused) == 0 {
		return ""
	}
	return f.refused[slices.MinFunc(slices.Collect(maps.Keys(f.refused)), catalog.ServiceName.Compare)]
}

// describe records the state of the sources once all have reported, and returns whether it is recorded.
func (p *Publisher) describe(ctx context.Context, tenure uint64, sources []sourceState) bool {
	cluster, _ := p.lease()
	current := describe(cluster, sources)
	if cluster.SourceError == current.fault && slices.Equal(cluster.Prefixes, current.prefixes) {
		return true
	}
	if p.mayBeStale {
		return false
	}
	if err := p.Ledger.DescribeCluster(ctx, p.Self.Cluster, tenure, current.prefixes, current.fault, current.since); err != nil {
		p.Log.Warn("could not record the state of the source; trying again", "cluster", p.Self.Cluster, "error", err)
		return false
	}
	if current.fault != "" && current.fault != cluster.SourceError {
		p.Log.Warn("a source of the cluster has a problem; its published services are kept", "cluster", p.Self.Cluster, "reason", current.fault)
	}
	return true
}

// publish writes the unshared changes of one source, and reports whether that succeeded. sharedDone is true if
// its other changes are written.
func (p *Publisher) publish(ctx context.Context, tenure uint64, src sourceState, todo plan, sharedDone bool) bool {
	if !todo.unshared.Empty() {
		if p.mayBeStale {
			return false
		}
		if err := p.Ledger.PutSets(ctx, p.Self.Cluster, src.Origin, tenure, todo.unshared); err != nil {
			p.Log.Warn("could not publish the services; trying again", "cluster", p.Self.Cluster, "source", src.Origin, "error", err)
			return false
		}
	}
	written := todo.unshared
	if sharedDone {
		written = todo.all
	}
	if !written.Empty() {
		isTakeover := src.publishedTenure != tenure
		p.auditChange(ctx, src.Origin, summarize(written, todo.view), isTakeover)
	}
	if sharedDone {
		src.publishedTenure = tenure
	}
	return true
}

// changes returns the writes that turn the source's published sets into desired. It withdraws nothing while
// the source is incomplete.
func (src sourceState) changes(stored setsByService, desired []*catalog.EndpointSet) source.Changes {
	var published []catalog.EndpointSet
	next := make([]catalog.EndpointSet, 0, max(0, len(desired)-len(stored)))
	same := make(map[*catalog.EndpointSet]bool, min(len(stored), len(desired)))
	for _, reported := range desired {
		old := stored[reported.Service]
		if set := src.toPublish(*reported, old); old != nil && isUnchanged(set, old) {
			same[old] = true // left out, so that comparing all services copies none of them
		} else {
			next = append(next, set)
		}
	}
	for _, set := range stored {
		if set.Source == src.Origin && !same[set] {
			published = append(published, *set)
		}
	}
	changes := source.Diff(published, next, time.Now().UTC())
	if src.latest.Unfinished || src.latest.Unlisted != "" {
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
func (src sourceState) toPublish(set catalog.EndpointSet, published *catalog.EndpointSet) catalog.EndpointSet {
	set = hostnames.KeepAddresses(set, published)
	if src.latest.Unfinished && (published == nil || !isUnchanged(set, published)) {
		set = source.Outlast(set, published, maxSetEndpoints) // keeps the endpoints that a half-written file may lack
	}
	return keepPublishedHealth(withNewPodsStarting(set, published), published)
}

// keepPublishedHealth returns the reported set, in which the endpoints that are already published have their stored health.
// Their current health travels by gossip, and must not cause a write of the whole set.
func keepPublishedHealth(reported catalog.EndpointSet, published *catalog.EndpointSet) catalog.EndpointSet {
	if published == nil || reported.Check != nil || published.Check != nil {
		return reported
	}
	indexOf := endpointFinder(published.Endpoints)
	copied := false
	for i := range reported.Endpoints {
		j := indexOf(i, &reported.Endpoints[i])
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
