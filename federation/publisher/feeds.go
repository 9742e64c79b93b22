package publisher

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source"
	"github.com/federator/federator/source/setmerge"
)

// maxPrefixes limits the client networks of a cluster, and maxSourceError the bytes of a source's error. The
// region's Raft state has matching limits.
const (
	maxPrefixes    = 4096
	maxSourceError = 1000
)

// Feed is one source of the cluster's services, such as the file or Kubernetes, with what the publisher remembers of it.
//
// An update can be incomplete in four ways. It is NoServices if it has no list of services, Unlisted if it lists only some,
// Unfinished while a file is being written, and Unplaced if its client networks are unknown. What it lacks stays published.
type Feed struct {
	Origin string // the source's name, as stored in its sets
	Source source.Source
	latest *source.Update // the last update, perhaps an error; guarded by Publisher.mu
	good   *source.Update // the last update without an error; guarded by Publisher.mu
	// deferred holds the services that were compared while the source was unfinished, such as a half-written file.
	// Nothing is removed in that state, so they must be compared again afterwards. Publisher.mu guards it.
	deferred scope

	// Only [Publisher.Run] uses the following fields.
	refused             map[catalog.ServiceName]string // the services that cannot be published, with the reason
	publishedTenure     uint64                         // the tenure in which this replica last published the source
	example             catalog.ServiceName            // the published service that [Publisher.hasNothingPublished] found last
	hadNothingPublished bool                           // the last result of that method
}

// diff is the difference that an update of a source makes.
type diff struct {
	healthChanged  []*catalog.EndpointSet // the sets whose health may have changed
	services       scope                  // the services that changed in any way
	needsReconcile bool                   // more than health has changed
}

// store keeps an update, and returns what it changes. At first, and after an error, every service counts as changed.
func (f *Feed) store(u *source.Update) diff {
	before := f.good
	recovered := f.latest == nil || f.latest.Err != nil
	f.latest = u
	if u.Err != nil {
		return diff{needsReconcile: true}
	}
	f.good = u
	// A NoServices or Unlisted update has no complete list of services, so removals were held back. They may be due now.
	if recovered || before.NoServices != u.NoServices || before.Unlisted != u.Unlisted {
		f.deferred = scope{}
		return diff{healthChanged: u.Sets, services: everything(), needsReconcile: true}
	}
	d := diffSets(before.Sets, u.Sets)
	networksChanged := before.Unplaced != u.Unplaced || !slices.Equal(before.Prefixes, u.Prefixes)
	d.needsReconcile = d.needsReconcile || networksChanged
	if before.Unfinished && !u.Unfinished {
		d.services.add(f.deferred)
		d.healthChanged = d.services.filter(u.Sets)
		d.needsReconcile = true
		f.deferred = scope{}
	}
	return d
}

// diffSets compares two states of a source. Both are sorted by service, and sources reuse the pointers of unchanged sets.
func diffSets(old, next []*catalog.EndpointSet) (d diff) {
	for _, set := range next {
		if len(old) > 0 && old[0] == set {
			old = old[1:]
			continue
		}
		for len(old) > 0 && old[0].Service.Compare(set.Service) < 0 {
			d.addRemoved(old[0])
			old = old[1:]
		}
		difference := source.Membership // more than health differs, as it does for a new service
		if len(old) > 0 && old[0].Service == set.Service {
			difference = source.Compare(old[0], set)
			old = old[1:]
		}
		if difference != source.Same {
			d.healthChanged = append(d.healthChanged, set)
			d.services.include(set.Service)
		}
		d.needsReconcile = d.needsReconcile || difference == source.Membership
	}
	for _, set := range old {
		d.addRemoved(set)
	}
	return d
}

func (d *diff) addRemoved(set *catalog.EndpointSet) {
	d.services.include(set.Service)
	d.needsReconcile = true
}

// healthChanges returns the published endpoints whose health in the source differs from the catalog. It skips
// endpoints with a health check, which the prober decides, those of other sources, and new endpoints, whose health is in the set.
func healthChanges(origin string, reported *catalog.EndpointSet, published *catalog.Backend) []catalog.HealthChange {
	isProbed := reported.Check != nil || published.Set.Source == origin && (published.Set.Check != nil || published.Set.HasDefaultCheck())
	if isProbed {
		return nil
	}
	var changes []catalog.HealthChange
	indexOf := endpointFinder(published.Set.Endpoints)
	for i := range reported.Endpoints {
		e := &reported.Endpoints[i]
		j := indexOf(i, e)
		if j >= 0 && published.Reported(j) != e.Health && setmerge.SourceOf(published.Set, &published.Set.Endpoints[j]) == origin {
			changes = append(changes, catalog.HealthChange{Service: reported.Service, Endpoint: e.ID, Health: e.Health})
		}
	}
	return changes
}

// endpointFinder returns a function that finds the index of an endpoint by id and address, or -1. It tries hint first.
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
	latest, good     *source.Update
	nothingPublished bool // no service of the source is published; needed only if latest is an error or NoServices
}

// description is what the cluster's record in Raft says about its sources: their client networks and their problems.
type description struct {
	prefixes []catalog.ClientPrefix
	fault    string    // the problems of all sources, or ""
	since    time.Time // when the oldest problem began
}

// fault returns the source's problem, or "". A file without a services key (NoServices) is fine if none of it is published.
func (src *sourceState) fault() string {
	switch {
	case src.latest.Err != nil && src.nothingPublished:
		return src.latest.Err.Error() + "; there is nothing to keep: no service of it is published"
	case src.latest.Err != nil:
		return src.latest.Err.Error()
	case src.latest.NoServices != "" && !src.nothingPublished:
		return src.latest.NoServices
	case src.latest.Unlisted != "":
		return src.latest.Unlisted
	}
	return src.refusal()
}

// describe combines the states of the sources. A source's client networks are kept while it is unreadable or incomplete.
func describe(cluster catalog.Cluster, sources []sourceState) description {
	var d description
	var faults []string
	known := map[netip.Prefix]bool{}
	allRead := true        // every source has had an update without an error
	keepPublished := false // a source may list only some of its client networks
	add := func(prefixes []catalog.ClientPrefix) {
		for _, p := range prefixes {
			if !known[p.Prefix] && len(d.prefixes) < maxPrefixes {
				known[p.Prefix] = true
				d.prefixes = append(d.prefixes, p)
			}
		}
	}
	for _, src := range sources {
		if fault := src.fault(); fault != "" {
			faults = append(faults, fault)
			if since := src.latest.StaleSince; !since.IsZero() && (d.since.IsZero() || since.Before(d.since)) {
				d.since = since
			}
		}
		if src.good == nil {
			allRead = false
			continue
		}
		keepPublished = keepPublished || src.good.Unfinished || src.good.Unplaced
		add(src.good.Prefixes)
	}
	if keepPublished {
		add(cluster.Prefixes)
	}
	if !allRead {
		d.prefixes = cluster.Prefixes
	}
	d.fault = strings.Join(faults, "; ")
	if len(d.fault) > maxSourceError {
		d.fault = strings.ToValidUTF8(d.fault[:maxSourceError], "") + "..."
	}
	return d
}
