package dns

import (
	"cmp"
	"math/bits"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/locality"
)

// Tally counts the answers of a [Server] since its start, for drill reports. Use [Tally.Since] for
// an interval. Counting continues while a tally is taken, so the last few answers may appear only
// in the next one.
type Tally struct {
	// Lookups counts the A, AAAA and SRV queries for services and their ports. Failed counts those
	// that got no record although the service exists. An empty AAAA answer for an IPv4 service, and
	// a truncated answer, are not failures.
	Lookups, Failed uint64
	// Explicit counts the queries for a pinned region or a single endpoint. Drills do not apply to
	// them, and no other field includes them.
	Explicit uint64
	// Named counts, by region, the answers that contain an endpoint of the region. SRV answers and
	// those of headless services include standby endpoints.
	Named map[string]uint64
	// Latency is the time that the server spent on UDP answers. Under load, it is measured for one answer in 64.
	Latency Histogram
}

// Since returns the counts from an older tally of the same server to this one.
func (t Tally) Since(older Tally) Tally {
	named := make(map[string]uint64, len(t.Named))
	for region, n := range t.Named {
		if n = subtractOrZero(n, older.Named[region]); n > 0 {
			named[region] = n
		}
	}
	for i := range t.Latency {
		t.Latency[i] = subtractOrZero(t.Latency[i], older.Latency[i])
	}
	t.Lookups = subtractOrZero(t.Lookups, older.Lookups)
	t.Failed = subtractOrZero(t.Failed, older.Failed)
	t.Explicit = subtractOrZero(t.Explicit, older.Explicit)
	t.Named = named
	return t
}

func subtractOrZero(n, by uint64) uint64 { return n - min(n, by) }

// Histogram counts durations. Bucket i covers [2^(i-1), 2^i) nanoseconds, and the last bucket also counts all longer ones.
type Histogram [36]uint64

// Quantile returns the upper bound of the bucket that holds the q-quantile, for q from 0 to 1. It is 0 for an empty histogram.
func (h *Histogram) Quantile(q float64) time.Duration {
	var all, sum uint64
	for _, n := range h {
		all += n
	}
	for i, n := range h {
		sum += n
		if n > 0 && float64(sum) >= q*float64(all) {
			return time.Duration(1) << i
		}
	}
	return 0
}

func bucketOf(d time.Duration) int {
	return min(bits.Len64(uint64(max(0, d))), len(Histogram{})-1)
}

// Tally returns the counts so far. Its cost does not depend on the number of services.
func (s *Server) Tally() Tally {
	t := Tally{Named: map[string]uint64{}}
	all := *s.stats.Load()
	sets := s.tallyIndex.listRegionSets()
	for _, st := range all {
		t.Lookups += st.withoutEndpoints.Load()
		t.Failed += st.failed.Load()
		t.Explicit += st.explicit.Load()
		for i := range st.durations {
			t.Latency[i] += st.durations[i].Load()
		}
		for id, regions := range sets {
			first := st.byFirstRegionSet.get(id)
			t.Lookups += first
			if n := first + st.byRegionSet.get(id); n > 0 {
				for _, region := range regions {
					t.Named[region] += n
				}
			}
		}
	}
	return t
}

// TallyOf returns the lookups of one service so far, without their latency. An answer with randomly chosen endpoints of several
// regions counts once for each.
func (s *Server) TallyOf(service catalog.ServiceName) Tally {
	t := Tally{Failed: s.tallyIndex.failuresOf(service), Named: map[string]uint64{}}
	all := *s.stats.Load()
	entries := s.tallyIndex.list()
	regionSets := s.tallyIndex.listRegionSets()
	duplicates := Tally{Named: map[string]uint64{}}
	for id, c := range entries {
		if *c.service != service {
			continue
		}
		into := &t
		if c.wholeRegion { // counts the repeats of one answer within the region; see [tallyIndex]
			into = &duplicates
		}
		n := sum(all, id)
		into.Lookups += n
		for _, region := range regionSets[c.regionSet] {
			into.Named[region] += n
		}
	}
	t.Lookups += t.Failed
	return t.Since(duplicates)
}

// Named returns how many answers so far contained an endpoint of a scope.
//
// For a cluster, the result is an upper bound. An answer with two of its zones may count twice, and an answer with a
// locality that several clusters share counts for each of them. A scope that a drill has removed completely is in no answer,
// so its count does not grow.
func (s *Server) Named(scope catalog.Scope) uint64 {
	var n, duplicates uint64
	all := *s.stats.Load()
	for id, c := range s.tallyIndex.list() {
		switch {
		case !c.within(&scope):
		case c.wholeRegion: // counts the repeats of one answer within the region; see [tallyIndex]
			duplicates += sum(all, id)
		default:
			n += sum(all, id)
		}
	}
	return subtractOrZero(n, duplicates)
}

// maxCounters limits the counters. Beyond it, services share counters.
const maxCounters = chunks * chunkSize

// tallyIndex assigns a counter ID to each locality and region of each service. IDs are never released,
// so counts never decrease.
//
// Most answers contain one locality, or always the same set, and increment one counter. An answer
// with randomly chosen localities increments the counter of each. It also increments the counter of
// a region for every additional locality of that region. [Server.Named] subtracts that counter,
// so that the answer counts once.
//
// An answer also increments the counter of its set of regions. All services share those counters,
// so that [Server.Tally], which runs every second, has few to read.
type tallyIndex struct {
	mu      sync.Mutex
	ids     map[tallyEntry]uint32
	entries []tallyEntry // by id; only appended to

	// The entries share their parts, because a service has several, and most services are in the same localities.
	services map[catalog.ServiceName]*catalog.ServiceName
	areas    map[areaKey]*tallyArea

	regionSetIDs map[string]uint32
	regionSets   [][]string // by ID; only appended to

	// failures counts the failed lookups of each service that has had any.
	failures map[catalog.ServiceName]uint64
}

func (c *tallyIndex) countFailure(service catalog.ServiceName) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.failures == nil {
		c.failures = map[catalog.ServiceName]uint64{}
	}
	c.failures[service]++
}

func (c *tallyIndex) failuresOf(service catalog.ServiceName) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.failures[service]
}

// tallyEntry describes one counter.
type tallyEntry struct {
	service *catalog.ServiceName
	*tallyArea
}

type areaKey struct {
	localities  string
	wholeRegion bool
}

// tallyArea is a region if wholeRegion is set, and otherwise the localities of an answer.
type tallyArea struct {
	localities  []tallyLocality // has exactly one element if wholeRegion is set
	wholeRegion bool
	regionSet   uint32
}

// tallyLocality is a locality, and the clusters that have endpoints in its answers.
type tallyLocality struct {
	catalog.Locality
	clusters []string
}

// within reports whether a counter belongs to the scope. A region's counter does only if the scope names no zone or cluster.
func (c tallyEntry) within(s *catalog.Scope) bool {
	widerThanScope := c.wholeRegion && (s.Zone != "" || s.Cluster != "")
	if widerThanScope || (s.Service != catalog.ServiceName{} && s.Service != *c.service) {
		return false
	}
	return slices.ContainsFunc(c.localities, func(at tallyLocality) bool {
		return at.Region == s.Region && (s.Zone == "" || s.Zone == at.Zone) &&
			(s.Cluster == "" || slices.Contains(at.clusters, s.Cluster))
	})
}

func (c *tallyArea) key() areaKey {
	b := make([]byte, 0, 128)
	for _, at := range c.localities {
		b = append(append(append(b, at.Region...), '/'), at.Zone...)
		for _, cluster := range at.clusters {
			b = append(append(b, ' '), cluster...)
		}
		b = append(b, ';')
	}
	return areaKey{string(b), c.wholeRegion}
}

// counterIDs holds the counter IDs of a locality and of its region, and the ID of its set of regions.
type counterIDs struct{ area, region, regionSet uint32 }

// counterIDs returns the ids for the endpoints that serve in a locality.
func (c *tallyIndex) counterIDs(service catalog.ServiceName, l *locality.Locality) counterIDs {
	var clusters []string
	for i := range l.Endpoints {
		if e := &l.Endpoints[i]; e.Weight > 0 && !slices.Contains(clusters, e.Cluster) {
			clusters = append(clusters, e.Cluster)
		}
	}
	slices.Sort(clusters)
	c.mu.Lock()
	defer c.mu.Unlock()
	region := catalog.Locality{Region: l.Region}
	wholeRegion := c.id(service, tallyArea{localities: []tallyLocality{{region, nil}}, wholeRegion: true})
	area := c.id(service, tallyArea{localities: []tallyLocality{{l.Locality, clusters}}})
	return counterIDs{area: area, region: wholeRegion, regionSet: c.entries[area].regionSet}
}

// combine returns the counters for answers that always contain all localities of a list. That is a
// single counter, unless too many exist already.
func (c *tallyIndex) combine(list []counterIDs) []counterIDs {
	if len(list) < 2 {
		return list
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	service := c.entries[list[0].area].service
	var combined tallyArea
	for _, n := range list {
		combined.localities = append(combined.localities, c.entries[n.area].localities...)
	}
	slices.SortFunc(combined.localities, func(a, b tallyLocality) int {
		return cmp.Or(a.Locality.Compare(b.Locality), slices.Compare(a.clusters, b.clusters))
	})
	if _, known := c.ids[tallyEntry{service, c.areas[combined.key()]}]; !known && len(c.entries) >= maxCounters-maxShared {
		return list
	}
	area := c.id(*service, combined)
	return []counterIDs{{area: area, regionSet: c.entries[area].regionSet}}
}

// id returns the ID of a counter. If too many exist, it returns one that all services share.
func (c *tallyIndex) id(service catalog.ServiceName, area tallyArea) uint32 {
	key := area.key()
	entry := tallyEntry{c.services[service], c.areas[key]}
	if id, ok := c.ids[entry]; ok {
		return id
	}
	switch {
	case len(c.entries) >= maxCounters:
		return maxCounters - 1 // even the shared IDs are used up, so the last counter takes the rest
	case len(c.entries) >= maxCounters-maxShared && service != catalog.ServiceName{}:
		return c.id(catalog.ServiceName{}, area) // the zero name stands for all services
	}
	if c.ids == nil {
		c.ids = map[tallyEntry]uint32{}
		c.services = map[catalog.ServiceName]*catalog.ServiceName{}
		c.areas = map[areaKey]*tallyArea{}
		c.regionSetIDs = map[string]uint32{}
	}
	if entry.service == nil {
		entry.service = new(service)
		c.services[service] = entry.service
	}
	if entry.tallyArea == nil {
		area.regionSet = c.regionSetID(area.localities)
		entry.tallyArea = new(area)
		c.areas[key] = entry.tallyArea
	}
	c.ids[entry] = uint32(len(c.entries))
	c.entries = append(c.entries, entry)
	return c.ids[entry]
}

// regionSetID returns the ID of the set of the localities' regions.
func (c *tallyIndex) regionSetID(localities []tallyLocality) uint32 {
	regions := make([]string, len(localities))
	for i := range localities {
		regions[i] = localities[i].Region
	}
	slices.Sort(regions)
	regions = slices.Compact(regions)
	key := strings.Join(regions, " ")
	id, ok := c.regionSetIDs[key]
	if !ok {
		id = uint32(len(c.regionSets))
		c.regionSetIDs[key] = id
		c.regionSets = append(c.regionSets, regions)
	}
	return id
}

func (c *tallyIndex) listRegionSets() [][]string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.regionSets
}

// maxShared is the number of counter IDs that are reserved for shared counters.
const maxShared = 8 * chunkSize

func (c *tallyIndex) list() []tallyEntry {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.entries
}

const (
	chunks    = 256
	chunkSize = 1024
)

// counters are one reader's counts, by counter ID. A chunk is made when it is needed.
type counters [chunks]atomic.Pointer[[chunkSize]atomic.Uint64]

func (c *counters) add(id uint32) {
	chunk := c[id/chunkSize].Load()
	if chunk == nil {
		c[id/chunkSize].CompareAndSwap(nil, new([chunkSize]atomic.Uint64))
		chunk = c[id/chunkSize].Load()
	}
	chunk[id%chunkSize].Add(1)
}

func (c *counters) get(id int) uint64 {
	if chunk := c[id/chunkSize].Load(); chunk != nil {
		return chunk[id%chunkSize].Load()
	}
	return 0
}

func sum(all []*stats, id int) (n uint64) {
	for _, st := range all {
		n += st.named.get(id)
	}
	return n
}

// tally counts an answer for a service.
// The answer's localities are found where it came from: a prepared listing, a headless service's table, or the random picks.
func (w *worker) tally(name node, t *table) {
	st := w.stats
	if name.kind == nodeEndpoint || name.pin != 0 { // the name selects one endpoint or one region
		st.explicit.Add(1)
		return
	}
	hasRecords, expectsRecords := w.an > 0, true
	switch qtype := w.q.qtype; {
	case qtype == typeSRV:
		expectsRecords = len(name.service.service.Ports) > 0
	case name.kind != nodeService || qtype != typeA && qtype != typeAAAA:
		return
	default:
		expectsRecords = hasRecords || name.service.expects(qtype)
	}
	switch {
	case hasRecords && (w.q.qtype == typeSRV || name.active): // SRV queries and names below active.ZONE get a prepared listing
		st.countAnswer(w.listed)
	case hasRecords && t.all != nil: // a headless service
		st.countAnswer(t.counters[familyIndex(w.q.qtype)])
	case hasRecords:
		st.countAnswer(w.picks.counters[:w.picks.sourceCount])
	default:
		st.withoutEndpoints.Add(1)
		if expectsRecords && w.flags&flagTC == 0 {
			st.failed.Add(1)
			w.s.tallyIndex.countFailure(name.service.service.Name)
		}
	}
}

// countAnswer counts an answer with endpoints of the listed localities.
func (st *stats) countAnswer(list []counterIDs) {
	for i, ids := range list {
		st.named.add(ids.area)
		switch {
		case i == 0: // this also counts the answer itself, which saves most answers an atomic operation
			st.byFirstRegionSet.add(ids.regionSet)
		case slices.ContainsFunc(list[:i], func(earlier counterIDs) bool { return earlier.region == ids.region }):
			st.named.add(ids.region) // a second locality of one region, which [Server.Named] subtracts
		default:
			st.byRegionSet.add(ids.regionSet)
		}
	}
}

func familyIndex(qtype uint16) int {
	if qtype == typeAAAA {
		return 1
	}
	return 0
}

// expects reports whether an address query should find a record: the service has endpoints of that family, or none at all.
func (p *prepared) expects(qtype uint16) bool {
	return p.families[familyIndex(qtype)] || p.families == [2]bool{}
}

// familiesOf reports whether a service has IPv4 and IPv6 endpoints, whatever their health.
func familiesOf(backends []catalog.Backend) (has [2]bool) {
	for i := range backends {
		if backends[i].Set == nil {
			continue
		}
		for j := range backends[i].Set.Endpoints {
			if a := backends[i].Set.Endpoints[j].Address.Unmap(); a.IsValid() {
				has[familyIndex(familyOf(a))] = true
			}
		}
	}
	return has
}
