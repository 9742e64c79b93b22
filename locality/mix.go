package locality

import (
	"cmp"
	"math"
	"net/netip"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/lists"
)

// mixer merges several resolutions for one client into one, each scaled by its portion. Each version of a split keeps
// localities of its own, so that a consumer that divides traffic by locality
// follows the split. An endpoint that occurs twice is listed once, with the sum of its shares.
type mixer struct {
	res      Resolution
	groups   []*group
	backends []catalog.Backend // the backends of all added resolutions
	members  map[endpointKey]*member
}

// portion is a part of all traffic in parts per million. standby replaces share for the
// localities that get no traffic now, and sets their weights within their priority.
type portion struct{ share, standby uint64 }

// origin is the backend of a split that a resolution is for. The zero value is the service itself, the split's parent.
type origin struct {
	target  traffic.Target
	version *traffic.Target // nil for the parent itself
}

// group is one locality of the result.
type group struct {
	Locality
	target  traffic.Target
	level   int // the index of its priority; set by rank
	panic   bool
	members []*member
	portion // the sum over its members
}

// member is one endpoint of the result. Its portion is the product of two shares, so Unit*Unit is all traffic.
type member struct {
	Endpoint
	portion
	group *group
}

type endpointKey struct {
	cluster string
	address netip.AddrPort
	// occurrence tells apart the endpoints of one resolution that have the same address and port.
	occurrence int
}

func newMixer(in Input) *mixer {
	p := newPlan(in)
	return &mixer{
		res:     Resolution{Service: p.in.Service.Name, Client: p.client, Policy: p.policyName, in: p.in},
		members: map[endpointKey]*member{},
	}
}

// addExclusions adds what a resolution omitted and ignored. version names its backend.
func (m *mixer) addExclusions(res *Resolution, version string) {
	for _, o := range res.Omitted {
		m.res.Omitted = lists.AppendNew(m.res.Omitted, o)
	}
	for _, o := range res.Ignored {
		o.Version = version
		m.res.Ignored = lists.AppendNew(m.res.Ignored, o)
	}
}

// add adds the endpoints of a resolution, except those for which skip is true. skip may be nil.
func (m *mixer) add(res *Resolution, from origin, part portion, skip func(*Endpoint) bool) {
	m.backends = append(m.backends, res.in.Service.Backends...)
	m.res.Drill = cmp.Or(m.res.Drill, res.Drill)
	for _, o := range res.partial {
		m.res.partial = lists.AppendNew(m.res.partial, o)
	}
	if len(res.laneless) > 0 {
		m.addLaneless(res.laneless)
	}
	seen := map[endpointKey]int{}
	for i := range res.Priorities {
		for j := range res.Priorities[i].Localities {
			l := &res.Priorities[i].Localities[j]
			from := from
			if l.Version != nil { // the resolution is itself the result of a split
				from = origin{*l.Version, l.Version}
			}
			g, weightSum := m.group(l, from), sumWeights(l.Endpoints)
			g.panic = g.panic || res.Priorities[i].Panic
			for _, e := range l.Endpoints {
				if skip != nil && skip(&e) {
					continue
				}
				e.Version = from.version
				next := &member{Endpoint: e, group: g}
				if e.Weight > 0 {
					next.share = mulDiv(part.share*uint64(l.Weight), uint64(e.Weight), weightSum)
					next.standby = max(1, mulDiv(part.standby*uint64(l.Configured), uint64(e.Weight), weightSum))
				}
				key := endpointKey{cluster: e.Cluster, address: e.AddressInOwnNetwork()}
				seen[key]++
				key.occurrence = seen[key]
				m.insert(key, next)
			}
		}
	}
}

// addLaneless records endpoints in other networks that no gateway port (lane) leads to, so that [Explain] can name them.
func (m *mixer) addLaneless(more []lanelessEndpoint) {
	listed := make(map[lanelessEndpoint]bool, len(m.res.laneless))
	for _, e := range m.res.laneless {
		listed[e] = true
	}
	for _, e := range more {
		if !listed[e] {
			m.res.laneless = append(m.res.laneless, e)
		}
	}
}

func sumWeights(endpoints []Endpoint) (sum uint64) {
	for i := range endpoints {
		sum += uint64(endpoints[i].Weight)
	}
	return sum
}

func (m *mixer) group(l *Locality, from origin) *group {
	for _, g := range m.groups {
		if g.Locality.Locality == l.Locality && g.OwnCluster == l.OwnCluster && g.target == from.target {
			g.Serving |= l.Serving
			return g
		}
	}
	g := &group{Locality: *l, target: from.target}
	g.Version = from.version
	m.groups = append(m.groups, g)
	return g
}

// insert adds an endpoint. Of two occurrences, one gets both portions: the first with traffic, else the first on standby, else the first.
func (m *mixer) insert(key endpointKey, next *member) {
	if old := m.members[key]; old != nil {
		sum := portion{old.share + next.share, old.standby + next.standby}
		onlyNextStandsBy := old.standby == 0 && next.standby > 0
		nextWins := old.share == 0 && (next.share > 0 || onlyNextStandsBy)
		if !nextWins {
			old.portion = sum
			return
		}
		old.group = nil // collect drops members without a group
		next.portion = sum
	}
	m.members[key] = next
	next.group.members = append(next.group.members, next)
}

// finish returns the merged resolution. It scales the groups' shares to a sum of [Unit], and makes a priority of each level.
func (m *mixer) finish() Resolution {
	for _, g := range m.groups {
		g.collect()
	}
	groups := slices.DeleteFunc(m.groups, func(g *group) bool { return len(g.Endpoints) == 0 })
	order := m.rank(groups)
	prorate(Unit, len(groups), func(i int) uint64 { return groups[i].share }, func(i int, part uint64) { groups[i].Weight = uint32(part) })
	for len(groups) > 0 {
		n := 1
		for n < len(groups) && groups[n].level == groups[0].level {
			n++
		}
		m.addPriority(groups[:n], order)
		groups = groups[n:]
	}
	if len(m.res.Priorities) > 0 {
		m.res.Priorities[0].Load = 100 // setLoads overwrites this, unless no endpoint can serve
	}
	m.res.setLoads()
	return m.res
}

// setLoads derives the loads of the priorities, and what holds for the whole resolution, from the shares of the localities.
func (r *Resolution) setLoads() {
	levels := make([]shares, len(r.Priorities))
	for i := range r.Priorities {
		priority := &r.Priorities[i]
		for j := range priority.Localities {
			l := &priority.Localities[j]
			if l.Weight == 0 {
				continue
			}
			panics := l.Serving&ServeAll != 0
			var degraded uint64
			for k := 0; l.Degraded > 0 && !panics && k < len(l.Endpoints); k++ {
				if l.Endpoints[k].Health == catalog.Degraded {
					degraded += uint64(l.Endpoints[k].Weight)
				}
			}
			degraded = mulDiv(uint64(l.Weight), degraded, max(1, sumWeights(l.Endpoints)))
			levels[i].degraded += degraded
			levels[i].healthy += uint64(l.Weight) - degraded
			priority.Panic = priority.Panic || panics
			r.Stale = r.Stale || l.Stale
			r.Panic = r.Panic || panics
			r.Degraded = r.Degraded || degraded > 0
		}
	}
	roundToLoads(levels, func(i int, load, degraded uint64) {
		r.Priorities[i].Load = uint32(load)
		r.Priorities[i].DegradedLoad = uint32(degraded)
	})
}

// collect sets the endpoints of a group, their weights and their counts.
func (g *group) collect() {
	g.members = slices.DeleteFunc(g.members, func(e *member) bool { return e.group == nil })
	for _, e := range g.members {
		g.share, g.standby = g.share+e.share, g.standby+e.standby
	}
	g.Weight = 0
	g.Endpoints = make([]Endpoint, len(g.members))
	for i, e := range g.members {
		part, whole := e.share, g.share
		if whole == 0 { // the locality gets no traffic now
			part, whole = e.standby, g.standby
		}
		e.Weight = 0
		if part > 0 {
			e.Weight = uint32(max(1, mulDiv(math.MaxInt32, part, whole))) // weights are relative; a large scale keeps them precise
		}
		g.Endpoints[i] = e.Endpoint
	}
	g.countEndpoints()
}

func (l *Locality) countEndpoints() {
	l.Total = len(l.Endpoints)
	l.Healthy, l.Degraded = 0, 0
	for i := range l.Endpoints {
		switch l.Endpoints[i].Health {
		case catalog.Healthy:
			l.Healthy++
		case catalog.Degraded:
			l.Degraded++
		}
	}
}

// rank sorts the groups in the order that a service with all of their endpoints would have, and
// returns the plan of that service.
func (m *mixer) rank(groups []*group) *plan {
	in := m.res.in
	in.Service = withBackends(in.Service, m.backends)
	p := newPlan(in)
	p.view = networkView{} // rank all zones, also those that gateways reach only on a version's port and not on the parent's
	p.gather()
	for i := range p.regions {
		r := &p.regions[i]
		r.excluded = !slices.ContainsFunc(groups, func(g *group) bool { return g.Region == r.name })
	}
	p.rank()
	position := func(g *group) int { return findZone(p.zones, 0, g.Region, g.Zone, g.OwnCluster) } // searches from index 0
	for _, g := range groups {
		g.level = p.zones[position(g)].level
	}
	slices.SortStableFunc(groups, func(a, b *group) int {
		return cmp.Or(cmp.Compare(position(a), position(b)), strings.Compare(a.target.Cluster, b.target.Cluster))
	})
	return &p
}

// addPriority appends a priority with the groups of one level.
func (m *mixer) addPriority(groups []*group, order *plan) {
	p := Priority{Weighted: order.hasWeights(groups[0].Region)}
	prorate(Unit, len(groups), func(i int) uint64 { return max(1, groups[i].standby) },
		func(i int, part uint64) { groups[i].Configured = uint32(max(1, part)) })
	var healthy, total uint64
	for _, g := range groups {
		healthy += uint64(g.Healthy)
		total += uint64(g.Total - g.uncounted())
		p.Panic = p.Panic || g.panic
		p.Localities = append(p.Localities, g.Locality)
	}
	p.Health = uint32(availability(order.overprovisioning(), healthy, total, 1)) // 1: healthy counts whole endpoints
	m.res.Priorities = append(m.res.Priorities, p)
}
