package catalog

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/federator/federator/catalog/policy/maintenance"
)

// Withheld is an endpoint that is in maintenance.
type Withheld struct {
	Endpoint *Endpoint
	Health   Health
	// Entries are the maintenance entries that select the endpoint. There is at least one.
	Entries []*maintenance.Entry
}

// maintenanceIndex holds the objects that take endpoints out of service.
type maintenanceIndex struct {
	decoded map[*Object]*maintenance.Entry
	// all are ordered by name, and active are those of them that have not expired.
	all    []*maintenance.Entry
	active map[*maintenance.Entry]bool
	index  maintenance.Index
	// due is when the next entry expires. It is zero if none will.
	due time.Time
}

// Maintenance returns the entries that take endpoints out of service, by name. They include the expired ones
// that have not been deleted yet. The caller must not change the result.
func (c *Catalog) Maintenance() []*maintenance.Entry {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.composer.maintenance.all
}

// updateMaintenance reads the entries again, and marks the services of those that have begun or ended.
func (m *composer) updateMaintenance(d *dirty) {
	before := m.maintenance
	isDue := !before.due.IsZero() && !m.wall.Before(before.due)
	if !isDue && !d.affectsKinds(maintenance.StoredAs) {
		return
	}
	next := maintenanceIndex{decoded: map[*Object]*maintenance.Entry{}, active: map[*maintenance.Entry]bool{}}
	var active, changed []*maintenance.Entry
	for _, o := range m.objects.ofKind(maintenance.StoredAs) {
		e := before.decoded[o]
		if e == nil {
			e = readMaintenance(o)
		}
		if e == nil {
			continue
		}
		next.decoded[o] = e
		next.all = append(next.all, e)
		if e.Expired(m.wall) {
			continue
		}
		next.active[e] = true
		active = append(active, e)
		if !before.active[e] {
			changed = append(changed, e)
		}
		if !e.Until.IsZero() && (next.due.IsZero() || e.Until.Before(next.due)) {
			next.due = e.Until
		}
	}
	for e := range before.active {
		if !next.active[e] {
			changed = append(changed, e)
		}
	}
	next.index = maintenance.NewIndex(active...)
	m.maintenance = next
	m.touchSelected(maintenance.NewIndex(changed...), d)
}

func readMaintenance(o *Object) *maintenance.Entry {
	e := &maintenance.Entry{Name: o.Name, Written: time.Unix(0, o.Version.HLC), Region: o.Version.Region, Actor: o.Actor}
	if o.Deleted || json.Unmarshal(o.Spec, &e.Spec) != nil {
		return nil
	}
	return e
}

// touchSelected marks a service for rebuilding if an entry of the index selects one of its endpoints.
func (m *composer) touchSelected(index maintenance.Index, d *dirty) {
	for cluster, entries := range index {
		for region, clusters := range m.services.byCluster {
			for name := range clusters[cluster] {
				if set := m.services.accepted(region, SetKey{cluster, name}); set != nil && selectsAny(entries, set) {
					d.services[name] = struct{}{}
				}
			}
		}
	}
}

// selectsAny reports whether an entry selects an endpoint of the set. entries may be nil.
func selectsAny(entries *maintenance.Cluster, set *EndpointSet) bool {
	if entries == nil {
		return false
	}
	service := set.Service.String()
	return slices.ContainsFunc(set.Endpoints, func(e Endpoint) bool { return len(entries.Select(service, e.Address, e.ID, e.Hostname)) > 0 })
}

// inService returns a published service with its roles and without its endpoints in maintenance, or nil. The endpoints are removed
// rather than marked unhealthy, because clients can fall back to unhealthy endpoints when no healthy one is left.
func (m *composer) inService(name ServiceName) *Service {
	s := m.withPrimary(m.services.published(name))
	if s == nil || len(m.maintenance.index) == 0 {
		return s
	}
	reduced := s
	for i, b := range s.Backends {
		entries := m.maintenance.index[b.Set.Cluster]
		if !selectsAny(entries, b.Set) {
			continue
		}
		if reduced == s {
			reduced = new(*s)
			reduced.Backends = slices.Clone(s.Backends)
		}
		reduced.Backends[i] = b.withhold(entries)
	}
	return reduced
}

func (b Backend) withhold(entries *maintenance.Cluster) Backend {
	var withheld []Withheld
	service := b.Set.Service.String()
	reduced := b.only(func(i int) bool {
		e := &b.Set.Endpoints[i]
		selecting := entries.Select(service, e.Address, e.ID, e.Hostname)
		if len(selecting) > 0 {
			withheld = append(withheld, Withheld{Endpoint: e, Health: b.Health[i], Entries: selecting})
		}
		return len(selecting) == 0
	})
	reduced.Withheld = withheld
	return reduced
}
