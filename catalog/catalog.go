package catalog

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"
)

// ErrGap means that a delta does not follow the state it was applied to. The caller needs a snapshot of the region.
var ErrGap = errors.New("delta does not follow the known state of its region")

// Catalog is one replica's merged view of all regions. Raft, replication and gossip write to it, and DNS and xDS read it.
// All methods are safe for concurrent use. The catalog has no clock: callers pass the time.
type Catalog struct {
	region string

	mu sync.RWMutex
	// A change passes through these four parts in order; see [Catalog.settle]. Each part depends only on those before it.
	records  regionRecords
	objects  acceptedObjects
	services serviceTable
	composer composer

	overlays map[string]*overlay          // gossiped health changes that the region's log has not confirmed yet, by cluster
	probed   map[SetKey]map[string]Health // see [Catalog.SetProbed]
	reach    Reachability
	detours  map[string]Detour
	behind   bool // see [Catalog.SetBehind]

	silentClusters map[string]string // see [Catalog.SetSilentClusters]

	refusals  refusals // the exports that the rules forbid
	rules     *ExportRules
	ruleSpecs map[string]ExportRule // the specs from which rules was built
	cond      *Conditions
	drills    DrillStore
	policies  policyIndex
	access    accessStore
	defaults  defaultsStore
	gateways  gatewayIndex
	lanes     laneIndex

	repairs   atomic.Uint64
	now       time.Time
	wallClock wallClock
	watches   map[*Watch]struct{}
	journal   journal
}

// regionState is the latest state that one region published.
type regionState struct {
	version    Version
	partial    bool // see [Snapshot.Partial]
	records    map[RecordKey]*Record
	byKind     map[RecordKind]map[RecordKey]*Record // an index of records by kind, without endpoint sets and health tables
	localities map[Locality]int                     // the number of endpoints and replicas in each locality
	size       size
}

func newRegionState(v Version, records int) *regionState {
	return &regionState{
		version:    v,
		records:    make(map[RecordKey]*Record, records),
		byKind:     map[RecordKind]map[RecordKey]*Record{},
		localities: map[Locality]int{},
	}
}

// Reachability is the result of this replica's failure detection for the other regions.
type Reachability struct {
	Regions  map[string]Reach
	RTT      map[string]time.Duration
	Isolated bool
}

// cannotConfirm reports whether the services of another region are stale.
func (r *Reachability) cannotConfirm(region string) bool {
	return r.Isolated || r.Regions[region] == ControlPlaneLost || r.Regions[region] == Out
}

// New returns an empty catalog for a replica in the given region. Registry and trust records
// are accepted only from the authority region. Drills have no effect in it.
func New(region, authority string) *Catalog { return NewWithDrills(region, authority, noDrills{}) }

// NewWithDrills is like [New], for a catalog whose conditions follow the drills.
func NewWithDrills(region, authority string, drills DrillStore) *Catalog {
	c := &Catalog{
		drills:    drills,
		region:    region,
		records:   regionRecords{region: region, authority: authority, nextAuthority: authority, regions: map[string]*regionState{}},
		services:  serviceTable{entries: map[ServiceName]*serviceEntry{}, byCluster: servicesByCluster{}},
		overlays:  map[string]*overlay{},
		probed:    map[SetKey]map[string]Health{},
		refusals:  newRefusals(),
		rules:     NewExportRules(nil),
		ruleSpecs: map[string]ExportRule{},
		cond:      &Conditions{},
		policies:  newPolicyIndex(),
		access:    newAccessStore(),
		watches:   map[*Watch]struct{}{},
	}
	c.objects = acceptedObjects{objects: newObjects(), records: &c.records}
	c.cond = c.buildConditions(&dirty{everyObject: true})
	c.composer = composer{
		records:  &c.records,
		objects:  &c.objects,
		services: &c.services,
		rules:    c.rules,
		cond:     c.cond,
		traffic:  newTrafficIndex(),
		rollouts: newRolloutIndex(),
		breakers: breakerIndex{},
		demand:   map[ServiceName][]Demand{},
	}
	c.composer.primaries.confirmed.All = true
	return c
}

// advanceTime advances the catalog's time, and never sets it back. Callers read the clock before
// they acquire the lock, so times arrive out of order. A drill would otherwise count the
// interval between them twice.
func (c *Catalog) advanceTime(now time.Time) {
	if now.After(c.now) {
		c.now = now
	}
}

func (st *regionState) record(k RecordKey) *Record {
	if st == nil {
		return nil
	}
	return st.records[k]
}

// setRecord returns the record of a kind that belongs to a set, or nil. It does not allocate the key.
func (st *regionState) setRecord(kind RecordKind, k SetKey) *Record {
	if st == nil {
		return nil
	}
	b := append(make([]byte, 0, 272), kind...) // large enough for the longest key, so that it stays on the stack
	for _, part := range [...]string{k.Cluster, k.Service.Namespace, k.Service.Name} {
		b = append(append(b, '/'), part...)
	}
	return st.records[RecordKey(b)]
}

func (st *regionState) take(k RecordKey) *Record {
	if st == nil {
		return nil
	}
	r := st.records[k]
	delete(st.records, k)
	return r
}

// Apply applies one change to a region. A change that is already contained is
// ignored; one whose predecessor is missing returns [ErrGap] and changes nothing.
func (c *Catalog) Apply(d Delta, now time.Time) error {
	c.verifyAhead(d.Region, d.Upserts)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.advanceTime(now)
	st := c.records.regions[d.Region]
	if st == nil {
		return ErrGap
	}
	if d.Version.Compare(st.version) <= 0 {
		return nil
	}
	if d.Version.Epoch != st.version.Epoch || d.Version.Seq != st.version.Seq+1 {
		return ErrGap
	}
	dirty := newDirty()
	for _, k := range d.Deletes {
		if old := st.records[k]; old != nil {
			c.replace(d.Region, k, old, nil, dirty)
		}
	}
	for i := range d.Upserts {
		r, k := new(d.Upserts[i]), d.Upserts[i].Key() // a copy, so that the delta can be freed
		c.replace(d.Region, k, st.records[k], r, dirty)
	}
	st.version = d.Version
	c.settle(dirty)
	return nil
}

// Forget drops everything known of a region, as when it was removed.
func (c *Catalog) Forget(region string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	st := c.records.regions[region]
	if st == nil {
		return
	}
	delete(c.reach.Regions, region)
	dirty := newDirty()
	for k, r := range st.records {
		c.replace(region, k, r, nil, dirty)
	}
	delete(c.records.regions, region)
	dirty.conditions = true
	dirty.ownership = region == c.records.authority
	dirty.everyObject = true
	c.settle(dirty)
}

// SetReachability records the result of failure detection.
func (c *Catalog) SetReachability(r Reachability, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.advanceTime(now)
	old := c.reach
	c.reach = Reachability{Regions: maps.Clone(r.Regions), RTT: maps.Clone(r.RTT), Isolated: r.Isolated}
	dirty := newDirty()
	dirty.roundTrips = true
	dirty.conditions = old.Isolated != r.Isolated
	for name := range c.records.regions {
		if old.Regions[name] != r.Regions[name] {
			dirty.conditions = true
		}
		if old.cannotConfirm(name) != r.cannotConfirm(name) && name != c.region {
			c.services.touchRegion(name, dirty)
		}
	}
	c.settle(dirty)
}

// SetDetours replaces [Conditions.Detours]. The caller must not change the map afterwards.
func (c *Catalog) SetDetours(detours map[string]Detour) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.detours = detours
	dirty := newDirty()
	dirty.conditions = true
	c.settle(dirty)
}

// SetBehind records whether this replica lags behind its region's log. While it does, the region's backends are stale.
func (c *Catalog) SetBehind(behind bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.behind == behind {
		return
	}
	c.behind = behind
	dirty := newDirty()
	c.services.touchRegion(c.region, dirty)
	c.settle(dirty)
}

// Unreached is the result of a probe that got no connection. Readers of the catalog see it as [Unhealthy]; see [Backend.LastKnown].
const Unreached Health = 255

// SetProbed records the results of this replica's own probes of an unreachable region's
// endpoints. An empty map clears them.
// The health may also be [Unreached].
func (c *Catalog) SetProbed(k SetKey, health map[string]Health) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if maps.Equal(c.probed[k], health) {
		return
	}
	if len(health) == 0 {
		delete(c.probed, k)
	} else {
		c.probed[k] = maps.Clone(health)
	}
	dirty := newDirty()
	c.services.touchSet(k, dirty)
	c.settle(dirty)
}

// Version returns the version of a region's known state, or the zero Version if the region is unknown.
func (c *Catalog) Version(region string) Version {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if st := c.records.regions[region]; st != nil {
		return st.version
	}
	return Version{}
}

// Snapshot returns a copy of everything known of a region.
func (c *Catalog) Snapshot(region string) (Snapshot, bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	st := c.records.regions[region]
	if st == nil {
		return Snapshot{}, false
	}
	s := Snapshot{Region: region, Version: st.version, Partial: st.partial, Records: make([]Record, 0, len(st.records))}
	for _, k := range slices.Sorted(maps.Keys(st.records)) {
		s.Records = append(s.Records, *st.records[k])
	}
	return s, true
}

// Partial reports whether the known state of a region lacks fields; see [Snapshot.Partial].
func (c *Catalog) Partial(region string) bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	st := c.records.regions[region]
	return st != nil && st.partial
}

// Service returns the merged service, or nil if no cluster exports it.
func (c *Catalog) Service(name ServiceName) *Service {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.services.served(name)
}

// Services returns all merged services ordered by name.
func (c *Catalog) Services() []*Service {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return servedOf(c.services.orderedEntries())
}

// ServicesIn returns the part of [Catalog.Services] that is in one namespace.
func (c *Catalog) ServicesIn(namespace string) []*Service {
	c.mu.RLock()
	defer c.mu.RUnlock()
	entries := c.services.orderedEntries()
	entries = entries[sort.Search(len(entries), func(i int) bool { return entries[i].name.Namespace >= namespace }):]
	return servedOf(entries[:sort.Search(len(entries), func(i int) bool { return entries[i].name.Namespace > namespace })])
}

func servedOf(entries []*serviceEntry) []*Service {
	services := slices.Grow([]*Service(nil), len(entries))
	for _, e := range entries {
		if e.served != nil {
			services = append(services, e.served)
		}
	}
	return services
}

// Conditions returns the current inputs of resolutions other than the services.
func (c *Catalog) Conditions() *Conditions {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.cond
}

// Records calls yield with every record of one kind that the region published, in key order, until yield returns false.
func (c *Catalog) Records(region string, kind RecordKind, yield func(*Record) bool) {
	c.mu.RLock()
	st := c.records.regions[region]
	var records []keyedRecord
	if st != nil {
		records = st.ofKind(kind)
	}
	c.mu.RUnlock()
	slices.SortFunc(records, func(a, b keyedRecord) int { return cmp.Compare(a.key, b.key) })
	for _, r := range records {
		if !yield(r.record) {
			return
		}
	}
}

type keyedRecord struct {
	key    RecordKey
	record *Record
}

func (st *regionState) ofKind(kind RecordKind) []keyedRecord {
	candidates := st.byKind[kind]
	records := make([]keyedRecord, 0, len(candidates))
	if kind == RecordSet || kind == RecordHealth {
		candidates = st.records
	}
	for k, r := range candidates {
		if k.Kind() == kind {
			records = append(records, keyedRecord{k, r})
		}
	}
	return records
}

// Known returns the names of the regions whose state is held, in order.
func (c *Catalog) Known() []string {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return slices.Sorted(maps.Keys(c.records.regions))
}
