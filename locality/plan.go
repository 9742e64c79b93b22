package locality

import (
	"slices"
	"time"

	"github.com/federator/federator/catalog"
)

// plan is the working state of one resolution. [resolveOnce] takes it through these steps: gather counts the endpoints into
// regions and zones, choose excludes those that must not serve, rank gives each remaining zone a priority level, and load
// divides the traffic among the zones.
type plan struct {
	in         Input
	client     catalog.Locality
	policy     catalog.Policy
	policyName string
	regions    []region
	zones      []zonePlan
	omitted    []Omission    // the exclusions that were applied
	ignored    []Omission    // the exclusions that were not, for example because no endpoint would be left
	partial    []Omission    // the exclusions that are not ignored, and move only a part of the traffic
	drill      *Drill        // the drill that applies to the service, or nil
	drilled    catalog.Scope // the scope of the only drill that can apply
	setOptions
	// distances are the round-trip times that rank the regions, and measuredIn is the region that measured them.
	distances  map[string]time.Duration
	measuredIn string
	// preferred is the client's cluster if it ranks before the other clusters of its region.
	preferred string
	view      networkView
	// laneless are the endpoints in other networks that are left out because no lane (gateway port) leads to them.
	laneless []lanelessEndpoint
	// flat is the same plan without network boundaries. It is set if there are safety rules and the client cannot use the
	// service's other networks; see [plan.brokenRule].
	flat *plan
	// removedClusters are the scopes of the excluded clusters, whose endpoints no longer count in their zones.
	removedClusters []catalog.Scope
	// ignoredBefore is set if this plan resolves only a part of the traffic. It has the exclusions that were ignored for the whole.
	ignoredBefore []Omission
	// reachesAvailable is true if an available endpoint is left before anything is excluded on purpose.
	reachesAvailable bool
	// panicBefore is the extent of panic mode under plain failover, and excludesOnPurpose is true if an evacuation, a weight of 0,
	// a breaker, a hold or a drill applies. [plan.choose] sets both for [plan.settlePanic].
	panicBefore       panicExtent
	excludesOnPurpose bool
	// panicVaries is true if panicBefore may be different for another client.
	panicVaries bool
	// serving is the result of [plan.servingRegions], or nil.
	serving []string
	// hasLastResort is true if any zone is one.
	hasLastResort bool
}

// setOptions adapt the resolution of a set of endpoints to its role in a split, or to its purpose.
type setOptions struct {
	// rampSuffix is appended to a zone to find its ramp factor; see [rampSuffix].
	rampSuffix string
	// outer is set for a backend of a cluster's split. It is the resolution that gave the cluster
	// its share, and has already evaluated the safety rules and the drill.
	outer *Resolution
	// whole and minShare are set for a band of the traffic; see [resolveSet]. whole is the resolution that has evaluated the safety
	// rules. An exclusion applies to the band only if it has at least minShare.
	whole    *Resolution
	minShare uint32
	// ignoresDetours and ignoresDrills are for a plan whose result outlasts those.
	ignoresDetours, ignoresDrills bool
	// noPanic turns panic mode off.
	noPanic bool
	// checksWork is true if the other versions of the service show that its health checks can be believed.
	checksWork bool
	// usesDraining treats draining endpoints like those that fail their check. It is set if no endpoint is available.
	usesDraining bool
	// trustsDoubted and usesUnreached are set after [plan.needsDoubted] and [plan.needsUnreached].
	trustsDoubted, usesUnreached bool
	// mayUseLastKnown permits [plan.lastKnown].
	mayUseLastKnown bool
	// demandPart selects the demand that falls on these endpoints.
	demandPart demandPart
}

func (p *plan) apply(o setOptions) {
	p.setOptions = o
	if o.noPanic {
		p.policy.PanicThresholdPercent = new(uint32(0))
	}
	// A plan for a part of the traffic follows the resolution that has checked the safety rules for all of it.
	for _, earlier := range []*Resolution{o.outer, o.whole} {
		if earlier != nil {
			p.policy.Safety = nil
			p.ignoredBefore = append(p.ignoredBefore, earlier.Ignored...)
		}
	}
}

// region is one region that has endpoints of the service.
type region struct {
	name         string
	firstZone    int    // where its zones begin in plan.zones, until those are ranked
	total, alive uint64 // the number of all endpoints, and of those not known to be dead
	laneless     uint64 // endpoints that count only in total; see plan.laneless
	uncounted    uint64 // the part of total that is starting or stopping
	remote       bool   // in another network than the client
	excluded     bool   // left out of the priority order
	stale        bool   // its state is only the last known one
	ranking
	// weighted is true if the policy's weights list the region or one of its zones, and zoned if
	// they list a zone. hasRegionWeight is true if they list the region itself, with weight.
	weighted, zoned, hasRegionWeight bool
	weight                           uint64
}

// ranking is the place of a region in one client's order. [plan.rank] sets it.
type ranking struct {
	why       Reason // what decides its rank
	position  int    // the index in the policy's region order, or -1
	fixed     bool   // the policy's order is fixed, so position also ranks it against the client's region
	rtt       time.Duration
	rank      int  // the index in the final order of regions
	level     int  // the priority of the group whose best region this is, or [unranked]
	zoneLevel int  // the priority of all its zones, or [unranked] if they have several or none
	hasZones  bool // some of its zones are not dropped
}

// zonePlan is the working state of one zone of a region that has endpoints of the service.
type zonePlan struct {
	catalog.Locality
	region         int    // index into plan.regions
	level          int    // index into the priorities, below 0 if left out
	endpointCounts        // the endpoints that have not been removed
	factor         uint64 // the ramp factor, in parts per million
	weight         uint64 // the weight among the zones of the region
	configured     uint64 // the configured share of the level, in parts per million
	share          shares
	panic          bool
	stale          bool
	ownCluster     bool // the zone holds the endpoints of the preferred cluster
	lastResort     bool // the zone is held, and gets only what exceeds the capacity of the others
	pool           int  // the index of its first capacity pool; see [plan.pools]
	first, next    int  // the zone's first and next free index in the result's endpoints
}

// endpointCounts holds the number of endpoints in each health state, and the sums of their weights.
type endpointCounts struct {
	total, healthy, degraded, dead uint64
	// closed endpoints get no traffic even in panic mode, and are among the dead. The others are open.
	closed uint64
	// uncounted endpoints are starting or stopping, and so are not missed. They are among the closed.
	uncounted                                                uint64
	weightCounted, weightOpen, weightHealthy, weightDegraded uint64
}

// endpointState is what a resolution needs to know of one endpoint's health.
type endpointState struct {
	health            catalog.Health
	closed, uncounted bool // see [endpointCounts]
}

// stateOf returns the state of a backend's endpoint i. A pod that is not ready is closed, because readiness is its own statement
// and not a check that may be wrong. A headless service takes the word of every other source too.
func (p *plan) stateOf(b *catalog.Backend, i int) endpointState {
	s := endpointState{health: b.HealthOf(i)}
	switch {
	case s.health.Available():
	case isDoubted(b, i):
		return p.doubtedState(b, i)
	case b.IsUnreached(i) && !p.usesUnreached: // panic mode is for a check that may be wrong, and this one is not
		s.closed = true
	case s.health == catalog.Draining:
		s.closed = !p.usesDraining || p.in.Service.Headless && b.Closed(i)
		s.uncounted = s.closed
	case b.IsPod(i) || p.in.Service.Headless:
		s.closed = b.Closed(i)
		s.uncounted = !b.Counts(i)
	}
	return s
}

// shares are parts per million of all traffic. In panic mode, healthy is the share of all endpoints.
type shares struct{ healthy, degraded uint64 }

func (s shares) sum() uint64 { return s.healthy + s.degraded }

func newPlan(in Input) plan {
	p := plan{in: in, client: in.Client}
	if p.in.Conditions == nil {
		p.in.Conditions = &catalog.Conditions{}
	}
	if p.in.Service == nil {
		p.in.Service = &catalog.Service{}
	}
	p.in.Service = p.in.Service.WithoutStandbys()
	if p.client.Region == "" {
		p.client = catalog.Locality{Region: p.in.Conditions.Region}
	}
	if !p.in.Conditions.Policies.IsEmpty() {
		p.policy, p.policyName = p.in.Conditions.Policy(p.in.Service.Name)
	}
	if p.in.Conditions.Topology != nil {
		p.view = newNetworkView(&p.in, p.client.Region)
	}
	if in.Cluster != "" && PrefersLocalCluster(p.in.Service) && !p.hasWeights(p.client.Region) {
		p.preferred = in.Cluster
	}
	return p
}

// PrefersLocalCluster reports whether the resolutions of a service depend on [Input.Cluster].
func PrefersLocalCluster(s *catalog.Service) bool {
	balancer := s.Traffic.ServicePolicy().LoadBalancer
	return balancer != nil && balancer.PreferLocalCluster
}

// isPreferred reports whether the endpoints are in the client's cluster, and rank first for that.
func (p *plan) isPreferred(b *catalog.Backend) bool {
	return p.preferred != "" && b.Set.Cluster == p.preferred && b.Region == p.client.Region
}

// overprovisioning returns the policy's percentage, clamped to the valid range. The policy may come from a region that
// validates differently, and a larger value could overflow.
func (p *plan) overprovisioning() uint64 {
	if p.policy.OverprovisioningPercent == 0 {
		return DefaultOverprovisioning
	}
	return uint64(min(max(p.policy.OverprovisioningPercent, 100), 1000))
}

// panicThreshold returns the threshold for a service that may be in panic mode. Without one in the policy, that service has no
// available endpoint, so any threshold above 0 has the same effect.
func (p *plan) panicThreshold() uint64 {
	if p.policy.PanicThresholdPercent == nil {
		return 1
	}
	return uint64(*p.policy.PanicThresholdPercent)
}

// gather counts the endpoints of every cluster per region and zone.
func (p *plan) gather() {
	const usualZones = 3
	n := countRegions(p.in.Service.Backends)
	p.regions, p.zones = slices.Grow(p.regions, n), slices.Grow(p.zones, usualZones*n)
	for i := range p.in.Service.Backends {
		b := &p.in.Service.Backends[i]
		if b.Set == nil || len(b.Set.Endpoints) == 0 {
			continue
		}
		regionIndex := p.regionIndex(b.Region)
		current := -1 // the zone of the previous endpoint, which is usually in the same zone
		ownCluster, needsLanes := p.isPreferred(b), p.view.needsLanes(b.Region)
		for j := range b.Set.Endpoints {
			ep := &b.Set.Endpoints[j]
			state := p.stateOf(b, j)
			if state.uncounted {
				p.regions[regionIndex].uncounted++
			}
			if needsLanes && !p.hasLane(b, ep) {
				p.laneless = append(p.laneless, lanelessEndpoint{b.Region, b.Set.Cluster, ep})
				p.regions[regionIndex].laneless++
				p.regions[regionIndex].total++
				continue
			}
			if current < 0 || p.zones[current].Zone != ep.Zone {
				current = p.zoneIndex(regionIndex, ep.Zone, ownCluster)
			}
			p.zones[current].count(state, weightOf(ep))
			p.zones[current].stale = p.zones[current].stale || b.Stale || p.regions[regionIndex].stale
		}
	}
	for i := range p.zones {
		zone := &p.zones[i]
		p.regions[zone.region].total += zone.total
		p.regions[zone.region].alive += zone.alive()
	}
	p.weigh()
}

// countRegions counts the regions of backends that are ordered by region.
func countRegions(backends []catalog.Backend) (n int) {
	for i := range backends {
		if i == 0 || backends[i].Region != backends[i-1].Region {
			n++
		}
	}
	return n
}

func (p *plan) regionIndex(name string) int {
	for i := len(p.regions) - 1; i >= 0; i-- { // backends are ordered by region, so the last entry usually matches
		if p.regions[i].name == name {
			return i
		}
	}
	p.regions = append(p.regions, region{name: name, stale: p.unconfirmed(name), remote: p.view.remote(name), firstZone: len(p.zones)})
	return len(p.regions) - 1
}

// unconfirmed reports whether the state of a region is only the last known one.
func (p *plan) unconfirmed(name string) bool {
	c := p.in.Conditions
	isLost := c.Reach[name] >= catalog.ControlPlaneLost // or Out
	return isLost || (c.Isolated && name != c.Region)
}

func (p *plan) zoneIndex(r int, zone string, ownCluster bool) int {
	for i := p.regions[r].firstZone; i < len(p.zones); i++ {
		if p.zones[i].region == r && p.zones[i].Zone == zone && p.zones[i].ownCluster == ownCluster {
			return i
		}
	}
	loc := catalog.Locality{Region: p.regions[r].name, Zone: zone}
	p.zones = append(p.zones, zonePlan{Locality: loc, region: r, level: unranked, factor: Unit, ownCluster: ownCluster})
	loc.Zone += p.rampSuffix
	if f, ok := p.in.Ramp[loc]; ok {
		p.zones[len(p.zones)-1].factor = min(uint64(f), Unit)
	}
	return len(p.zones) - 1
}

func (t *endpointCounts) count(s endpointState, weight uint64) {
	t.total++
	if s.uncounted {
		t.uncounted++
	} else {
		t.weightCounted += weight
	}
	if s.closed {
		t.closed++
		t.dead++
		return
	}
	t.weightOpen += weight
	switch s.health {
	case catalog.Healthy:
		t.healthy++
		t.weightHealthy += weight
	case catalog.Degraded:
		t.degraded++
		t.weightDegraded += weight
	case catalog.Unhealthy, catalog.Draining:
		t.dead++
	}
}

func (t *endpointCounts) add(o endpointCounts) {
	t.total += o.total
	t.healthy += o.healthy
	t.degraded += o.degraded
	t.dead += o.dead
	t.closed += o.closed
	t.uncounted += o.uncounted
	t.weightCounted += o.weightCounted
	t.weightOpen += o.weightOpen
	t.weightHealthy += o.weightHealthy
	t.weightDegraded += o.weightDegraded
}

// counted is the number of endpoints with which the available ones are compared.
func (t endpointCounts) counted() uint64 { return t.total - t.uncounted }

// open counts the endpoints that get traffic in panic mode.
func (t endpointCounts) open() uint64 { return t.total - t.closed }

// available counts the endpoints that can take traffic outside panic.
func (t endpointCounts) available() uint64 { return t.healthy + t.degraded }

// alive counts the endpoints that are not known to be dead.
func (t endpointCounts) alive() uint64 { return t.total - t.dead }

// weightOf returns the configured weight of an endpoint, within its bounds.
func weightOf(ep *catalog.Endpoint) uint64 { return uint64(min(max(1, ep.Weight), 65535)) }
