package locality

import (
	"slices"

	"github.com/federator/federator/catalog"
)

// Resolve says where the clients of a service in one locality are sent; see the package comment for the rules. It changes nothing
// and can run concurrently. The result points into in.Service and keeps in for [Explain].
func Resolve(in Input) Resolution {
	if len(in.Backends) > 0 || in.Service != nil && len(in.Service.Versions) > 0 {
		return resolveVersions(in)
	}
	return resolveSet(in, setOptions{mayUseLastKnown: true})
}

// resolveOnce resolves the endpoints in in.Service.Backends. It applies no split, and treats every exclusion as complete.
func resolveOnce(in Input, options setOptions) Resolution {
	p := newPlan(in)
	defer p.release(p.borrow()) // reuses scratch memory
	p.settle(options)
	threshold := p.settlePanic()
	levels := p.levels(p.rank())
	setLevelLoads(levels, p.overprovisioning(), threshold)
	p.load(levels)
	res := Resolution{
		Service: p.in.Service.Name, Client: p.client, Policy: p.policyName, Drill: p.drill,
		Omitted: p.omitted, Ignored: p.ignored, in: p.in, partial: p.partial, laneless: p.laneless, trustsDoubted: p.trustsDoubted,
	}
	p.describeLevels(&res, levels)
	p.fill(&res)
	return res
}

// settle counts the endpoints of a new plan, and applies the exclusions. If that leaves too little, it starts again and expects less of
// the endpoints.
func (p *plan) settle(options setOptions) {
	p.apply(options)
	p.gather()
	p.choose()
	in := p.in
	switch lastKnown, differs := p.lastKnown(); {
	case p.needsDoubted():
		options.trustsDoubted = true
	case differs:
		options.mayUseLastKnown = false
		in.Service = lastKnown
	case p.needsDraining():
		options.usesDraining = true
	case p.needsUnreached():
		options.usesUnreached = true
	default:
		return
	}
	*p = newPlan(in)
	p.settle(options)
}

// lastKnown returns the service with the health that its clusters last reported, if this replica's own probes have left it no available
// endpoint. "I cannot reach it" must not bring back an endpoint that is known to be dead, or empty an answer. A version of a split gives
// its share to the others instead.
func (p *plan) lastKnown() (_ *catalog.Service, differs bool) {
	if p.reachesAvailable || !p.mayUseLastKnown {
		return nil, false
	}
	backends := slices.Clone(p.in.Service.Backends)
	for i := range backends {
		var changed bool
		backends[i], changed = backends[i].LastKnown()
		differs = differs || changed
	}
	return withBackends(p.in.Service, backends), differs
}

// needsDraining reports whether the plan must be made again with its draining endpoints. Like kube-proxy, a resolution uses those
// only if the client can reach no available one.
func (p *plan) needsDraining() bool {
	hasDraining := func(b catalog.Backend) bool { return slices.Contains(b.Health, catalog.Draining) }
	return !p.usesDraining && !p.reachesAvailable && slices.ContainsFunc(p.in.Service.Backends, hasDraining)
}

// levels counts the endpoints of each of the n priority levels, to which rank has assigned the zones.
func (p *plan) levels(n int) []level {
	levels := make([]level, n)
	zones := p.zones[p.firstRanked():]
	for i := range zones {
		levels[zones[i].level].add(&zones[i])
	}
	p.preferWorkingGateways(levels) // affects only host names in the public DNS zone, whose endpoints are ingress gateways
	return levels
}

// load divides the loads of the levels among their zones.
func (p *plan) load(levels []level) {
	p.loadByHealth(levels)
	if p.policy.Capacity != nil {
		p.limitToCapacity(levels)
	}
}

// loadByHealth is like [plan.load], and ignores the capacity.
func (p *plan) loadByHealth(levels []level) {
	zones := p.zones[p.firstRanked():]
	for i := range levels {
		end := 0
		for end < len(zones) && zones[end].level == i {
			end++
		}
		p.divideLevel(&levels[i], zones[:end])
		zones = zones[end:]
	}
}

// describeLevels makes the priorities, without their localities.
func (p *plan) describeLevels(res *Resolution, levels []level) {
	if len(levels) == 0 {
		return
	}
	res.Priorities = make([]Priority, len(levels))
	zones := p.zones[p.firstRanked():]
	for i := range zones {
		zone, l := &zones[i], &levels[zones[i].level]
		res.Priorities[zone.level] = Priority{
			Load: uint32(l.load), DegradedLoad: uint32(l.degradedLoad), Health: uint32(l.health),
			Panic: l.panic, Weighted: p.regions[zone.region].weighted,
		}
		res.Panic = res.Panic || zone.panic && zone.share.sum() > 0
		res.Degraded = res.Degraded || zone.share.degraded > 0
	}
}

// firstRanked returns the index of the first zone that is in the priority order. rank sorts the excluded zones before it.
func (p *plan) firstRanked() int {
	i := 0
	for i < len(p.zones) && p.zones[i].level < 0 {
		i++
	}
	return i
}

// divideLevel divides the load of one level among its zones. A zone normally counts with its configured weight times min(1,
// overprovisioning * available fraction). In panic mode it counts with the weights of its open endpoints, and in a group of
// regions with the weights of its available endpoints.
func (p *plan) divideLevel(l *level, zones []zonePlan) {
	const percent = Unit / 100 // converts a load, which is in percent, to a share in parts per million
	p.setConfigured(zones)
	// A level without traffic stands by. Clients take its endpoints for healthy, so it must not offer those that fail their check.
	if l.panic && (l.load > 0 || p.panicBefore == panicEverywhere) {
		for i := range zones {
			zones[i].panic = true
		}
		prorate(l.load*percent, len(zones), func(i int) uint64 { return zones[i].weightOpen },
			func(i int, part uint64) { zones[i].share.healthy = part })
		return
	}
	if first := zones[0].region; first != zones[len(zones)-1].region && !p.regions[first].weighted { // a group of regions
		prorate(l.healthyLoad*percent, len(zones),
			func(i int) uint64 { return zones[i].weightHealthy * max(1, zones[i].factor) },
			func(i int, part uint64) { zones[i].share.healthy = part })
		prorate(l.degradedLoad*percent, len(zones),
			func(i int) uint64 { return zones[i].weightDegraded },
			func(i int, part uint64) { zones[i].share.degraded = part })
		return
	}
	// effective is the normal weight from above, for scaledCount/scale available endpoints. The count is a fraction while a
	// recovered zone ramps up: 3 healthy endpoints with a ramp factor of Unit/2 count as 1.5.
	effective := func(zone *zonePlan, scaledCount, scale uint64) uint64 {
		if scaledCount == 0 {
			return 0
		}
		overprovisioned := mulDiv(p.overprovisioning()*Unit/100, scaledCount, zone.counted()*scale)
		return zone.configured * max(1, min(Unit, overprovisioned))
	}
	prorate(l.healthyLoad*percent, len(zones),
		func(i int) uint64 { return effective(&zones[i], zones[i].healthy*zones[i].factor, Unit) },
		func(i int, part uint64) { zones[i].share.healthy = part })
	prorate(l.degradedLoad*percent, len(zones),
		func(i int) uint64 { return effective(&zones[i], zones[i].degraded, 1) },
		func(i int, part uint64) { zones[i].share.degraded = part })
}

// fill makes the localities and puts the endpoints into them. To save allocations, all endpoints share one slice, in which each
// zone owns the range from zone.first to zone.next. Likewise, each priority gets a range of one slice of localities.
func (p *plan) fill(res *Resolution) {
	zones := p.zones[p.firstRanked():]
	total := 0
	for i := range zones {
		zones[i].first, zones[i].next = total, total
		total += int(zones[i].total)
	}
	endpoints := make([]Endpoint, total)
	localities := make([]Locality, len(zones))
	for i := range zones {
		zone := &zones[i]
		p.describe(&localities[i], zone)
		res.Stale = res.Stale || zone.stale && localities[i].Weight > 0
	}
	p.assignEndpoints(zones, localities, endpoints)
	first := 0
	for i := range zones {
		localities[i].Endpoints = endpoints[zones[i].first:zones[i].next:zones[i].next]
		if i+1 == len(zones) || zones[i+1].level != zones[i].level {
			res.Priorities[zones[i].level].Localities = localities[first : i+1 : i+1]
			first = i + 1
		}
	}
}

// describe fills in all fields of a locality except its endpoints.
func (p *plan) describe(to *Locality, zone *zonePlan) {
	r := &p.regions[zone.region]
	*to = Locality{
		Locality: zone.Locality, OwnCluster: zone.ownCluster, Why: r.why, RTT: r.rtt,
		Configured: uint32(zone.configured), Weight: uint32(zone.share.sum()),
		Total: int(zone.total), Healthy: int(zone.healthy), Degraded: int(zone.degraded),
		Admitted: uint32(zone.factor), Stale: zone.stale,
	}
	if r.why == SameRegion && zone.Zone != "" && zone.Zone == p.client.Zone {
		to.Why = SameZone
	}
	switch {
	case zone.panic:
		to.Serving = ServeAll
	case zone.share.healthy > 0 || zone.share.degraded == 0 && zone.healthy > 0: // a standby zone names its healthy endpoints too
		to.Serving = ServeHealthy
	}
	if zone.share.degraded > 0 {
		to.Serving |= ServeDegraded
	}
}

// assignEndpoints writes each endpoint into the range of endpoints that fill has reserved for its zone. It skips excluded
// zones, and the endpoints in other networks that no gateway port (lane) leads to.
func (p *plan) assignEndpoints(zones []zonePlan, localities []Locality, endpoints []Endpoint) {
	for i := range p.in.Service.Backends {
		backend := &p.in.Service.Backends[i]
		if backend.Set == nil {
			continue
		}
		regionStart := 0
		for regionStart < len(zones) && zones[regionStart].Region != backend.Region {
			regionStart++
		}
		current := -1 // the zone of the previous endpoint, which is usually in the same zone
		ownCluster := p.isPreferred(backend)
		path := p.remotePathTo(backend)
		needsLanes := p.view.needsLanes(backend.Region)
		var port catalog.Port
		if p.in.Port != 0 {
			port, _ = backend.Set.Exposes(p.in.Service.TCPPort(p.in.Port))
		}
		for j := range backend.Set.Endpoints {
			ep := &backend.Set.Endpoints[j]
			if needsLanes && !p.hasLane(backend, ep) || len(p.removedClusters) > 0 && isInAny(p.removedClusters, backend, ep.Zone) {
				continue
			}
			if current < 0 || zones[current].Zone != ep.Zone || zones[current].Region != backend.Region {
				if current = findZone(zones, regionStart, backend.Region, ep.Zone, ownCluster); current < 0 {
					continue
				}
			}
			state := p.stateOf(backend, j)
			to := &endpoints[zones[current].next]
			*to = Endpoint{Endpoint: ep, Cluster: backend.Set.Cluster, Health: state.health, Uncounted: state.uncounted}
			if port.Number != 0 {
				to.Port = ep.PortNumber(port)
			}
			if path != nil {
				to.makeRemote(path, port.Number)
			}
			if !state.closed {
				to.Weight = zones[current].endpointWeight(ep, state.health, localities[current].Serving)
			}
			zones[current].next++
		}
	}
}

// findZone returns the index of a zone, or -1. It begins to search at first.
func findZone(zones []zonePlan, first int, region, zone string, ownCluster bool) int {
	for i := first; i < len(zones); i++ {
		if zones[i].Zone == zone && zones[i].Region == region && zones[i].ownCluster == ownCluster {
			return i
		}
	}
	return -1
}

// endpointWeight returns the configured weight of an endpoint that serves, else 0. Where healthy and degraded endpoints share a
// locality, the weights are scaled so that each kind gets its share of the traffic.
func (zone *zonePlan) endpointWeight(ep *catalog.Endpoint, h catalog.Health, s Serving) uint32 {
	const scale = 1 << 10 // Unit * scale fits 32 bits
	switch {
	case !s.includes(h):
		return 0
	case s != ServeHealthy|ServeDegraded:
		return uint32(weightOf(ep))
	case h == catalog.Degraded:
		return uint32(max(1, mulDiv(weightOf(ep), zone.share.degraded*scale, zone.weightDegraded)))
	}
	return uint32(max(1, mulDiv(weightOf(ep), zone.share.healthy*scale, zone.weightHealthy)))
}
