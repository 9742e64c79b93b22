package state

import (
	"crypto/sha256"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
)

// The limits of a region's state.
const (
	// AuditLimit is how many audit entries are kept.
	AuditLimit = 10_000
	// dedupeLimit is how many command ids are remembered with their results.
	dedupeLimit = 2048
	// historyLimit is how many overwritten versions of one object are kept.
	historyLimit = 10
	// tokenLimit limits the number of tokens. Long-expired ones are evicted.
	tokenLimit            = 10_000
	droppedTombstoneLimit = 4096
	// ringDeltas and ringBytes limit the deltas that are kept for streams to resume from.
	ringDeltas = 4096
	ringBytes  = 32 << 20
)

// MaxClockSkew is how far ahead a clock may be and still be accepted.
const MaxClockSkew = 5 * time.Minute

// About describes the region.
type About struct {
	TrustDomain string `json:"trustDomain"`
	Region      string `json:"region"`
	// Epoch is issued by the authority region; 0 means that the region is not founded.
	Epoch     uint64 `json:"epoch"`
	Authority bool   `json:"authority,omitempty"`
	// Founder is the hex SHA-256 of the SPKI that founded the region.
	Founder string    `json:"founder,omitempty"`
	Founded time.Time `json:"founded,omitzero"`
	// Protocol is the version in force; see [RaiseProtocol].
	Protocol int `json:"protocol"`
	// NeedsEpoch means that the region was recovered or restored and must not publish until [SetEpoch].
	NeedsEpoch bool `json:"needsEpoch,omitempty"`
	// ObjectsSuspect means that the objects may be older than what other regions hold, until all of those have answered.
	ObjectsSuspect bool `json:"objectsSuspect,omitempty"`
	// Network is that of the first replica, and never changes. It is empty for the default network.
	Network string `json:"network,omitempty"`
	// Slots is true if the region's endpoints have slots; see [EnableSlots].
	Slots bool `json:"slots,omitempty"`
	// RolledBack is when the region last started from an older copy of its data; see [NoteRollback].
	RolledBack time.Time `json:"rolledBack,omitzero"`
	// Successor is the region to which this authority region is handing over its role; see [HandOver].
	Successor string `json:"successor,omitempty"`
}

// State is the replicated state of the region. It is not safe for concurrent use; [Node] locks
// it. The records that it returns are shared and must not be changed.
type State struct {
	about   About
	seq     uint64 // counts the changes of records in this epoch
	applied uint64 // the log index of the last command
	records map[catalog.RecordKind]map[catalog.RecordKey]catalog.Record
	// tombstones has the keys of the deleted objects in records.
	tombstones map[catalog.RecordKey]struct{}
	// objects has the objects in records by kind and name.
	objects map[catalog.ObjectKind]map[string]*catalog.Object

	history           map[catalog.ObjectKey][]Overwritten
	droppedTombstones fifo[catalog.ObjectKey, catalog.ObjectVersion] // past deletions, so that old copies cannot revive an object
	allAckedAt        map[catalog.ObjectKey]time.Time                // since when a tombstone is fully acknowledged
	secrets           map[string]Secret
	tokens            map[string]Token
	registry          map[string]registryNote
	trustGen          uint64 // counts the writes of the trust list

	formerKeys map[string][]identity.KeyID // each replica's earlier keys, which a revocation must name too

	audit    []AuditEntry
	auditSeq uint64
	seen     fifo[string, Result] // the results of recent commands by ID, for retries

	ring     []catalog.Delta // the latest deltas, from which streams resume
	ringSize int             // their estimated size in bytes
}

// registryNote is what the authority region remembers of a region beside its published record.
type registryNote struct {
	// Removed lists the epochs that were removed; they never come back.
	Removed []uint64 `json:"removed,omitempty"`
	// Attempt names the request that the last epoch was issued to.
	Attempt string `json:"attempt,omitempty"`
}

// NewState returns the state of a region that is not founded yet.
func NewState() *State {
	return &State{
		about:             About{Protocol: MinProtocol},
		records:           map[catalog.RecordKind]map[catalog.RecordKey]catalog.Record{},
		history:           map[catalog.ObjectKey][]Overwritten{},
		droppedTombstones: newFIFO[catalog.ObjectKey, catalog.ObjectVersion](droppedTombstoneLimit),
		allAckedAt:        map[catalog.ObjectKey]time.Time{},
		secrets:           map[string]Secret{},
		tokens:            map[string]Token{},
		registry:          map[string]registryNote{},
		seen:              newFIFO[string, Result](dedupeLimit),

		tombstones: map[catalog.RecordKey]struct{}{},
		objects:    map[catalog.ObjectKind]map[string]*catalog.Object{},
		formerKeys: map[string][]identity.KeyID{},
	}
}

// clone returns a copy that later changes do not touch. Values are immutable,
// so it copies maps and slices only, and not the ring.
func (s *State) clone() *State {
	c := *s
	c.records = make(map[catalog.RecordKind]map[catalog.RecordKey]catalog.Record, len(s.records))
	for kind, records := range s.records {
		c.records[kind] = maps.Clone(records)
	}
	c.objects = make(map[catalog.ObjectKind]map[string]*catalog.Object, len(s.objects))
	for kind, objects := range s.objects {
		c.objects[kind] = maps.Clone(objects)
	}
	c.tombstones = maps.Clone(s.tombstones)
	c.history = maps.Clone(s.history)
	c.droppedTombstones, c.seen = s.droppedTombstones.clone(), s.seen.clone()
	c.allAckedAt, c.secrets = maps.Clone(s.allAckedAt), maps.Clone(s.secrets)
	c.tokens, c.registry = maps.Clone(s.tokens), maps.Clone(s.registry)
	c.audit, c.formerKeys = slices.Clone(s.audit), maps.Clone(s.formerKeys)
	c.ring, c.ringSize = nil, 0
	return &c
}

// About returns the region's description.
func (s *State) About() About { return s.about }

// Version returns the version of what the region exports.
func (s *State) Version() catalog.Version {
	return catalog.Version{Epoch: s.about.Epoch, Seq: s.seq}
}

// Record returns the exported record with the key.
func (s *State) Record(key catalog.RecordKey) (catalog.Record, bool) {
	r, ok := s.records[key.Kind()][key]
	return r, ok
}

// Replica returns the registered replica of that name, or nil.
func (s *State) Replica(name string) *catalog.Replica {
	return s.records[catalog.RecordReplica][replicaKey(name)].Replica
}

// Replicas returns all registered replicas, ordered by name.
func (s *State) Replicas() []*catalog.Replica {
	return collect(s, catalog.RecordReplica, func(r catalog.Record) *catalog.Replica { return r.Replica })
}

// Cluster returns the cluster of that name, or nil.
func (s *State) Cluster(name string) *catalog.Cluster {
	return s.records[catalog.RecordCluster][clusterKey(name)].Cluster
}

// Clusters returns all clusters, ordered by name.
func (s *State) Clusters() []*catalog.Cluster {
	return collect(s, catalog.RecordCluster, func(r catalog.Record) *catalog.Cluster { return r.Cluster })
}

// Set returns the endpoint set with the key, or nil.
func (s *State) Set(key catalog.SetKey) *catalog.EndpointSet {
	return s.records[catalog.RecordSet][setKey(key)].Set
}

// Sets returns all endpoint sets, ordered by key.
func (s *State) Sets() []*catalog.EndpointSet {
	return collect(s, catalog.RecordSet, func(r catalog.Record) *catalog.EndpointSet { return r.Set })
}

// AnySet returns an arbitrary endpoint set of the cluster, or nil if it has none. Commands must
// not use it, because it is not deterministic.
func (s *State) AnySet(cluster string) *catalog.EndpointSet {
	for _, r := range s.records[catalog.RecordSet] {
		if r.Set.Cluster == cluster {
			return r.Set
		}
	}
	return nil
}

// Health returns the committed health of the set, or nil.
func (s *State) Health(key catalog.SetKey) *catalog.HealthTable {
	return s.records[catalog.RecordHealth][healthKey(key)].Health
}

// Object returns the object with the key, tombstones included, or nil.
func (s *State) Object(key catalog.ObjectKey) *catalog.Object {
	return s.objects[key.Kind][key.Name]
}

// Objects returns all objects, or those of some kinds. They include tombstones, and are ordered by key.
func (s *State) Objects(kinds ...catalog.ObjectKind) (found []*catalog.Object) {
	for _, kind := range slices.SortedFunc(maps.Keys(s.objects), catalog.ObjectKind.Compare) {
		if len(kinds) > 0 && !slices.Contains(kinds, kind) {
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(s.objects[kind])) {
			found = append(found, s.objects[kind][name])
		}
	}
	return found
}

// ChangedObjects returns the stored objects that some changes of the catalog name, ordered by key. It returns all objects if the
// conditions have changed. The catalog follows the state, so a write that the changes lack will be among the next ones.
func (s *State) ChangedObjects(changes catalog.ObjectChanges) (found []*catalog.Object) {
	if changes.All || changes.Conditions {
		return s.Objects()
	}
	for _, key := range changes.Keys {
		if o := s.Object(key); o != nil {
			found = append(found, o)
		}
	}
	return found
}

// Region returns the registry entry of that name, or nil. Only the authority region has any.
func (s *State) Region(name string) *catalog.Region {
	return s.records[catalog.RecordRegion][regionKey(name)].Region
}

// Regions returns the registry, removed regions included, ordered by name.
func (s *State) Regions() []*catalog.Region {
	return collect(s, catalog.RecordRegion, func(r catalog.Record) *catalog.Region { return r.Region })
}

// Trust returns the trust list and its generation (0 when there is none).
func (s *State) Trust() (list []byte, generation uint64) {
	if t := s.records[catalog.RecordTrust][trustKey()].Trust; t != nil {
		list = t.List
	}
	return list, s.trustGen
}

// Audit returns up to limit of the newest audit entries, oldest first. A limit of 0 or less means all.
func (s *State) Audit(limit int) []AuditEntry {
	if limit <= 0 || limit > len(s.audit) {
		limit = len(s.audit)
	}
	return slices.Clone(s.audit[len(s.audit)-limit:])
}

// CommonProtocol returns the newest protocol that every registered replica
// understands; [Protocol] when there is none.
func (s *State) CommonProtocol() int {
	lowest := 0
	for _, r := range s.records[catalog.RecordReplica] {
		if lowest == 0 || r.Replica.MaxProtocol < lowest {
			lowest = r.Replica.MaxProtocol
		}
	}
	if lowest == 0 {
		return Protocol
	}
	return lowest
}

// collect returns the records of a kind, ordered by key.
func collect[T any](s *State, kind catalog.RecordKind, get func(catalog.Record) T) []T {
	records := s.records[kind]
	out := make([]T, 0, len(records))
	for _, key := range slices.Sorted(maps.Keys(records)) {
		out = append(out, get(records[key]))
	}
	return out
}

func clusterKey(name string) catalog.RecordKey {
	return (&catalog.Record{Cluster: &catalog.Cluster{Name: name}}).Key()
}

func setKey(key catalog.SetKey) catalog.RecordKey {
	return (&catalog.Record{Set: &catalog.EndpointSet{SetKey: key}}).Key()
}

func healthKey(key catalog.SetKey) catalog.RecordKey {
	return (&catalog.Record{Health: &catalog.HealthTable{SetKey: key}}).Key()
}

func objectKey(key catalog.ObjectKey) catalog.RecordKey {
	return (&catalog.Record{Object: &catalog.Object{ObjectKey: key}}).Key()
}

func regionKey(name string) catalog.RecordKey {
	return (&catalog.Record{Region: &catalog.Region{Name: name}}).Key()
}

func replicaKey(name string) catalog.RecordKey {
	return (&catalog.Record{Replica: &catalog.Replica{Name: name}}).Key()
}

func trustKey() catalog.RecordKey { return (&catalog.Record{Trust: &catalog.Trust{}}).Key() }

// keysOf returns the keys of a kind that belong to a cluster, in order.
func (s *State) keysOf(kind catalog.RecordKind, cluster string) []catalog.RecordKey {
	var out []catalog.RecordKey
	for key := range s.records[kind] {
		if strings.HasPrefix(string(key), string(kind)+"/"+cluster+"/") {
			out = append(out, key)
		}
	}
	slices.Sort(out)
	return out
}

func hash(b []byte) []byte {
	sum := sha256.Sum256(b)
	return sum[:]
}
