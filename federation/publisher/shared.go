package publisher

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source"
	"github.com/federator/federator/source/setmerge"
)

// These limits apply to one write of merged sets. They are lower than the limits of a Raft command, because machines choose the size of
// their endpoints and ports.
const (
	maxMergedSets      = 100
	maxMergedEndpoints = 2000
)

// sharing holds the services that machines, or several sources, contribute to, for one round of publishing.
//
// A service with endpoints from the services file and from machines is stored as one set. If the file were compared with that
// set, it would seem to delete the machines' endpoints. So include splits the set into one part for each source, viewOf shows a
// source only its own part, absorb applies the source's changes to that part, and merge joins the parts for writing.
type sharing struct {
	stored setsByService // the published sets in scope
	parts  map[catalog.ServiceName]setmerge.Parts
	// withKube is true if Kubernetes may add endpoints to the file's services. All replicas must support endpoint origins for that.
	withKube bool
}

// share finds the shared services in scope.
func (p *Publisher) share(stored setsByService, sources []sourceState, in scope) *sharing {
	s := &sharing{stored: stored, parts: map[catalog.ServiceName]setmerge.Parts{}, withKube: p.MergeKubernetes}
	for name, set := range stored {
		if setmerge.HasOrigins(set) { // it already has endpoints of a machine or of a second source
			s.include(name)
		}
	}
	for _, src := range sources {
		isMachine := src.Origin == setmerge.Machine
		mayMerge := s.withKube && (src.Origin == setmerge.File || src.Origin == setmerge.Kube)
		if isMachine || mayMerge {
			for _, set := range in.filter(src.latest.Sets) {
				if isMachine || hasOtherSource(src.Origin, set.Service, stored, sources) {
					s.include(set.Service)
				}
			}
		}
	}
	return s
}

func hasOtherSource(origin string, name catalog.ServiceName, stored setsByService, sources []sourceState) bool {
	if published := stored[name]; published != nil && published.Source != origin {
		return true
	}
	return slices.ContainsFunc(sources, func(src sourceState) bool {
		_, has := source.Find(src.latest.Sets, name)
		return has && src.Origin != origin
	})
}

// include marks a service as shared, and splits its published set by source. It skips sets of sources that cannot share.
func (s *sharing) include(name catalog.ServiceName) {
	published := s.stored[name]
	canShare := published == nil || setmerge.CanShare(published.Source)
	if s.parts[name] != nil || !canShare {
		return
	}
	parts := setmerge.Parts{}
	for _, origin := range []string{setmerge.File, setmerge.Kube, setmerge.Machine} {
		if part := setmerge.Part(published, origin); part != nil {
			parts[origin] = part
		}
	}
	s.parts[name] = parts
}

// viewOf returns the published sets as one source must see them: with only its own part of the services that it may share.
func (s *sharing) viewOf(origin string) setsByService {
	if len(s.parts) == 0 || !setmerge.CanShare(origin) {
		return s.stored
	}
	view := maps.Clone(s.stored)
	for name, parts := range s.parts {
		published := s.stored[name]
		ownedByOther := published != nil && published.Source != origin && published.Source != setmerge.Machine
		switch {
		case ownedByOther && origin != setmerge.Machine && !s.withKube: // no merging: the source must see the conflict
		case parts[origin] == nil:
			delete(view, name)
		default:
			view[name] = parts[origin]
		}
	}
	return view
}

// absorb applies a source's changes of shared services to their parts, and returns its other changes.
func (s *sharing) absorb(origin string, c source.Changes) (rest source.Changes) {
	if len(s.parts) == 0 || !setmerge.CanShare(origin) {
		return c
	}
	for i, set := range c.Upserts {
		if parts := s.parts[set.Service]; parts != nil {
			parts[origin] = &c.Upserts[i]
		} else {
			rest.Upserts = append(rest.Upserts, set)
		}
	}
	for _, key := range c.Deletes {
		if parts := s.parts[key.Service]; parts != nil {
			parts[origin] = nil
		} else {
			rest.Deletes = append(rest.Deletes, key)
		}
	}
	return rest
}

// merge returns the writes for the shared services, by the source of their sets. It reports the exports
// of Kubernetes that it leaves out. The lease keeper tells machines about their own conflicts.
func (s *sharing) merge(refuseKube func(catalog.ServiceName, string)) map[string]*source.Changes {
	writes := map[string]*source.Changes{setmerge.File: {}, setmerge.Kube: {}, setmerge.Machine: {}}
	for _, name := range slices.SortedFunc(maps.Keys(s.parts), catalog.ServiceName.Compare) {
		parts, published := s.parts[name], s.stored[name]
		if !s.withKube && parts[setmerge.File] != nil {
			delete(parts, setmerge.Kube) // without merging, the file wins
		}
		set, refused := setmerge.Merge(parts, published)
		if err := refused[setmerge.Kube]; err != nil {
			refuseKube(name, fmt.Sprintf("service %s of Kubernetes cannot be merged with that of the %s source: %v", name, set.Source, err))
		}
		switch {
		case set == nil && published != nil:
			writes[published.Source].Deletes = append(writes[published.Source].Deletes, published.SetKey)
		case set != nil && (published == nil || source.Compare(published, set) != source.Same):
			writes[set.Source].Upserts = append(writes[set.Source].Upserts, *set)
		}
	}
	return writes
}

// publishShared writes the merged sets, and reports whether that succeeded.
func (p *Publisher) publishShared(ctx context.Context, tenure uint64, writes map[string]*source.Changes) bool {
	for origin, all := range writes {
		for _, changes := range batches(*all) {
			if p.mayBeStale { // the catalog may date from before a restart, so a write could bring back removed endpoints
				return false
			}
			if err := p.Ledger.ReplaceSets(ctx, p.Self.Cluster, origin, tenure, changes); err != nil {
				p.Log.Warn("could not publish the services; trying again", "cluster", p.Self.Cluster, "source", origin, "error", err)
				return false
			}
		}
	}
	return true
}

func batches(c source.Changes) (out []source.Changes) {
	if len(c.Deletes) > 0 {
		out = append(out, source.Changes{Deletes: c.Deletes})
	}
	for rest := c.Upserts; len(rest) > 0; {
		n, endpoints := 1, len(rest[0].Endpoints)
		for n < min(len(rest), maxMergedSets) && endpoints+len(rest[n].Endpoints) <= maxMergedEndpoints {
			endpoints += len(rest[n].Endpoints)
			n++
		}
		out = append(out, source.Changes{Upserts: rest[:n]})
		rest = rest[n:]
	}
	return out
}
