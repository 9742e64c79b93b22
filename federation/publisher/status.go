package publisher

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
)

// SourceStatus is a problem with a source on this replica, such as an outdated services file. The region's state does not show
// it, because only the cluster's owner publishes. It would take effect if this replica became the owner.
type SourceStatus struct {
	Origin string
	// Fault says why the source cannot be read here, and Since when that began.
	Fault string
	Since time.Time
	// Missing is set if the cluster publishes a services file and this replica has none.
	Missing bool
	// Difference is what this replica would change if it became the owner, and Networks whether
	// it would change the client networks.
	Difference Difference
	Networks   bool
}

// faultPrefix is how much of a fault is looked for in the cluster's record, which truncates it.
const faultPrefix = 200

// SourceProblems compares the sources of this replica with what its cluster has published.
func (p *Publisher) SourceProblems() []SourceStatus {
	cluster, replicas := p.lease()
	published := sync.OnceValue(p.Published) // a healthy source does not need them
	publishes := func(origin string) bool {
		return slices.ContainsFunc(published(), func(b catalog.Backend) bool { return b.Set.Source == origin })
	}
	var out []SourceStatus
	hasFile := slices.ContainsFunc(p.Feeds, func(f *Feed) bool { return f.Origin == fileOrigin })
	if !hasFile && len(candidates(p.Self.Cluster, replicas)) > 1 && publishes(fileOrigin) { // the cluster has several replicas
		out = append(out, SourceStatus{Origin: fileOrigin, Missing: true})
	}
	_, isOwner := p.ownership()
	for _, src := range p.copyFeeds() {
		src.nothingPublished = (src.latest.Err != nil || src.latest.NoServices != "") && !publishes(src.Origin)
		status := SourceStatus{Origin: src.Origin}
		fault := src.fault()
		isRecorded := strings.Contains(cluster.SourceError, fault[:min(len(fault), faultPrefix)])
		switch {
		case fault != "" && !isRecorded:
			status.Fault, status.Since = fault, src.latest.StaleSince
		// Compare a non-owner's file with what is published. Skip that without a leader, because edits cannot be published then.
		case fault == "" && src.Origin == fileOrigin && !isOwner && p.HaveLeader():
			status.Difference = p.difference(src, published())
			status.Networks = p.networksDiffer(src, cluster)
		}
		if status.Fault != "" || status.Networks || status.Difference.String() != "" {
			out = append(out, status)
		}
	}
	return out
}

// copyFeeds returns the state of the sources that have been read. It shares nothing that [Publisher.Run] modifies.
func (p *Publisher) copyFeeds() (out []sourceState) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, f := range p.Feeds {
		if f.latest != nil {
			out = append(out, sourceState{Feed: &Feed{Origin: f.Origin}, latest: f.latest, good: f.good})
		}
	}
	return out
}

// difference returns what this replica would publish of a source if it became the owner.
func (p *Publisher) difference(src sourceState, published []catalog.Backend) Difference {
	if !src.latest.SaysServices() { // the source has no valid list of services
		return Difference{}
	}
	// Several sources can contribute to one service, so compare this source only with its own part of the published sets.
	view := p.share(setsByName(published), []sourceState{src}, everything()).viewOf(src.Origin)
	return summarize(src.changes(view, src.ownedSets(view, everything())), view)
}

// networksDiffer reports whether the client networks of a source are not the published ones.
func (p *Publisher) networksDiffer(src sourceState, cluster catalog.Cluster) bool {
	published := make(map[catalog.ClientPrefix]bool, len(cluster.Prefixes))
	for _, prefix := range cluster.Prefixes {
		published[prefix] = true
	}
	local := describe(cluster, []sourceState{src}).prefixes
	if slices.ContainsFunc(local, func(prefix catalog.ClientPrefix) bool { return !published[prefix] }) {
		return true
	}
	// Additional published networks are a difference only with a single source. Otherwise they may be another source's.
	return len(p.Feeds) == 1 && len(local) != len(published)
}
