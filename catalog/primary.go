package catalog

import (
	"encoding/json"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/persistent"
)

// These kinds store which region gets the traffic of a service with [Policy.SingleWriter]. failover/primary writes them.
const (
	// KindPrimary holds a [PrimaryRecord], and has the name of its service. Its generation is the term. It is never deleted, so
	// that the term survives a policy that is removed and applied again.
	KindPrimary ObjectKind = "primary"
	// KindStandby holds a [StandbyRecord]. See [StandbyKey] for its name.
	KindStandby ObjectKind = "standby"
)

// PrimaryRecord names the primary of a service.
type PrimaryRecord struct {
	// Region is the primary, and Previous the one before it. Region is empty only during a switch that began without a primary.
	Region   string `json:"region,omitempty"`
	Previous string `json:"previous,omitempty"`
	// Elected is the term in which Region became the primary.
	Elected uint64 `json:"elected,omitempty"`
	// To is the target of a switch that is under way. No region has got traffic since Stopped.
	To      string    `json:"to,omitempty"`
	Stopped time.Time `json:"stopped,omitzero"`
	// Command keeps the switch from finishing, unless it is empty.
	Command CommandState `json:"command,omitempty"`
	// Rehearsed is when a planned switch last finished.
	Rehearsed time.Time `json:"rehearsed,omitzero"`
}

// CommandState is that of the operator's command during a switch.
type CommandState string

// The states of a command that has not succeeded.
const (
	CommandRuns   CommandState = "running"
	CommandFailed CommandState = "failed"
)

// StandbyRecord is a region's statement that it had a server which took no writes, while a primary did.
type StandbyRecord struct {
	Of      string `json:"of,omitempty"`
	Elected uint64 `json:"elected,omitempty"`
}

// Standby returns what a standby of this primary records.
func (r *PrimaryRecord) Standby() StandbyRecord { return StandbyRecord{r.Region, r.Elected} }

// StandbyKey returns the key of a region's [StandbyRecord].
func StandbyKey(region string, service ServiceName) ObjectKey {
	return ObjectKey{KindStandby, region + "/" + service.String()}
}

// Primary is what a replica knows of a service with one writer. Without a record, its term is zero.
type Primary struct {
	PrimaryRecord
	// Version and Actor are those of the record.
	Version ObjectVersion
	Actor   string
	// Standbys are the regions with a [StandbyRecord] for this primary, in order.
	Standbys []string
	// Unconfirmed is true if the primary is the replica's own region, and may have been replaced while that was down.
	Unconfirmed bool
	// Serving is the region that gets the traffic, or empty.
	Serving string
}

// Term rises with each change of the record.
func (p *Primary) Term() uint64 { return p.Version.Generation }

// WriterRole is the part of a [Backend] in a service with one writer. It belongs to the backend, and not to the service, so that it stays
// with the endpoints when a route or a rollout uses them under another name.
type WriterRole uint8

// The roles of a backend.
const (
	AnyWriter  WriterRole = iota // the service has no primary
	IsPrimary                    // the endpoints that pass their check get the traffic
	NotPrimary                   // no endpoint gets traffic
)

// Passes reports whether endpoint i passes its own check, and answers. This replica's probe alone does not count, because it may
// only open a connection, which a standby accepts too.
func (b *Backend) Passes(i int) bool { return b.HealthOf(i).Available() && b.Reported(i).Available() }

// WithoutStandbys returns the service with only the endpoints that their [Backend.Role] allows to get traffic. No later step of a
// resolution can then choose another one.
func (s *Service) WithoutStandbys() *Service {
	if !slices.ContainsFunc(s.Backends, func(b Backend) bool { return b.Role != AnyWriter }) {
		return s
	}
	reduced := *s
	reduced.Backends = lists.Map(s.Backends, func(b Backend) Backend {
		return b.only(func(i int) bool { return b.Role == AnyWriter || b.Role == IsPrimary && b.Passes(i) })
	})
	return &reduced
}

// Writers returns the regions in which an endpoint passes its check, in order. Maintenance is no failure, so those endpoints count.
func (s *Service) Writers(c *Conditions) []string {
	return s.regionsWith(func(b *Backend, i int) bool { return c.Reach[b.Region] != Out && b.Passes(i) })
}

func (s *Service) regionsWith(counts func(b *Backend, endpoint int) bool) (regions []string) {
	for _, b := range s.Backends {
		found := slices.ContainsFunc(b.Withheld, func(w Withheld) bool { return w.Health.Available() })
		for i := range b.Set.Endpoints {
			found = found || counts(&b, i)
		}
		if found {
			regions = lists.AppendNew(regions, b.Region)
		}
	}
	return regions
}

// Deposes reports whether the servers of a region must lose their callers, because another region is the primary. That holds for
// the previous primary, and for any region that takes writes, until it has become a standby.
func (s *Service) Deposes(region string, c *Conditions) bool {
	p := s.Primary
	if p == nil || p.Region == "" || region == p.Region || region == p.To || slices.Contains(p.Standbys, region) {
		return false
	}
	return region == p.Previous || slices.Contains(s.Writers(c), region)
}

// Confirmation says which terms a replica knows to be current; see [Primary.Unconfirmed].
type Confirmation struct {
	All      bool
	Services []ServiceName
}

// Covers reports whether the term of a service is confirmed.
func (c Confirmation) Covers(name ServiceName) bool {
	return c.All || slices.Contains(c.Services, name)
}

// DoubtTerms takes the confirmation from all terms. A replica calls it before it loads the data from its disk.
func (c *Catalog) DoubtTerms() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.composer.primaries.confirmed = Confirmation{}
}

// Confirmation returns the confirmed terms.
func (c *Catalog) Confirmation() Confirmation {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.composer.primaries.confirmed
}

// Confirm adds to the confirmed terms.
func (c *Catalog) Confirm(more Confirmation) {
	c.mu.Lock()
	defer c.mu.Unlock()
	index, dirty := &c.composer.primaries, newDirty()
	for _, name := range index.names {
		if more.Covers(name) && !index.confirmed.Covers(name) {
			index.confirmed.Services = append(slices.Clip(index.confirmed.Services), name)
			dirty.services[name] = struct{}{}
		}
	}
	index.confirmed.All = index.confirmed.All || more.All
	c.settle(dirty)
}

// SingleWriters returns the services whose policy declares one writer, ordered by name. One that no cluster has now has no backends.
func (c *Catalog) SingleWriters() []*Service {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return lists.Map(c.composer.primaries.names, func(name ServiceName) *Service {
		if s := c.services.served(name); s != nil {
			return s
		}
		return c.composer.withPrimary(&Service{Name: name})
	})
}

// primaryIndex holds the records of the services with one writer.
type primaryIndex struct {
	byService map[ServiceName]*Primary
	names     []ServiceName
	confirmed Confirmation
	policies  persistent.Subset[Policy] // those that declare one writer
}

// updatePrimaries reads the records again, and marks the services whose records have changed.
func (m *composer) updatePrimaries(d *dirty) {
	if !d.affectsKinds(KindPolicy, KindClusterPolicy, KindPrimary, KindStandby) {
		return
	}
	before, next := m.primaries.byService, map[ServiceName]*Primary{}
	for written := range m.primaries.policies.Update(m.cond.Policies, func(p Policy) bool { return p.SingleWriter }) {
		if name, err := ParseServiceName(written); err == nil {
			next[name] = m.readPrimary(name)
		}
	}
	m.primaries.byService = next
	m.primaries.names = slices.SortedFunc(maps.Keys(next), ServiceName.Compare)
	for _, name := range slices.AppendSeq(slices.Clone(m.primaries.names), maps.Keys(before)) {
		if !reflect.DeepEqual(before[name], next[name]) {
			d.services[name] = struct{}{}
		}
	}
}

func (m *composer) readPrimary(name ServiceName) *Primary {
	p := &Primary{}
	o := m.objects.find(ObjectKey{KindPrimary, name.String()})
	if o == nil {
		return p
	}
	p.Version = o.Version
	p.Actor = o.Actor
	_ = json.Unmarshal(o.Spec, &p.PrimaryRecord) // a record that cannot be read names no primary
	for _, region := range m.cond.Regions() {
		var standby StandbyRecord
		o := m.objects.find(StandbyKey(region, name))
		isOwn := o != nil && o.Version.Region == region && json.Unmarshal(o.Spec, &standby) == nil
		if isOwn && standby.Of != "" && standby == p.Standby() {
			p.Standbys = append(p.Standbys, region)
		}
	}
	return p
}

// withPrimary returns a service, which may be nil, with its primary and the roles of its backends.
func (m *composer) withPrimary(s *Service) *Service {
	if s == nil || m.primaries.byService[s.Name] == nil {
		return s
	}
	p := *m.primaries.byService[s.Name]
	// Until the first record is written, a region that alone takes writes keeps its traffic. One that is out may still take some.
	reported := s.regionsWith(func(b *Backend, i int) bool { return b.Reported(i).Available() })
	if p.To == "" {
		p.Serving = p.Region
	}
	if p.Term() == 0 && len(reported) == 1 {
		p.Serving = reported[0]
	}
	if p.Serving == m.records.region && !m.primaries.confirmed.Covers(s.Name) {
		p.Serving = ""
		p.Unconfirmed = true
	}
	return p.assignRoles(s)
}

// assignRoles also covers the backends of the service's routes, so that none leads to another region.
func (p *Primary) assignRoles(s *Service) *Service {
	if s == nil {
		return nil
	}
	next := *s
	next.Primary = p
	next.Backends = lists.Map(s.Backends, func(b Backend) Backend {
		if b.Region != p.Serving {
			b.Role = NotPrimary
		}
		b.Role = max(b.Role, IsPrimary)
		return b
	})
	if s.Versions != nil {
		next.Versions = map[traffic.Target]*Service{}
		for target, version := range s.Versions {
			next.Versions[target] = p.assignRoles(version)
		}
	}
	return &next
}
