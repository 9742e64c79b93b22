package locality

import "github.com/federator/federator/federation/catalog"

// Resolve says where the clients of a service in one locality are sent; see the package comment for the rules. It changes nothing
// and can run concurrently. The result points into in.Service and keeps in for [Explain].
func Resolve(in Input) Resolution {
	if len(in.Backends) > 0 || in.Service != nil && len(in.Service.Versions) > 0 {
		return resolveVersions(in)
	}
	return resolveSet(in, setOptions{})
}

// resolveOnce resolves the endpoints in in.Service.Backends. It applies no split, and only the breakers that the options list.
func resolveOnce(in Input, options setOptions) Resolution {
	p := newPlan(in)
	defer p.release(p.borrow())
	p.apply(options)
	p.gather()
	p.choose()
	var afterDrill *plan
	switch {
	case p.drill == nil:
	case p.drill.Share >= Unit:
		p.removeDrilledScope()
	default:
		afterDrill = p.withoutDrilledScope()
	}
	levels := p.levels(p.rank())
	spread(levels, p.overprovisioning(), p.thresholdFor(levels))
	p.load(levels)
	if afterDrill != nil {
		p.blend(afterDrill, levels)
	}
	res := Resolution{
		Service: p.in.Service.Name, Client: p.client, Policy: p.name, Drill: p.effect(),
		Omitted: p.omitted, Ignored: p.ignored, in: p.in, laneless: p.laneless,
	}
	p.describeLevels(&res, levels)
	p.fill(&res)
	return res
}

// levels sums up the places (zones of a region) of each of the n levels that rank made.
func (p *plan) levels(n int) []level {
	levels := make([]level, n)
	places := p.places[p.ranked():]
	for i := range places {
		at := &places[i]
		l := &levels[at.level]
		l.total += at.total
		l.healthy += at.healthy
		l.degraded += at.degraded
		l.admitted += at.healthy * at.factor
	}
	p.preferWorkingGateways(levels)
	return levels
}

// load divides the loads of the levels among their places.
func (p *plan) load(levels []level) {
	p.loadByHealth(levels)
	if p.policy.Capacity != nil {
		p.limitToCapacity(levels)
	}
}

// loadByHealth is like [plan.load], and ignores the capacity.
func (p *plan) loadByHealth(levels []level) {
	places := p.places[p.ranked():]
	for i := range levels {
		end := 0
		for end < len(places) && places[end].level == i {
			end++
		}
		p.share(&levels[i], places[:end])
		places = places[end:]
	}
}

// describeLevels makes the priorities, without their localities.
func (p *plan) describeLevels(res *Resolution, levels []level) {
	if len(levels) == 0 {
		return
	}
	res.Priorities = make([]Priority, len(levels))
	places := p.places[p.ranked():]
	for i := range places {
		at, l := &places[i], &levels[places[i].level]
		res.Priorities[at.level] = Priority{
			Load: uint32(l.load), DegradedLoad: uint32(l.degradedLoad), Health: uint32(l.health),
			Panic: l.panic, Weighted: p.regions[at.region].weighted,
		}
		res.Panic = res.Panic || at.panic && at.share.sum() > 0
		res.Degraded = res.Degraded || at.share.degraded > 0
	}
}

// ranked returns the index of the first place that is in the priority order.
func (p *plan) ranked() int {
	i := 0
	for i < len(p.places) && p.places[i].level < 0 {
		i++
	}
	return i
}

// share divides the load of one level among its places. A place normally counts with its configured weight times min(1,
// overprovisioning * available fraction). In panic mode it counts with the weights of all its endpoints, and in a group of
// regions with the weights of its available endpoints.
func (p *plan) share(l *level, places []place) {
	const percent = Unit / 100
	p.configure(places)
	if l.panic {
		for i := range places {
			places[i].panic = true
		}
		split(l.load*percent, len(places), func(i int) uint64 { return places[i].weightAll },
			func(i int, part uint64) { places[i].share.healthy = part })
		return
	}
	if first := places[0].region; first != places[len(places)-1].region && !p.regions[first].weighted { // a group of regions
		split(l.healthyLoad*percent, len(places),
			func(i int) uint64 { return places[i].weightHealthy * max(1, places[i].factor) },
			func(i int, part uint64) { places[i].share.healthy = part })
		split(l.degradedLoad*percent, len(places),
			func(i int) uint64 { return places[i].weightDegraded },
			func(i int, part uint64) { places[i].share.degraded = part })
		return
	}
	effective := func(at *place, part, unit uint64) uint64 {
		if part == 0 {
			return 0
		}
		return at.configured * max(1, min(Unit, mulDiv(p.overprovisioning()*Unit/100, part, at.total*unit)))
	}
	split(l.healthyLoad*percent, len(places),
		func(i int) uint64 { return effective(&places[i], places[i].healthy*places[i].factor, Unit) },
		func(i int, part uint64) { places[i].share.healthy = part })
	split(l.degradedLoad*percent, len(places),
		func(i int) uint64 { return effective(&places[i], places[i].degraded, 1) },
		func(i int, part uint64) { places[i].share.degraded = part })
}

// fill makes the localities and puts the endpoints into them.
func (p *plan) fill(res *Resolution) {
	places := p.places[p.ranked():]
	total := 0
	for i := range places {
		places[i].first, places[i].next = total, total
		total += int(places[i].total + places[i].gone)
	}
	endpoints := make([]Endpoint, total)
	localities := make([]Locality, len(places))
	for i := range places {
		at := &places[i]
		p.describe(&localities[i], at)
		res.Stale = res.Stale || at.stale && localities[i].Weight > 0
	}
	p.assignEndpoints(places, localities, endpoints)
	first := 0
	for i := range places {
		localities[i].Endpoints = endpoints[places[i].first:places[i].next:places[i].next]
		if i+1 == len(places) || places[i+1].level != places[i].level {
			res.Priorities[places[i].level].Localities = localities[first : i+1 : i+1]
			first = i + 1
		}
	}
}

// describe fills in all fields of a locality except its endpoints.
func (p *plan) describe(to *Locality, at *place) {
	r := &p.regions[at.region]
	*to = Locality{
		Locality: at.Locality, OwnCluster: at.own, Why: r.why, RTT: r.rtt,
		Configured: uint32(at.configured), Weight: uint32(at.share.sum()), Drilled: int(at.drilled.total),
		Total: int(at.total), Healthy: int(at.healthy), Degraded: int(at.degraded),
		Admitted: uint32(at.factor), Stale: at.stale,
	}
	if r.why == SameRegion && at.Zone != "" && at.Zone == p.client.Zone {
		to.Why = SameZone
	}
	switch {
	case at.panic:
		to.Serving = ServeAll
	case at.share.healthy > 0 || at.share.degraded == 0 && at.healthy > 0:
		to.Serving = ServeHealthy
	}
	if at.share.degraded > 0 {
		to.Serving |= ServeDegraded
	}
	if at.gone > 0 {
		to.Serving |= ServeUndrilled
	}
}

// assignEndpoints puts every endpoint into its place.
func (p *plan) assignEndpoints(places []place, localities []Locality, endpoints []Endpoint) {
	for i := range p.in.Service.Backends {
		b := &p.in.Service.Backends[i]
		if b.Set == nil || p.isEvacuated(b) {
			continue
		}
		first := 0
		for first < len(places) && places[first].Region != b.Region {
			first++
		}
		at := -1 // the place of the previous endpoint, which is usually in the same zone
		own := p.isPreferred(b)
		path, needsLanes := p.remotePathTo(b), p.view.needsLanes(b.Region)
		var port catalog.Port
		if p.in.Port != 0 {
			port, _ = b.Set.Exposes(p.in.Service.TCPPort(p.in.Port))
		}
		for j := range b.Set.Endpoints {
			ep := &b.Set.Endpoints[j]
			if needsLanes && !p.hasLane(b, ep) {
				continue
			}
			if at < 0 || places[at].Zone != ep.Zone || places[at].Region != b.Region {
				if at = find(places, first, b.Region, ep.Zone, own); at < 0 {
					continue
				}
			}
			h, drilled := healthOf(b, j), p.drill != nil && inScope(&p.drill.Scope, b, ep)
			to := &endpoints[places[at].next]
			*to = Endpoint{Endpoint: ep, Cluster: b.Set.Cluster, Health: h, Drilled: drilled}
			if port.Number != 0 {
				to.Port = ep.PortNumber(port)
			}
			if path != nil {
				to.makeRemote(path, port.Number)
			}
			if !p.in.Service.Headless || !b.Closed(j) {
				to.Weight = places[at].endpointWeight(ep, h, localities[at].Serving, drilled)
			}
			places[at].next++
		}
	}
}

// find returns the index of a place, or -1. It begins to search at first.
func find(places []place, first int, region, zone string, own bool) int {
	for i := first; i < len(places); i++ {
		if places[i].Zone == zone && places[i].Region == region && places[i].own == own {
			return i
		}
	}
	return -1
}

// endpointWeight returns the configured weight of an endpoint that serves, else 0. Where endpoints of several kinds share a locality
// (healthy and degraded, drilled and not), the weights are scaled so that each kind gets its share of the traffic.
func (at *place) endpointWeight(ep *catalog.Endpoint, h catalog.Health, s Serving, drilled bool) uint32 {
	const scale = 1 << 10 // Unit * scale fits 32 bits
	partlyDrilled := at.gone == 0 && at.drilled.total > 0 && at.drilled.total < at.total && at.share.sum() > 0
	switch {
	case !s.includes(h) || drilled && at.gone > 0:
		return 0
	case s&(ServeHealthy|ServeDegraded) != ServeHealthy|ServeDegraded && !partlyDrilled:
		return uint32(weightOf(ep))
	}
	part, sum := at.share.of(h, s), at.endpointCounts.weightOf(h, s)
	if partlyDrilled {
		part, sum = at.kept.of(h, s), at.drilled.weightOf(h, s)
		if !drilled {
			part, sum = at.share.of(h, s)-part, at.endpointCounts.weightOf(h, s)-sum
		}
	}
	return uint32(max(1, mulDiv(weightOf(ep), part*scale, sum)))
}

// of returns the share that the endpoints with health h divide among them.
func (s shares) of(h catalog.Health, serving Serving) uint64 {
	if h == catalog.Degraded && serving&ServeAll == 0 {
		return s.degraded
	}
	return s.healthy
}

// weightOf returns the total weight of the endpoints that divide the result of [shares.of].
func (t *endpointCounts) weightOf(h catalog.Health, serving Serving) uint64 {
	switch {
	case serving&ServeAll != 0:
		return t.weightAll
	case h == catalog.Degraded:
		return t.weightDegraded
	}
	return t.weightHealthy
}
