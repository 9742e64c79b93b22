package publisher

import (
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source/probe"
)

// retarget updates the prober's targets after the services in scope changed. It probes all
// endpoints of the cluster while this replica owns it, and else none.
func (p *Publisher) retarget(in scope) {
	var backends []catalog.Backend
	if _, owner := p.ownership(); owner {
		backends = p.backendsIn(in)
	}
	outdated := p.replaceProbing(in, backends) // the sets that were probed until now; the loop removes the unchanged ones
	var stale []probe.Key
	var targets, defaultTargets []probe.Target
	var restored []catalog.HealthChange
	publishedHealth := map[probe.Key]catalog.Health{}
	for _, b := range backends {
		if outdated[b.Set.SetKey] == b.Set {
			delete(outdated, b.Set.SetKey) // sets are immutable, so this one is unchanged, and its probes continue
		} else if b.Set.Check != nil {
			for i, target := range probe.Targets(b.Set) { // one for each endpoint, in their order
				if b.Set.Endpoints[i].Origin == "" { // an Origin marks an endpoint whose health another source reports
					targets = append(targets, target)
				}
			}
			for i := range b.Set.Endpoints {
				publishedHealth[probe.Key{Set: b.Set.SetKey, Endpoint: b.Set.Endpoints[i].ID}] = proberHealth(&b, i)
			}
		} else {
			checked, unchecked := p.defaultTargets(&b)
			defaultTargets, restored = append(defaultTargets, checked...), append(restored, unchecked...)
		}
	}
	for _, set := range outdated {
		for i := range set.Endpoints {
			stale = append(stale, probe.Key{Set: set.SetKey, Endpoint: set.Endpoints[i].ID})
		}
	}
	if len(stale)+len(targets) > 0 {
		// stale has all endpoints of the replaced sets, and targets those of the new sets. New probes start at the published health.
		p.prober.Update(stale, targets, func(k probe.Key) catalog.Health { return publishedHealth[k] })
	}
	if len(stale)+len(defaultTargets) > 0 {
		p.defaultProber.Update(stale, defaultTargets, func(k probe.Key) catalog.Health { return p.Catalog.HealthResult(k.Set, k.Endpoint) })
	}
	p.emit(restored)
}

// proberHealth returns the health of endpoint i as a prober expresses it.
func proberHealth(b *catalog.Backend, i int) catalog.Health {
	switch {
	case b.IsPaused(i):
		return catalog.Degraded
	case b.IsUnreached(i):
		return catalog.Unreached
	}
	return b.Health[i]
}

// HasProbed reports whether the results of the cluster's health checks are current. After a start they are as old as the last
// run, until this replica has checked every endpoint again, or has learned that another replica does that.
func (p *Publisher) HasProbed() bool {
	owned, isOwner := p.ownership()
	if !isOwner && owned.owner != "" {
		return true
	}
	published := p.Published()
	p.mu.Lock()
	defer p.mu.Unlock()
	isNotProbed := func(b catalog.Backend) bool { return b.Set.Check != nil && p.probing[b.Set.SetKey] == nil }
	return !slices.ContainsFunc(published, isNotProbed) && p.prober.AllSettled()
}

// replaceProbing replaces the part of p.probing in scope with backends. It returns the former sets that have a health check.
func (p *Publisher) replaceProbing(in scope, backends []catalog.Backend) map[catalog.SetKey]*catalog.EndpointSet {
	p.mu.Lock()
	defer p.mu.Unlock()
	checked := map[catalog.SetKey]*catalog.EndpointSet{}
	remove := func(set *catalog.EndpointSet) {
		if p.proberOf(set) != nil {
			checked[set.SetKey] = set
		}
		delete(p.probing, set.SetKey)
	}
	if in.all {
		for _, set := range p.probing {
			remove(set)
		}
	}
	for name := range in.names {
		if set := p.probing[p.key(name)]; set != nil {
			remove(set)
		}
	}
	for _, b := range backends {
		p.probing[b.Set.SetKey] = b.Set
	}
	return checked
}
