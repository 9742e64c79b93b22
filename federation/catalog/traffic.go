package catalog

import (
	"cmp"
	"maps"
	"slices"

	"github.com/federator/federator/internal/policy/traffic"
)

// This file derives the services that clients see from the published sets. It hides unexported
// sets, and attaches routes, traffic policies and the endpoints of their backends.

// serve rebuilds the services that a change affects, and adds them to d.services. before holds the
// previous conditions.
func (c *Catalog) serve(d *dirty, before *Conditions) {
	c.updateMaintenance(d)
	c.updateRollouts(d)
	for _, name := range c.changedBackends(d, before) {
		addSubjects(c.traffic.byBackend[traffic.Name(name)], d.services)
		c.traffic.namespaces.noteCollector(c.traffic.byBackend[traffic.Name(name)])
	}
	if d.everyObject {
		for k := range c.traffic.decoded {
			d.objects[k] = struct{}{}
		}
		for _, decisions := range c.breakers {
			for k := range decisions {
				d.objects[k] = struct{}{}
			}
		}
	}
	for k := range d.objects {
		c.traffic.update(k, c.objects.find(k), d.services)
		c.breakers.update(k, c.objects.find(k), c.now, d.services)
	}
	if d.ownership || d.rules {
		for name := range c.traffic.bySubject {
			d.services[ServiceName(name)] = struct{}{}
		}
	}
	c.addStaleNamespaces(d)
	for name := range d.services {
		c.setServed(name, c.withRollout(name, c.withTraffic(name, c.answering(name))))
	}
}

// changedBackends returns the services whose changes may affect the routes that use them. It marks
// the parents of routes as dirty if their mTLS requirement has changed.
func (c *Catalog) changedBackends(d *dirty, before *Conditions) []ServiceName {
	if len(c.traffic.decoded) == 0 {
		return nil
	}
	names := slices.Collect(maps.Keys(d.services))
	if before == c.cond || !d.affectsKinds(KindMTLS, KindClusterMTLS) {
		return names
	}
	for _, pair := range [][2]map[string]*MTLS{{before.MTLS, c.cond.MTLS}, {c.cond.MTLS, before.MTLS}} {
		for written, policy := range pair[0] {
			if other := pair[1][written]; other != nil && slices.Equal(policy.Ports, other.Ports) {
				continue
			}
			if name, err := ParseServiceName(written); err == nil {
				names = append(names, name)
				addSubjects(c.traffic.bySubject[traffic.Name(name)], d.services)
			}
		}
	}
	return names
}

// exported returns a service without its unexported sets, or nil if no set remains.
func (c *Catalog) exported(name ServiceName) *Service {
	s := c.inService(name)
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

// withTraffic returns a service with its routes and policies, and records their statuses. s is nil
// if the service is not exported.
func (c *Catalog) withTraffic(name ServiceName, s *Service) *Service {
	objects := c.traffic.concerning(name)
	if len(objects) == 0 {
		delete(c.traffic.statuses, name)
		return s
	}
	versions := map[traffic.Target]*Service{}
	config, statuses := traffic.Merge(traffic.Input{
		Name: traffic.Name(name), Service: c.describe(s), Objects: objects, Owns: c.mayWrite, Rollout: c.grantedRollout(name),
		Grants: func(namespace string) []*traffic.Object {
			return slices.Collect(maps.Keys(c.traffic.grants[namespace]))
		},
		Refuses: func(region, cluster string, service traffic.Name) []string {
			return c.rules.refusing(c.rules.naming(ServiceName(service)), region, cluster)
		},
		Backend: func(t traffic.Target) *traffic.Service {
			if _, known := versions[t]; !known {
				versions[t] = c.version(s, t)
			}
			backend := c.describe(versions[t])
			if backend != nil && c.awaitsSidecars(name, versions[t]) {
				backend.Identified = true
			}
			return backend
		},
	})
	c.traffic.statuses[name] = statuses
	if len(statuses) == 0 {
		delete(c.traffic.statuses, name)
	}
	if config == nil {
		return s
	}
	c.followRollouts(s, config, versions)
	routed := *s
	routed.Traffic, routed.Versions = config, map[traffic.Target]*Service{}
	if old := c.served(name); old != nil && old.Traffic.Equal(config) {
		routed.Traffic = old.Traffic // so that readers can compare pointers
	}
	routed.Breakers = c.breakers.inEffect(&routed)
	for _, t := range config.Targets() {
		routed.Versions[t] = versions[t]
	}
	return &routed
}

// version returns the endpoints of a backend that may serve on behalf of a parent, or nil.
func (c *Catalog) version(parent *Service, t traffic.Target) *Service {
	name := ServiceName(t.Service)
	all := cmp.Or(c.activeBackend(name), c.inService(name))
	if name == parent.Name {
		all = parent
	}
	return c.versionAmong(parent, t, all)
}

// versionAmong is like [Catalog.version], for a backend that has the endpoints of all, which may be nil.
func (c *Catalog) versionAmong(parent *Service, t traffic.Target, all *Service) *Service {
	if all == nil {
		return nil
	}
	name := ServiceName(t.Service)
	var backends []Backend
	for _, b := range all.Backends {
		if t.Cluster != "" && t.Cluster != b.Set.Cluster {
			continue
		}
		if b.Set.Unexported {
			// It stands under the parent's export rule. To serve beyond its cluster's share of the
			// parent, it must also pass the rules for its own name.
			own := slices.IndexFunc(parent.Backends, func(p Backend) bool { return p.Set.Cluster == b.Set.Cluster })
			if own < 0 || t.Cluster == "" && c.rules.refusing(c.rules.naming(name), b.Region, b.Set.Cluster) != nil {
				continue
			}
			inheriting := *b.Set
			inheriting.Identities = parent.Backends[own].Set.Identities
			b.Set = &inheriting
		}
		backends = append(backends, b)
	}
	return serviceOf(name, backends)
}

// describe returns what package traffic needs to know about a service, or nil for nil.
func (c *Catalog) describe(s *Service) *traffic.Service {
	if s == nil {
		return nil
	}
	out := &traffic.Service{}
	policy := c.cond.MTLS[s.Name.String()]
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
