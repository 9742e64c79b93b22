package catalog

import (
	"maps"
	"slices"

	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/catalog/policy/traffic"
)

// Suppose that a route of shop/web has the backend shop/cart, which is being rolled out. The route's requests reach the new version
// when the rollout finishes, so they must take part in its steps too. This file splits such a backend into its two versions. A
// route's rules are the same for clients of all regions, so the split uses the step of the replica's own region.

// routedRollout returns the rollout that the routes to a backend follow, or nil.
func (m *composer) routedRollout(backend ServiceName) *canary.View {
	if m.grantedRollout(backend) == "" { // there is no open rollout, or this region has not agreed to it
		return nil
	}
	return m.rollouts.history(backend).Open(m.records.region)
}

// followRollouts replaces each backend that is being rolled out by its two versions, in the rules and
// splits of a new configuration. It adds the endpoints of those versions to versions.
func (m *composer) followRollouts(parent *Service, config *traffic.Config, versions map[traffic.Target]*Service) {
	type division struct {
		stable, next traffic.Name // the old and the new version
		percent      uint32       // the share of next
	}
	divisions := map[traffic.Target]division{}
	endpoints := map[traffic.Target]*Service{}
	for _, t := range config.Targets() {
		name := ServiceName(t.Service)
		rollout := m.routedRollout(name)
		if rollout == nil || name == parent.Name {
			continue
		}
		// The new version's endpoints that this route may use. Without any, the backend stays undivided.
		next := m.versionAmong(parent, t, m.permittedBackend(name, rollout.To()))
		if next == nil {
			continue
		}
		divisions[t] = division{rollout.From, rollout.To(), uint32(rollout.Percent(m.records.region))}
		endpoints[traffic.Target{Service: rollout.From, Cluster: t.Cluster}] = renamed(versions[t], ServiceName(rollout.From))
		endpoints[traffic.Target{Service: rollout.To(), Cluster: t.Cluster}] = renamed(next, ServiceName(rollout.To()))
	}
	if len(divisions) == 0 {
		return
	}
	maps.Copy(versions, endpoints)
	divide := func(backends []traffic.Backend) (out []traffic.Backend) {
		for _, b := range backends {
			d, divided := divisions[b.Target()]
			if !divided || b.Problem != "" { // an unusable backend is not divided
				b.Weight *= 100 // the same scale as the divided backends, whose weights are multiplied by percentages
				out = append(out, b)
				continue
			}
			stable, next := b, b
			stable.Service = d.stable
			stable.Weight = b.Weight * (100 - d.percent)
			next.Service = d.next
			next.Weight = b.Weight * d.percent
			out = append(out, stable, next)
		}
		return out
	}
	for i := range config.Rules {
		config.Rules[i].Backends = divide(config.Rules[i].Backends)
	}
	for i := range config.Splits {
		config.Splits[i].Backends = divide(config.Splits[i].Backends)
	}
}

// RoutedTo returns the other services that have a route with a service as a backend, in order.
func (c *Catalog) RoutedTo(backend ServiceName) (parents []ServiceName) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	for route := range c.composer.traffic.byBackend[traffic.Name(backend)] {
		for _, parent := range route.Subjects() {
			if ServiceName(parent) != backend {
				parents = append(parents, ServiceName(parent))
			}
		}
	}
	slices.SortFunc(parents, ServiceName.Compare)
	return slices.Compact(parents)
}

// RollingOut reports whether the service, or a backend of one of its routes, has a rollout in progress.
func (c *Catalog) RollingOut(name ServiceName) bool {
	c.mu.RLock()
	defer c.mu.RUnlock()
	open := func(of traffic.Name) bool {
		return slices.ContainsFunc(c.composer.rollouts.history(ServiceName(of)).Rollouts, func(v *canary.View) bool { return !v.State.Ended() })
	}
	if len(c.composer.rollouts.byService) == 0 {
		return false
	}
	for o := range c.composer.traffic.bySubject[traffic.Name(name)] {
		if slices.ContainsFunc(o.BackendNames(), open) {
			return true
		}
	}
	return open(traffic.Name(name))
}
