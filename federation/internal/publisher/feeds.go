package publisher

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/machine/setmerge"
	"github.com/federator/federator/source"
)

// maxPrefixes limits the client networks of a cluster, and maxSourceError the bytes of a source's error. The
// region's Raft state has matching limits.
const (
	maxPrefixes    = 4096
	maxSourceError = 1000
)

// Feed is one source of the cluster, with its last update. The publisher's lock guards it.
type Feed struct {
	Origin string // the source's name, as stored in its sets
	Source source.Source
	latest *source.Update // its last update, perhaps an error
	good   *source.Update // the last update that was no error
	// refused says, by service, why it cannot be published. Only [Publisher.Run] uses it.
	refused map[catalog.ServiceName]string
	// publishedTerm is the term in which this replica last published the source. Only
	// [Publisher.Run] uses it.
	publishedTerm uint64
	// deferred holds the services that were compared while the source was unfinished. Their
	// removals may still be due.
	deferred scope
	// example and hadNothingPublished are what [Publisher.hasNothingPublished] found last. Only [Publisher.Run] uses them.
	example             catalog.ServiceName
	hadNothingPublished bool
}

// diff is the difference that an update of a source makes.
type diff struct {
	healthChanged  []*catalog.EndpointSet // the sets whose health may have changed
	in             scope                  // the services that changed in any way
	needsReconcile bool                   // more than health has changed
}

// note stores an update. The first update, and one after an error, count as entirely changed.
func (f *Feed) note(u *source.Update) diff {
	before := f.good
	recovered := f.latest == nil || f.latest.Err != nil
	f.latest = u
	if u.Err != nil {
		return diff{needsReconcile: true}
	}
	f.good = u
	if recovered || before.Silent != u.Silent || before.Unlisted != u.Unlisted { // removals that were held back may be due now
		f.deferred = scope{}
		return diff{healthChanged: u.Sets, in: everything(), needsReconcile: true}
	}
	n := diffSets(before.Sets, u.Sets)
	n.needsReconcile = n.needsReconcile || before.Unplaced != u.Unplaced || !slices.Equal(before.Prefixes, u.Prefixes)
	if before.Unfinished && !u.Unfinished {
		n.in.add(f.deferred)
		n.healthChanged, n.needsReconcile, f.deferred = n.in.of(u.Sets), true, scope{}
	}
	return n
}

// diffSets compares two states of a source. Both are ordered by service, and sources
// keep the sets that did not change.
func diffSets(old, next []*catalog.EndpointSet) (n diff) {
	for _, set := range next {
		if len(old) > 0 && old[0] == set {
			old = old[1:]
			continue
		}
		for len(old) > 0 && old[0].Service.Compare(set.Service) < 0 {
			n.gone(old[0])
			old = old[1:]
		}
		difference := source.Membership
		if len(old) > 0 && old[0].Service == set.Service {
			difference = source.Compare(old[0], set)
			old = old[1:]
		}
		if difference != source.Same {
			n.healthChanged = append(n.healthChanged, set)
			n.in.include(set.Service)
		}
		n.needsReconcile = n.needsReconcile || difference == source.Membership
	}
	for _, set := range old {
		n.gone(set)
	}
	return n
}

func (n *diff) gone(set *catalog.EndpointSet) {
	n.in.include(set.Service)
	n.needsReconcile = true
}

// healthChanges returns the published endpoints whose health in the source differs from the catalog. It skips
// endpoints with a health check, which the prober decides, those of other sources, and new endpoints, whose health is in the set.
func healthChanges(origin string, reported *catalog.EndpointSet, published *catalog.Backend) []catalog.HealthChange {
	if reported.Check != nil || published.Set.Check != nil && published.Set.Source == origin {
		return nil
	}
	var changes []catalog.HealthChange
	at := endpointFinder(published.Set.Endpoints)
	for i := range reported.Endpoints {
		e := &reported.Endpoints[i]
		j := at(i, e)
		if j >= 0 && published.Health[j] != e.Health && setmerge.SourceOf(published.Set, &published.Set.Endpoints[j]) == origin {
			changes = append(changes, catalog.HealthChange{Service: reported.Service, Endpoint: e.ID, Health: e.Health})
		}
	}
	return changes
}

// endpointFinder finds the index of an endpoint by id and address; -1 if there is none. Most are
// at the hinted index.
func endpointFinder(endpoints []catalog.Endpoint) func(hint int, e *catalog.Endpoint) int {
	var byID map[string]int
	return func(hint int, e *catalog.Endpoint) int {
		j, ok := hint, hint < len(endpoints) && endpoints[hint].ID == e.ID
		if !ok {
			if byID == nil {
				byID = make(map[string]int, len(endpoints))
				for k := range endpoints {
					byID[endpoints[k].ID] = k
				}
			}
			j, ok = byID[e.ID]
		}
		if !ok || endpoints[j].Address != e.Address {
			return -1
		}
		return j
	}
}

// sourceState is a snapshot of a feed, taken under the lock.
type sourceState struct {
	*Feed
	latest, good *source.Update
	// nothingPublished is true if nothing of the source is published. It is set only if the source has reported no
	// services.
	nothingPublished bool
}

// description is what is recorded of the sources of a cluster.
type description struct {
	prefixes []catalog.ClientPrefix
	fault    string
	since    time.Time
}

// fault returns the source's problem, or "". A source that has reported nothing and has nothing published is
// not a problem.
func (w *sourceState) fault() string {
	switch {
	case w.latest.Err != nil && w.nothingPublished:
		return w.latest.Err.Error() + "; there is nothing to keep: no service of it is published"
	case w.latest.Err != nil:
		return w.latest.Err.Error()
	case w.latest.Silent != "" && !w.nothingPublished:
		return w.latest.Silent
	case w.latest.Unlisted != "":
		return w.latest.Unlisted
	}
	return w.refusal()
}

// describe combines the states of the sources. A source's client networks are kept while it is unreadable or
// incomplete.
func describe(cluster catalog.Cluster, sources []sourceState) description {
	var d description
	var faults []string
	known := map[netip.Prefix]bool{}
	complete, keepPublished := true, false
	add := func(prefixes []catalog.ClientPrefix) {
		for _, p := range prefixes {
			if !known[p.Prefix] && len(d.prefixes) < maxPrefixes {
				known[p.Prefix] = true
				d.prefixes = append(d.prefixes, p)
			}
		}
	}
	for _, w := range sources {
		if fault := w.fault(); fault != "" {
			faults = append(faults, fault)
			if since := w.latest.StaleSince; !since.IsZero() && (d.since.IsZero() || since.Before(d.since)) {
				d.since = since
			}
		}
		if w.good == nil {
			complete = false
			continue
		}
		keepPublished = keepPublished || w.good.Unfinished || w.good.Unplaced
		add(w.good.Prefixes)
	}
	if keepPublished {
		add(cluster.Prefixes)
	}
	if !complete {
		d.prefixes = cluster.Prefixes
	}
	d.fault = strings.Join(faults, "; ")
	if len(d.fault) > maxSourceError {
		d.fault = strings.ToValidUTF8(d.fault[:maxSourceError], "") + "..."
	}
	return d
}
