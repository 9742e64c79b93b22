package locality

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/lists"
)

// This file applies the evacuations of whole regions, and the scoped ones, which are limited to a zone, a cluster or a service.
//
// A plan can only evacuate a scope completely, so partial evacuations are a mix of several resolutions. Suppose that zone A is
// evacuated by 20 % and zone B by 50 %. Then 20 % of the traffic is resolved without A and B, 30 % without B, and 50 % with both.
// So each scope loses its own share, and where two overlap, the greater. The first resolution, which evacuates everything, also
// decides for the others which evacuations the safety rules forbid.

// resolveSet resolves the endpoints in in.Service.Backends. It applies no split.
func resolveSet(in Input, options setOptions) Resolution {
	if in.Service == nil || len(in.Service.Evacuations) == 0 {
		return resolveUnderBreakers(in, options)
	}
	fullyEvacuated := resolveUnderBreakers(in, options)
	partial := fullyEvacuated.partialEvacuations()
	if len(partial) == 0 {
		return fullyEvacuated
	}
	// The sorted shares cut the traffic into bands: 0-20 %, 20-50 % and 50-100 % in the example. The first avoids every scope.
	bandEnds := []uint64{Unit}
	for _, e := range partial {
		bandEnds = lists.AppendNew(bandEnds, uint64(e.Share))
	}
	slices.Sort(bandEnds)
	options.whole = &fullyEvacuated // the other bands reuse its decisions on the safety rules
	m := newMixer(in)
	var bandStart uint64
	for i, bandEnd := range bandEnds {
		res := fullyEvacuated
		if i > 0 {
			band := in
			band.Service = withEvacuationsFrom(in.Service, bandEnd)
			res = resolveUnderBreakers(band, options)
		}
		// The band's width is its weight in the mix. The zero origin is the service itself, and nil skips no endpoint.
		m.add(&res, origin{}, portion{share: bandEnd - bandStart, standby: bandEnd - bandStart}, nil)
		bandStart = bandEnd
		m.res.Omitted = res.Omitted // the last resolution omits only what all of them omit
	}
	m.res.Ignored = fullyEvacuated.Ignored
	mixed := m.finish()
	mixed.markEvacuating(partial)
	return mixed
}

// withEvacuationsFrom returns the service with only the scoped evacuations that move at least minShare of their traffic.
func withEvacuationsFrom(s *catalog.Service, minShare uint64) *catalog.Service {
	if s == nil || len(s.Evacuations) == 0 {
		return s
	}
	next := *s
	movesLess := func(e *catalog.ActiveEvacuation) bool { return uint64(e.Share) < minShare }
	next.Evacuations = slices.DeleteFunc(slices.Clone(s.Evacuations), movesLess)
	return &next
}

// partialEvacuations returns the evacuations that move only part of the traffic of their scope, and are not ignored.
func (r *Resolution) partialEvacuations() (partial []*catalog.ActiveEvacuation) {
	for _, e := range r.in.Service.Evacuations {
		touches := slices.ContainsFunc(AllBackends(r.in.Service), e.Scope.Touches)
		if e.Share < Unit && touches && !slices.ContainsFunc(r.Ignored, scoped(e).omission().sameExclusion) {
			partial = append(partial, e)
		}
	}
	return partial
}

func (r *Resolution) markEvacuating(partial []*catalog.ActiveEvacuation) {
	for _, priority := range r.Priorities {
		for _, l := range priority.Localities {
			for i := range l.Endpoints {
				ep := &l.Endpoints[i]
				for _, e := range partial {
					if e.Scope.Contains(l.Region, ep.Cluster, l.Zone) {
						ep.Evacuating = max(ep.Evacuating, e.Share)
					}
				}
			}
		}
	}
}

// scopedEvacuation returns the evacuation behind an omission. It is nil for that of a whole region.
func (r *Resolution) scopedEvacuation(o Omission) *catalog.ActiveEvacuation {
	for _, e := range r.in.Service.Evacuations {
		if e.Object.Name == o.Evacuation {
			return e
		}
	}
	return nil
}

// evacuation is the common form of a region's evacuation and a scoped evacuation.
type evacuation struct {
	scope  catalog.Scope
	name   string // see [Omission.Evacuation]
	since  time.Time
	forced bool
}

func scoped(e *catalog.ActiveEvacuation) evacuation {
	return evacuation{scope: e.Scope, name: e.Object.Name, since: e.Since, forced: e.Forced}
}

func (e evacuation) omission() Omission {
	at := catalog.Locality{Region: e.scope.Region, Zone: e.scope.Zone}
	return Omission{Locality: at, Cluster: e.scope.Cluster, Cause: Evacuated, Evacuation: e.name}
}

// evacuations returns the evacuations that operators started, the oldest first, followed by those from Kubernetes
// namespaces.
func (p *plan) evacuations() []evacuation {
	var operators, namespaces []evacuation
	for region, e := range p.in.Conditions.Evacuations {
		operators = append(operators, evacuation{scope: catalog.Scope{Region: region}, since: e.Started, forced: e.Forced})
	}
	for _, e := range p.in.Service.Evacuations {
		if e.FromCluster() {
			namespaces = append(namespaces, scoped(e))
		} else {
			operators = append(operators, scoped(e))
		}
	}
	slices.SortFunc(operators, func(a, b evacuation) int {
		return cmp.Or(a.since.Compare(b.since), strings.Compare(a.scope.Region, b.scope.Region), strings.Compare(a.name, b.name))
	})
	return append(operators, namespaces...)
}

// evacuate excludes the evacuated scopes. It ignores an evacuation that would leave no usable endpoint, or that is not
// forced and would break a safety rule.
func (p *plan) evacuate() {
	if len(p.in.Conditions.Evacuations)+len(p.in.Service.Evacuations) == 0 {
		return
	}
	for _, e := range p.evacuations() {
		remains := func(zone *zonePlan) endpointCounts {
			all, _ := p.countInScope(&e.scope, zone)
			return zone.endpointCounts.minus(all)
		}
		var before, after endpointCounts
		for i := range p.zones {
			if zone := &p.zones[i]; p.isIncluded(zone) {
				before.add(zone.endpointCounts)
				after.add(remains(zone))
			}
		}
		o := e.omission()
		// Skip a scope that has no endpoint left, and an evacuation that was already ignored for the traffic as a whole.
		if after.total == before.total || p.ignoreAsBefore(o) {
			continue
		}
		leavesEnough := after.total > 0 && after.prospect() >= before.prospect()
		if leavesEnough && !e.forced {
			o.Rule = p.brokenRule(o, remains)
		}
		if !leavesEnough || o.Rule != "" {
			p.ignored = append(p.ignored, o)
			continue
		}
		p.removeScope(&e.scope)
		p.omitted = append(p.omitted, o)
	}
}

// ignoreAsBefore reports whether an exclusion is in p.ignoredBefore, and if so records it as ignored here too. This keeps each part of the
// traffic, such as a band of a partial evacuation, consistent with the resolution of the whole.
func (p *plan) ignoreAsBefore(o Omission) bool {
	i := slices.IndexFunc(p.ignoredBefore, o.sameExclusion)
	if i >= 0 {
		p.ignored = append(p.ignored, p.ignoredBefore[i])
	}
	return i >= 0
}

// countInScope counts the remaining endpoints of a zone that are in a scope, and those of them that are drilled.
func (p *plan) countInScope(s *catalog.Scope, zone *zonePlan) (all, drilled endpointCounts) {
	switch {
	case zone.Region != s.Region || s.Zone != "" && zone.Zone != s.Zone:
		return all, drilled
	case s.Cluster == "":
		return zone.endpointCounts, zone.drilled
	}
	for i := range p.in.Service.Backends {
		b := &p.in.Service.Backends[i]
		inCluster := b.Set != nil && b.Region == s.Region && b.Set.Cluster == s.Cluster
		// If the client's cluster is preferred, its endpoints have a zonePlan of their own, which is marked ownCluster.
		if !inCluster || p.isEvacuated(b) || p.isPreferred(b) != zone.ownCluster {
			continue
		}
		for j := range b.Set.Endpoints {
			ep := &b.Set.Endpoints[j]
			if ep.Zone != zone.Zone || p.view.needsLanes(b.Region) && !p.hasLane(b, ep) {
				continue // the zone never counted an endpoint that no gateway port (lane) leads to
			}
			all.count(p.stateOf(b, j), weightOf(ep))
			if p.drill != nil && p.drill.Scope.Contains(b.Region, b.Set.Cluster, ep.Zone) {
				drilled.count(p.stateOf(b, j), weightOf(ep))
			}
		}
	}
	return all, drilled
}

// removeScope takes the endpoints of a scope out of the plan, and with them a region that has no others.
func (p *plan) removeScope(s *catalog.Scope) {
	regionRemains := false
	for i := range p.zones {
		zone := &p.zones[i]
		if zone.Region != s.Region || !p.isIncluded(zone) {
			continue
		}
		all, drilled := p.countInScope(s, zone)
		if all.total == zone.total {
			zone.level = dropped
			continue
		}
		zone.endpointCounts = zone.endpointCounts.minus(all)
		zone.drilled = zone.drilled.minus(drilled)
		regionRemains = true
	}
	for i := range p.regions {
		if r := &p.regions[i]; r.name == s.Region {
			r.excluded = !regionRemains
		}
	}
	if s.Cluster != "" {
		p.evacuatedClusters = append(p.evacuatedClusters, s.Cluster)
		p.weigh()
	}
}

func (p *plan) isEvacuated(b *catalog.Backend) bool {
	return slices.Contains(p.evacuatedClusters, b.Set.Cluster)
}
