package localcatalog

import (
	"maps"
	"reflect"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/serverport"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/lists"
)

// rebuildTraffic attaches the routes and policies to a Service, which need not exist.
func (c *Catalog) rebuildTraffic(name catalog.ServiceName) {
	s := c.services[name]
	if s == nil {
		s = &service{}
	}
	byConsumer := map[string][]*traffic.Object{"": nil}
	for o := range c.objects.concerning(name) {
		consumer := o.Namespace
		if consumer == name.Namespace {
			consumer = ""
		}
		byConsumer[consumer] = append(byConsumer[consumer], o)
	}
	delete(c.statuses, name)
	delete(c.spanning, name)
	var views map[string]*catalog.Service
	for consumer, objects := range byConsumer {
		if consumer != "" {
			objects = slices.Concat(objects, byConsumer[""])
		}
		view, statuses := c.merge(name, s.plain, consumer, objects)
		for _, status := range statuses {
			if status.Origin.Cluster != "" && (consumer == "" || status.Origin.Namespace == consumer) {
				c.statuses[name] = append(c.statuses[name], status)
			}
		}
		if view == nil {
			continue
		}
		if views == nil {
			views = map[string]*catalog.Service{}
		}
		views[consumer] = reuse(s.views[consumer], view)
		if slices.ContainsFunc(view.Traffic.Targets(), func(t traffic.Target) bool { return t.Cluster == "" }) {
			c.spanning.add(name)
		}
	}
	if !maps.Equal(s.views, views) {
		s.views = views
		c.changes.services.add(name)
	}
	c.setRoutes(parentKey{name: name}, views[""])
	c.rebuildAnswers(s)
}

// reuse keeps the pointers of what has not changed, so that readers can compare them. old may be nil.
func reuse(old, next *catalog.Service) *catalog.Service {
	switch {
	case old == nil:
	case reflect.DeepEqual(old, next):
		return old
	case next.Traffic != nil && next.Traffic.Equal(old.Traffic):
		next.Traffic = old.Traffic
	}
	return next
}

// merge returns a Service as the callers in one namespace see it. plain is nil if it does not exist.
func (c *Catalog) merge(
	name catalog.ServiceName, plain *catalog.Service, consumer string, objects []*traffic.Object,
) (*catalog.Service, []traffic.Status) {
	defaults := c.policies.conditions.Defaults.Traffic(c.config.Region, name.Namespace)
	if len(objects)+len(defaults) == 0 {
		return plain, nil
	}
	versions := map[traffic.Target]*catalog.Service{}
	config, statuses := traffic.Merge(traffic.Input{
		Name:     traffic.Name(name),
		Service:  describe(plain),
		Local:    &traffic.Local{Consumer: consumer, Headless: plain != nil && plain.Headless},
		Objects:  objects,
		Defaults: defaults,
		Owns:     func(_, _ string) bool { return true },
		Refuses:  func(_, _ string, _ traffic.Name) []string { return nil },
		Grants: func(namespace string) []*traffic.Object {
			return slices.Collect(maps.Keys(c.objects.grants[namespace]))
		},
		Backend: func(t traffic.Target) *traffic.Service {
			if _, known := versions[t]; !known {
				versions[t] = c.version(t)
			}
			return describe(versions[t])
		},
	})
	if config == nil {
		return plain, statuses
	}
	routed := *plain
	routed.Traffic, routed.Versions = config, map[traffic.Target]*catalog.Service{}
	for _, t := range config.Targets() {
		routed.Versions[t] = versions[t]
	}
	return &routed, statuses
}

// version returns the endpoints of a backend, or nil. A target without a cluster is a federated service.
func (c *Catalog) version(t traffic.Target) *catalog.Service {
	name := catalog.ServiceName(t.Service)
	if t.Cluster != "" {
		if s := c.services[name]; s != nil {
			return s.plain
		}
		return nil
	}
	s := c.config.Federation.Service(name)
	if s == nil {
		return nil
	}
	return &catalog.Service{Name: name, Headless: s.Headless, Ports: s.Ports, Backends: s.Backends}
}

// describe returns what package traffic needs to know about a service, or nil for nil. It marks no port as mTLS,
// because a sidecar decides that for each endpoint, and so can combine any backends.
func describe(s *catalog.Service) *traffic.Service {
	if s == nil {
		return nil
	}
	out := &traffic.Service{}
	for _, p := range s.Ports {
		if p.Protocol == catalog.TCP {
			out.Ports = append(out.Ports, traffic.Port{Number: p.Number, Name: p.Name})
		}
	}
	out.Clusters = lists.Map(s.Backends, func(b catalog.Backend) string { return b.Set.Cluster })
	return out
}

// parentKey names a Service, or the federated service of that name.
type parentKey struct {
	name      catalog.ServiceName
	federated bool
}

// setRoutes records where the routes of a parent lead, because its policies govern the pods of its backends too. s is
// nil if the parent does not exist.
func (c *Catalog) setRoutes(parent parentKey, s *catalog.Service) {
	for _, name := range c.routes.Set(parent, serverport.RoutesToPods(s, c.config.Cluster)) {
		if backend := c.services[name]; backend != nil {
			c.markSelectedPods(backend)
			c.markListedPods(backend)
		}
	}
}

// Objectives returns those of the Services that have one.
func (c *Catalog) Objectives() map[catalog.ServiceName]*traffic.Objective {
	c.mu.RLock()
	defer c.mu.RUnlock()
	all := map[catalog.ServiceName]*traffic.Objective{}
	for name, s := range c.services {
		if view := s.views[""]; view != nil && view.Traffic.ServiceObjective() != nil {
			all[name] = view.Traffic.Objective
		}
	}
	return all
}
