package catalog

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
)

// composer derives the services that clients see from the published ones. It hides unexported sets and endpoints in
// maintenance, and attaches routes, traffic policies, rollouts and the endpoints of their backends.
type composer struct {
	records  *regionRecords
	objects  *acceptedObjects
	services *serviceTable

	// These are the inputs of the latest change.
	rules     *ExportRules
	cond      *Conditions
	now, wall time.Time

	traffic     trafficIndex
	rollouts    rolloutIndex
	breakers    breakerIndex
	maintenance maintenanceIndex
	demand      map[ServiceName][]Demand
	evacuations evacuationIndex
	failback    failbackIndex
	primaries   primaryIndex
}

// serve first adds to d.services every service that a change affects indirectly, such as one whose route leads to a changed
// backend. It then rebuilds what clients see of all those services.
// The subjects of a route or policy are the services that it governs. A route's subject is also called its parent.
func (m *composer) serve(d *dirty, rules *ExportRules, cond *Conditions, now, wall time.Time) {
	before := m.cond
	m.rules = rules
	m.cond = cond
	m.now, m.wall = now, wall
	m.updateMaintenance(d)
	m.updateRollouts(d)
	m.updatePrimaries(d)
	for _, name := range m.changedBackends(d, before) {
		addSubjects(m.traffic.byBackend[traffic.Name(name)], d.services)
		m.traffic.namespaces.noteCollector(m.traffic.byBackend[traffic.Name(name)]) // it may be a namespace's trace collector
	}
	if d.everyObject { // also revisit the indexed objects, which may no longer exist
		for k := range m.traffic.decoded {
			d.objects[k] = struct{}{}
		}
		for _, decisions := range m.breakers {
			for k := range decisions {
				d.objects[k] = struct{}{}
			}
		}
	}
	for k := range d.objects {
		m.traffic.update(k, m.objects.find(k), d.services)
		m.breakers.update(k, m.objects.find(k), m.now, m.wall, d.services)
	}
	if d.ownership || d.rules { // these decide which clusters' routes and policies are accepted
		for name := range m.traffic.bySubject {
			d.services[ServiceName(name)] = struct{}{}
		}
	}
	m.addStaleNamespaces(d)
	if before != nil && !before.Defaults.SameTraffic(cond.Defaults) {
		for name := range m.services.entries {
			d.services[name] = struct{}{}
		}
	}
	evacuationsChanged := m.updateEvacuations(d)
	holdsChanged := m.updateFailback(d, before)
	for name := range d.services {
		// Start with the current version's endpoints. Add routes, a running rollout, the primary, demand, evacuations and holds.
		routed := m.withTraffic(name, m.stableService(name))
		m.services.setServed(name, m.withExclusions(m.withDemand(m.withPrimary(m.withRollout(name, routed)))))
	}
	if evacuationsChanged || holdsChanged {
		m.updateAllExclusions(d)
	}
}

// changedBackends returns the services whose changes may affect the routes that use them. It marks
// the parents of routes as dirty if their mTLS requirement has changed.
func (m *composer) changedBackends(d *dirty, before *Conditions) []ServiceName {
	if len(m.traffic.decoded) == 0 {
		return nil
	}
	names := slices.Collect(maps.Keys(d.services))
	targets, _ := m.cond.Access.ChangedTargets(before.Access) // the clients of a route depend on whom its backends allow
	for _, target := range targets {
		names = append(names, ServiceName(target))
	}
	if before == m.cond || !d.mtls {
		return names
	}
	// Compare in both directions, to find removed policies as well as added ones.
	for _, pair := range [][2]map[string]*MTLS{{before.MTLS, m.cond.MTLS}, {m.cond.MTLS, before.MTLS}} {
		for service, policy := range pair[0] {
			if other := pair[1][service]; other != nil && slices.Equal(policy.Ports, other.Ports) {
				continue
			}
			if name, err := ParseServiceName(service); err == nil {
				names = append(names, name)
				addSubjects(m.traffic.bySubject[traffic.Name(name)], d.services)
			}
		}
	}
	return names
}

// exported returns a service without its unexported sets, or nil if no set remains.
// An unexported set is published only as a backend of routes. Clients cannot look it up by name.
func (m *composer) exported(name ServiceName) *Service {
	s := m.inService(name)
	unexported := func(b Backend) bool { return b.Set.Unexported }
	if s == nil || !slices.ContainsFunc(s.Backends, unexported) {
		return s
	}
	return serviceOf(name, slices.DeleteFunc(slices.Clone(s.Backends), unexported))
}

// serviceOf merges the parts of a service. It returns nil if there are none.
func serviceOf(name ServiceName, backends []Backend) *Service {
	if len(backends) == 0 {
		return nil
	}
	s := &Service{Name: name, Backends: backends}
	mergeProperties(s)
	return s
}

// withTraffic returns a service with its routes and policies, and records their statuses. s is nil if it is not exported.
func (m *composer) withTraffic(name ServiceName, s *Service) *Service {
	objects := m.traffic.concerning(name)
	defaults := m.cond.Defaults.Traffic(m.cond.Region, name.Namespace)
	if len(objects)+len(defaults) == 0 {
		delete(m.traffic.statuses, name)
		return s
	}
	versions := map[traffic.Target]*Service{} // the endpoints of each route backend that Merge asks for
	config, statuses := traffic.Merge(traffic.Input{
		Name: traffic.Name(name), Service: m.describe(s), Objects: objects, Owns: m.records.mayWrite, Rollout: m.grantedRollout(name),
		Defaults: defaults,
		Grants: func(namespace string) []*traffic.Object {
			return slices.Collect(maps.Keys(m.traffic.grants[namespace]))
		},
		Refuses: func(region, cluster string, service traffic.Name) []string {
			return m.rules.refusing(m.rules.matching(ServiceName(service)), region, cluster)
		},
		Backend: func(t traffic.Target) *traffic.Service {
			if _, known := versions[t]; !known {
				versions[t] = m.version(s, t)
			}
			backend := m.describe(versions[t])
			if backend != nil && m.awaitsSidecars(name, versions[t]) {
				backend.Identified = true // it has no pods yet, and will get its mTLS identity from their sidecars
			}
			return backend
		},
	})
	m.traffic.statuses[name] = statuses
	if len(statuses) == 0 {
		delete(m.traffic.statuses, name)
	}
	if config == nil {
		return s
	}
	m.followRollouts(s, config, versions)
	routed := *s
	routed.Traffic, routed.Versions = config, map[traffic.Target]*Service{}
	if old := m.services.served(name); old != nil && old.Traffic.Equal(config) {
		routed.Traffic = old.Traffic // so that readers can compare pointers
	}
	routed.Breakers = m.breakers.inEffect(&routed)
	for _, t := range config.Targets() {
		routed.Versions[t] = versions[t]
	}
	return &routed
}

// version returns the endpoints of the route backend t that may serve requests to parent, the service that clients call, or nil.
func (m *composer) version(parent *Service, t traffic.Target) *Service {
	name := ServiceName(t.Service)
	backend := cmp.Or(m.activeBackend(name), m.inService(name)) // a finished rollout replaces the endpoints of a name
	if name == parent.Name {
		backend = parent
	}
	return m.versionAmong(parent, t, backend)
}

// versionAmong is like [composer.version], but the caller supplies the backend's service, which may be nil.
func (m *composer) versionAmong(parent *Service, t traffic.Target, backend *Service) *Service {
	if backend == nil {
		return nil
	}
	name := ServiceName(t.Service)
	var backends []Backend
	for _, b := range backend.Backends {
		if t.Cluster != "" && t.Cluster != b.Set.Cluster {
			continue
		}
		if b.Set.Unexported {
			// An unexported set may serve only if its cluster exports the parent. If the route is not limited to that cluster, the
			// export rules must also allow the backend's own name.
			sameCluster := slices.IndexFunc(parent.Backends, func(p Backend) bool { return p.Set.Cluster == b.Set.Cluster })
			exportsParent, forAllClusters := sameCluster >= 0, t.Cluster == ""
			if !exportsParent || forAllClusters && m.rules.refusing(m.rules.matching(name), b.Region, b.Set.Cluster) != nil {
				continue
			}
			inheriting := *b.Set // the set serves with the parent's identities
			inheriting.Identities = parent.Backends[sameCluster].Set.Identities
			b.Set = &inheriting
		}
		backends = append(backends, b)
	}
	return serviceOf(name, backends)
}

// describe returns what package traffic needs to know about a service, or nil for nil.
func (m *composer) describe(s *Service) *traffic.Service {
	if s == nil {
		return nil
	}
	out := &traffic.Service{}
	policy := m.cond.MTLS[s.Name.String()]
	for _, p := range s.Ports {
		if p.Protocol == TCP {
			out.Ports = append(out.Ports, traffic.Port{Number: p.Number, Name: p.Name, MTLS: policy.Covers(p)})
		}
	}
	for _, b := range s.Backends {
		out.Clusters = append(out.Clusters, b.Set.Cluster)
		out.Identified = out.Identified || len(b.Set.Identities) > 0 || b.Set.HasSidecars()
	}
	return out
}
