// Package membership tracks the regions and replicas of the federation, and opens authenticated connections
// to them.
package membership

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/federator/federator/catalog"
)

// SiblingName stands for the name of a replica in [federation.Advertise.Siblings].
const SiblingName = "NAME"

// Members holds the known regions and replicas, and their addresses.
type Members struct {
	Self        catalog.Replica
	TrustDomain string
	Seeds       []catalog.Replica // known when this replica joined
	Nearby      string            // where siblings of the own cluster are reached besides, with [SiblingName] for theirs
	Catalog     *catalog.Catalog
	// HostOf returns the name that stands for a replica of the own cluster in Nearby. If it is nil, that is the replica's name.
	HostOf func(replica string) string

	mu sync.Mutex
	// heard holds the addresses that replicas of other regions sent when they requested a stream, by region
	// and name. Their records are authoritative, but cannot arrive from a region whose addresses have all
	// changed.
	heard []caller

	registry   atomic.Pointer[registry] // see [Members.currentRegistry]
	designated atomic.Value             // the region of the last [Members.SetAuthority]
}

// caller is the record that a calling replica sent, and when.
type caller struct {
	catalog.Replica
	at time.Time
}

const (
	// callerValid is how long the address that a caller gave is used.
	callerValid = time.Minute
	// maxCallers limits how many are remembered.
	maxCallers = 4096
)

// Authority is the region that owns the registry.
func (m *Members) Authority() string { return m.Catalog.Authority() }

// SetAuthority names the authority region of the newest signed lineage. It becomes [Members.Authority] when its registry arrives.
func (m *Members) SetAuthority(region string) {
	m.designated.Store(region)
	m.Catalog.SetAuthority(region)
}

// Designated returns the authority region of the newest signed lineage. During a handover, that is the successor.
func (m *Members) Designated() string {
	region, _ := m.designated.Load().(string)
	return region
}

// Of returns the known replicas of a region. Until its records have arrived, those include the seeds of the join or the backup.
func (m *Members) Of(region string) []catalog.Replica {
	var out []catalog.Replica
	m.Catalog.Records(region, catalog.RecordReplica, func(rec *catalog.Record) bool {
		out = append(out, *rec.Replica)
		return true
	})
	hasRecords := len(out) > 0
	held := m.Catalog.Version(region).Epoch
	if r := m.currentRegistry().byName[region]; r != nil && r.Seed != nil && !r.Removed && (!hasRecords || r.Epoch > held) {
		out = append(out, *r.Seed) // founded, or restored elsewhere, since
	}
	known := out
	m.mu.Lock()
	first, _ := slices.BinarySearchFunc(m.heard, region, func(c caller, region string) int { return strings.Compare(c.Region, region) })
	for _, c := range m.heard[first:] {
		if c.Region != region {
			break
		}
		there := func(k catalog.Replica) bool { return k.Name == c.Name && k.PeerAddress == c.PeerAddress }
		if time.Since(c.at) < callerValid && !slices.ContainsFunc(known, there) {
			out = append(out, c.Replica)
		}
	}
	m.mu.Unlock()
	if hasRecords || region == m.Self.Region && len(out) > 0 {
		return out
	}
	for _, seed := range m.Seeds { // the registry names only the replica that founded a region, which may be gone
		isListed := slices.ContainsFunc(out, func(r catalog.Replica) bool { return r.Name == seed.Name })
		if seed.Region == region && !isListed {
			out = append(out, seed)
		}
	}
	return out
}

// Heard records the address that a calling replica of another region advertises.
func (m *Members) Heard(r catalog.Replica) {
	if r.Region == m.Self.Region {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.heard) >= maxCallers {
		m.heard = nil
	}
	at, again := slices.BinarySearchFunc(m.heard, r, func(c caller, r catalog.Replica) int {
		return cmp.Or(strings.Compare(c.Region, r.Region), strings.Compare(c.Name, r.Name))
	})
	if !again {
		m.heard = slices.Insert(m.heard, at, caller{})
	}
	m.heard[at] = caller{r, time.Now()}
}

// Siblings returns the other replicas of the local region.
func (m *Members) Siblings() []catalog.Replica {
	return slices.DeleteFunc(m.Of(m.Self.Region), func(s catalog.Replica) bool {
		return s.Name == m.Self.Name
	})
}

// IsRemoved reports whether the local region's records are known, and no longer include this replica.
func (m *Members) IsRemoved() bool {
	known, listed := false, false
	m.Catalog.Records(m.Self.Region, catalog.RecordReplica, func(rec *catalog.Record) bool {
		known = true
		listed = rec.Replica.Name == m.Self.Name
		return !listed
	})
	return known && !listed
}

// Registry returns the regions that are or were members, as the authority
// region publishes them.
func (m *Members) Registry() []*catalog.Region { return slices.Clone(m.currentRegistry().regions) }

// Others returns the names of the other regions that are members.
func (m *Members) Others() []string {
	index := m.currentRegistry()
	names := make([]string, 0, len(index.regions))
	for _, r := range index.regions {
		if !r.Removed && r.Name != m.Self.Region {
			names = append(names, r.Name)
		}
	}
	addUnregistered := func(name string) {
		if index.byName[name] == nil && name != m.Self.Region {
			names = append(names, name)
		}
	}
	addUnregistered(index.source.authority)
	if index.source.designated != "" {
		addUnregistered(index.source.designated)
	}
	for i := range m.Seeds {
		addUnregistered(m.Seeds[i].Region)
	}
	for _, name := range m.Catalog.Known() {
		addUnregistered(name)
	}
	if len(names) == 0 {
		return nil
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Regions returns the names of all regions that are members, the own one included.
func (m *Members) Regions() []string {
	all := append(m.Others(), m.Self.Region)
	slices.Sort(all)
	return all
}

// UnadoptedObjects returns the other regions' copies of objects that differ from those of the local region.
func (m *Members) UnadoptedObjects() (out []catalog.Object) {
	for _, region := range m.Others() {
		out = append(out, m.Catalog.UnadoptedObjects(region, m.Catalog.Version(m.Self.Region))...)
	}
	return out
}

// ObjectsOf returns the objects that one region stores, including untrusted ones.
func (m *Members) ObjectsOf(region string) (out []catalog.Object) {
	m.Catalog.Records(region, catalog.RecordObject, func(rec *catalog.Record) bool {
		out = append(out, *rec.Object)
		return true
	})
	return out
}

// Removed reports whether that epoch of a region was removed permanently.
func (m *Members) Removed(region string, epoch uint64) bool {
	r := m.currentRegistry().byName[region]
	return r != nil && r.Removed && epoch <= r.Epoch
}

// WasRemoved reports whether a region is on record as removed, and has not been created again.
func (m *Members) WasRemoved(region string) bool {
	r := m.currentRegistry().byName[region]
	return r != nil && r.Removed
}

// All returns all known replicas of all members, own region included.
func (m *Members) All() []catalog.Replica {
	all := m.Of(m.Self.Region)
	for _, region := range m.Others() {
		all = append(all, m.Of(region)...)
	}
	return all
}

// Allowed refuses replicas of removed regions in gossip.
func (m *Members) Allowed(region, _ string) error {
	if r := m.currentRegistry().byName[region]; r != nil && !r.Removed {
		return nil
	}
	if region != m.Self.Region && !slices.Contains(m.Others(), region) {
		return fmt.Errorf("region %s is not a member of the federation", region)
	}
	return nil
}

// InnerAddress returns the address that a replica of the local cluster has inside it; "" for other replicas.
func (m *Members) InnerAddress(region, name string) string {
	self := m.Self
	if m.Nearby == "" || region != self.Region {
		return ""
	}
	near := func(s catalog.Replica) bool { return s.Name == name && s.Cluster == self.Cluster }
	if !slices.ContainsFunc(m.Siblings(), near) {
		return ""
	}
	return m.nearby(name)
}

func (m *Members) nearby(name string) string {
	if m.HostOf != nil {
		name = m.HostOf(name)
	}
	return strings.ReplaceAll(m.Nearby, SiblingName, name)
}

// OperatorRole returns the current role of an operator, as granted by a trusted region.
func (m *Members) OperatorRole(name string) (catalog.Role, bool) {
	var op catalog.Operator
	o := m.Catalog.Object(catalog.ObjectKey{Kind: catalog.KindOperator, Name: name})
	if o == nil || o.Deleted || json.Unmarshal(o.Spec, &op) != nil {
		return "", false
	}
	return op.Role, true
}

// AllImported reports whether the catalog has a copy of every other region.
func (m *Members) AllImported() bool {
	for _, region := range m.Others() {
		if !m.isImported(region) {
			return false
		}
	}
	return true
}

// Awaited returns the other regions of which the catalog has no copy, except those that are known never to have run.
func (m *Members) Awaited() []string {
	return slices.DeleteFunc(slices.Clone(m.Others()), func(region string) bool { return m.isImported(region) || m.hasNeverRun(region) })
}

func (m *Members) isImported(region string) bool {
	return m.Catalog.Version(region) != catalog.Version{}
}

// hasNeverRun reports whether a region was only registered. A few seconds after its first start, it publishes its round-trip times,
// and the authority region publishes that to it.
func (m *Members) hasNeverRun(region string) bool {
	r := m.currentRegistry().byName[region]
	if r == nil || !m.isImported(m.Authority()) {
		return false
	}
	for from, to := range m.Catalog.Conditions().Distances {
		if _, measured := to[region]; measured || from == region {
			return false
		}
	}
	// A replica that is older than the region has answered without it before.
	isOlder := func(s catalog.Replica) bool { return s.Name == m.Self.Name && s.JoinedAt.Before(r.Since) }
	return time.Since(r.Since) > firstStartTime || slices.ContainsFunc(m.Of(m.Self.Region), isOlder)
}

// ClustersOf returns the names of a region's clusters, as the registry has them.
func (m *Members) ClustersOf(region string) []string {
	if r := m.currentRegistry().byName[region]; r != nil {
		return r.Clusters
	}
	return nil
}

// firstStartTime is how long the first replica of a region may take to start, after "federator join" has registered the region.
const firstStartTime = 30 * time.Second

// IsStarting reports whether a region has just joined, and none of its data has arrived. No client is sent to such a region.
func (m *Members) IsStarting(region string) bool {
	r := m.currentRegistry().byName[region]
	// Since is on another replica's clock, which may be ahead.
	return r != nil && time.Since(r.Since).Abs() < firstStartTime && m.Catalog.Version(region) == (catalog.Version{})
}

// SameRecord reports whether two records of a replica agree in all fields that can change.
func SameRecord(a, b catalog.Replica) bool {
	return SameAddress(a, b) && a.Zone == b.Zone && a.DNSAddress == b.DNSAddress && a.Build == b.Build &&
		a.MinProtocol == b.MinProtocol && a.MaxProtocol == b.MaxProtocol
}

// SameAddress reports whether two records are of one replica at the same addresses.
func SameAddress(a, b catalog.Replica) bool {
	return a.Region == b.Region && a.RaftID() == b.RaftID() && a.PeerAddress == b.PeerAddress && a.GossipAddress == b.GossipAddress
}

// registry is an index of the authority region's list of regions. Every stream and every forwarded
// health change looks up a region, so reading the whole list each time would cost the square of its length.
type registry struct {
	source  registrySource
	regions []*catalog.Region // ordered by name
	byName  map[string]*catalog.Region
}

// registrySource identifies the records that an index was built from.
type registrySource struct {
	authority  string
	designated string
	version    catalog.Version
	partial    bool
	repairs    uint64
}

// currentRegistry returns the index, and rebuilds it if the authority region has published anything since.
func (m *Members) currentRegistry() *registry {
	authority := m.Authority()
	designated := m.Designated()
	// The version is read before the records, so the index is never older than its source says.
	source := registrySource{authority, designated, m.Catalog.Version(authority), m.Catalog.Partial(authority), m.Catalog.Repairs()}
	if cached := m.registry.Load(); cached != nil && cached.source == source {
		return cached
	}
	index := &registry{source: source, byName: map[string]*catalog.Region{}}
	m.Catalog.Records(authority, catalog.RecordRegion, func(rec *catalog.Record) bool {
		// The former authority may have removed the region that then took over. The takeover overrules that. Otherwise this
		// replica would never import the new registry, and would stay with the old one for as long as its owner is away.
		if rec.Region.Removed && rec.Region.Name == designated {
			return true
		}
		index.regions = append(index.regions, rec.Region)
		index.byName[rec.Region.Name] = rec.Region
		return true
	})
	m.registry.Store(index)
	return index
}

// PodAddresses returns the addresses inside the local cluster of a replica that advertises the
// given peer address. It returns none for the replicas of other clusters. The first address is the
// replica's DNS name. The second is the pod's IP address on record, in case the cluster's DNS is down.
func (m *Members) PodAddresses(region, name, advertised string) []string {
	if m.Nearby == "" || region != m.Self.Region {
		return nil
	}
	named := m.nearby(name)
	_, port, _ := net.SplitHostPort(named)
	for _, s := range m.Siblings() {
		switch {
		case s.Name != name:
		case s.Cluster != m.Self.Cluster:
			return nil
		case hostOf(s.DNSAddress) == "":
			return []string{named}
		default:
			return []string{named, net.JoinHostPort(hostOf(s.DNSAddress), port)}
		}
	}
	// A replica that is leaving has no record, but still votes. It is behind the same load balancer.
	if hostOf(advertised) == hostOf(m.Self.PeerAddress) {
		return []string{named}
	}
	return nil
}

func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return host
}
