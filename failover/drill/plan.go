package drill

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/outside"
	"github.com/federator/federator/failover/whatif"
	"github.com/federator/federator/locality"
)

// MaxListed bounds the services that a plan names; the rest is counted.
const MaxListed = 1000

// Plan describes where traffic would go during the hold phase of a drill, and what would break. All of
// its lists are sorted.
type Plan struct {
	Kind  catalog.DrillKind `json:"kind"`
	Scope catalog.Scope     `json:"scope"`
	// Fault describes what a drill of kind fault injects.
	Fault string `json:"fault,omitempty"`
	// Services counts all services, Concerned those that the drill affects, and Unlisted the affected
	// services that no group names.
	Services  int `json:"services"`
	Concerned int `json:"concerned"`
	Unlisted  int `json:"unlisted,omitempty"`
	// Measured counts the affected services whose traffic xDS clients report, and RequestsPerSecond
	// is the sum of that traffic.
	Measured          int     `json:"measured,omitempty"`
	RequestsPerSecond float64 `json:"requestsPerSecond,omitempty"`
	// Load is the traffic by region, over all affected services.
	Load []Load `json:"load,omitempty"`
	// Groups combine services with the same numbers. The group that moves the most traffic is first.
	Groups   []Group   `json:"groups,omitempty"`
	Findings []Finding `json:"findings,omitempty"`
	// OutsideMoves are the services whose DNS provider or CDN would be told to leave the region, up to [MaxListed].
	OutsideMoves []outside.Move `json:"outsideMoves,omitempty"`
	// Verdict is [PlanSafe] or one of the constants beside it. Unknown says why an overload cannot be ruled out, and Untested
	// why the drill could not pass.
	Verdict  string   `json:"verdict"`
	Unknown  []string `json:"unknown,omitempty"`
	Untested []string `json:"untested,omitempty"`
	// Assumptions lists the assumptions behind the numbers.
	Assumptions []string `json:"assumptions"`
}

// Group is a set of services on which the drill has the same effect.
type Group struct {
	// Services are up to [MaxListed] over the whole plan; Count is how many there are.
	Services []string `json:"services"`
	Count    int      `json:"count"`
	// Load is the traffic of one of these services by region, assuming equal traffic from every client
	// region unless it is measured. Clients shows where each client region is sent.
	Load    []Load   `json:"load"`
	Clients []Client `json:"clients"`
	// SetAside is true if a safety rule makes these services ignore the drill.
	SetAside bool `json:"setAside,omitempty"`
}

// Client is where the clients of one region are sent.
type Client struct {
	Region string `json:"region"`
	Load   []Load `json:"load"`
	// Panic is true if so few endpoints remain that a real loss of the scope would cause panic mode. Stale is true if
	// the state of some endpoints cannot be confirmed.
	Panic bool `json:"panic,omitempty"`
	Stale bool `json:"stale,omitempty"`
}

// Load is the traffic of one region before and during the drill (After), in parts per million of all traffic.
type Load struct {
	// Place is a region. Drilled is true for the part of the region that is inside the scope.
	Place   string `json:"place"`
	Drilled bool   `json:"drilled,omitempty"`
	Before  uint32 `json:"before"`
	After   uint32 `json:"after"`
}

// Factor is how many times its load the region would carry; 0 if it had none.
func (l Load) Factor() float64 {
	if l.Before == 0 {
		return 0
	}
	return float64(l.After) / float64(l.Before)
}

// Unsafe returns the reasons why the drill can start only if it is forced.
func (p *Plan) Unsafe() []string { return Unsafe(p.Findings) }

// MakePlan computes the effect of a drill on every service. Equivalent services are resolved only
// once.
func MakePlan(w World, d catalog.Drill) Plan {
	p := Plan{Kind: d.Kind, Scope: d.Scope, Fault: d.Fault.Describe(), Services: len(w.Services)}
	ev := newEvaluator(&w, d)
	for _, s := range w.Services {
		if ev.concerns(s) {
			ev.add(s)
		}
	}
	p.Concerned = ev.affected
	p.Groups = ev.groups()
	p.Load = ev.forecast(p.Groups)
	p.Measured, p.RequestsPerSecond = ev.measuredServices(p.Groups)
	p.Assumptions = p.assumptions(len(ev.declaredDemand) > 0)
	if w.Conditions.Topology.Separate() && d.Kind != catalog.DrillFault {
		p.Assumptions = append(p.Assumptions,
			"the gateways of other networks work, and clients can use gateways; a client that uses only DNS never leaves its network")
	}
	if d.Kind == catalog.DrillEvacuate {
		p.Assumptions = append(p.Assumptions, w.graphAssumptions()...)
	}
	p.limitServiceNames()
	p.Findings = slices.Concat(limitFindings(w.Standbys), ev.findings())
	if d.Kind == catalog.DrillEvacuate {
		moves, findings := ev.outsideTraffic()
		p.OutsideMoves = moves
		p.Findings = slices.Concat(p.Findings, ev.keptNames(), findings)
	}
	p.Unknown = ev.doubts()
	p.Untested = w.obstacles(d)
	p.Verdict = p.verdict()
	return p
}

func (p *Plan) assumptions(hasDeclaredDemand bool) []string {
	if p.Kind == catalog.DrillFault {
		return []string{"only proxyless gRPC clients and Envoy's HTTP port inject faults; DNS, kube-proxy and TCP clients are not affected"}
	}
	out := []string{p.trafficAssumption(hasDeclaredDemand), "the health of all endpoints stays the same, and recovering capacity has ramped up"}
	if p.Kind == catalog.DrillIsolate {
		return append(out, "the endpoints of the isolated region keep answering the probes of other regions")
	}
	return append(out, "unless a policy orders the regions, clients prefer them by the round-trip times that their own region publishes")
}

// effect is the effect of a drill on a set of equivalent services.
type effect struct {
	group           Group
	ruleResult      ruleResult
	requiredGates   []string // the locks ([catalog.Gate]) that the services' policy requires to be open
	crowdingWarning string   // set if the traffic would move to far fewer endpoints
	key             string   // see [effectKey]
}

// evaluator collects the effects of a drill on each service, for [MakePlan] and [Check].
type evaluator struct {
	world           *World
	drill           catalog.Drill
	before, during  *catalog.Conditions
	forced          *catalog.Conditions // with the safety rules overridden
	insideIsolation *catalog.Conditions // as the isolated region sees them; nil for other kinds of drill
	clientRegions   []string            // the regions for whose clients the services are resolved
	effectByKey     map[string]*effect  // by [equivalenceKey]
	effects         []*effect           // in the order of their first service
	declaredDemand  Traffic             // replaces the measured traffic where a policy declares unreported demand
	affected        int                 // the number of affected services
	buf             []byte              // reused for each key
}

func newEvaluator(w *World, d catalog.Drill) *evaluator {
	ev := &evaluator{
		world: w, drill: d, before: w.without(d.ID), during: w.During(d, d.Forced), forced: w.During(d, true),
		clientRegions: w.Conditions.Regions(), effectByKey: map[string]*effect{}, declaredDemand: Traffic{},
	}
	if d.Kind == catalog.DrillIsolate {
		ev.during, ev.insideIsolation = isolated(ev.before, d.Scope.Region)
	}
	if d.Kind == catalog.DrillFault {
		ev.during = ev.before // this kind of drill moves no traffic
	}
	return ev
}

// isolated returns the conditions outside and inside an isolated region. From outside, its replicas
// are unreachable and its endpoints answer.
func isolated(c *catalog.Conditions, region string) (outside, inside *catalog.Conditions) {
	out, in := *c, *c
	out.Reach = map[string]catalog.Reach{}
	maps.Copy(out.Reach, c.Reach)
	out.Reach[region] = max(out.Reach[region], catalog.ControlPlaneLost)
	in.Region, in.Isolated = region, true
	return &out, &in
}

// concerns reports whether the drill changes anything for a service.
func (ev *evaluator) concerns(s *catalog.Service) bool {
	if ev.drill.Kind == catalog.DrillIsolate || ev.drill.Kind == catalog.DrillFault {
		return ev.drill.Scope.Concerns(s.Name)
	}
	return hasEndpointsIn(ev.drill.Scope, s)
}

func (ev *evaluator) add(s *catalog.Service) {
	ev.affected++
	ev.noteDeclaredDemand(s)
	ev.buf = equivalenceKey(ev.buf[:0], ev.before, ev.drill.Scope, s)
	v := ev.effectByKey[string(ev.buf)]
	if v == nil {
		v = ev.evaluate(s)
		ev.effectByKey[string(ev.buf)] = v
		ev.effects = append(ev.effects, v)
	}
	v.group.Count++
	v.group.Services = append(v.group.Services, s.Name.String())
}

// evaluate resolves a service for the clients of every region, before and during.
func (ev *evaluator) evaluate(s *catalog.Service) *effect {
	result := &effect{ruleResult: ev.rules(s), requiredGates: gatesOf(ev.before, s.Name)}
	loads := new(loadTable)
	in := locality.Input{Service: s, Port: whatif.SplitPort(s), Divisions: new(locality.Divisions)}
	for _, region := range ev.clientRegions {
		during := ev.during
		if ev.insideIsolation != nil && region == ev.drill.Scope.Region {
			during = ev.insideIsolation
		}
		in.Client, in.Conditions = catalog.Locality{Region: region}, ev.before
		before := locality.Resolve(in)
		in.Conditions = during
		after := locality.Resolve(in)
		clientLoads := new(loadTable)
		clientLoads.add(before, ev.drill.Scope, func(l *Load) *uint32 { return &l.Before })
		clientLoads.add(after, ev.drill.Scope, func(l *Load) *uint32 { return &l.After })
		result.group.Clients = append(result.group.Clients, Client{
			Region: region,
			Load:   clientLoads.list(1), // list divides by the number of client regions, and clientLoads has only one
			Panic:  after.Drill != nil && after.Drill.LossPanics && !before.Panic,
			Stale:  after.Stale && !before.Stale,
		})
		result.group.SetAside = result.group.SetAside || ev.ignoresDrill(after)
		loads.addWeighted(clientLoads.loads, 1)
	}
	result.group.Load = loads.list(uint64(max(1, len(ev.clientRegions)))) // the average over all client regions
	result.crowdingWarning = ev.crowding(s, result.group.Load)
	result.key = effectKey(&result.group)
	return result
}

func (ev *evaluator) ignoresDrill(res locality.Resolution) bool {
	return slices.ContainsFunc(res.Ignored, func(o locality.Omission) bool {
		return o.Cause == locality.Drilled && o.Drill == ev.drill.ID
	})
}

// groups merges the effects with the same numbers.
func (ev *evaluator) groups() []Group {
	byKey := map[string]int{}
	var out []Group
	for _, v := range ev.effects {
		i, ok := byKey[v.key]
		if !ok {
			i = len(out)
			byKey[v.key] = i
			out = append(out, Group{Load: v.group.Load, Clients: v.group.Clients, SetAside: v.group.SetAside})
		}
		out[i].Count += v.group.Count
		out[i].Services = append(out[i].Services, v.group.Services...)
	}
	for i := range out {
		slices.Sort(out[i].Services)
	}
	slices.SortStableFunc(out, func(a, b Group) int {
		return cmp.Or(cmp.Compare(b.moved()*uint64(b.Count), a.moved()*uint64(a.Count)), strings.Compare(a.Services[0], b.Services[0]))
	})
	return out
}

// moved returns the traffic that moves between regions for a group's services, in parts per million.
func (g *Group) moved() (n uint64) {
	for _, l := range g.Load {
		n += uint64(max(l.Before, l.After) - l.After)
	}
	return n
}

// limitServiceNames keeps [MaxListed] names, at least one for each group if possible. It drops groups that have none left.
func (p *Plan) limitServiceNames() {
	left := MaxListed
	for i := range p.Groups {
		g := &p.Groups[i]
		reserve := min(max(left-1, 0), len(p.Groups)-i-1) // one name for each later group, but never this group's only one
		keep := min(len(g.Services), left-reserve)
		p.Unlisted += len(g.Services) - keep
		g.Services = g.Services[:keep]
		left -= keep
	}
	p.Groups = slices.DeleteFunc(p.Groups, func(g Group) bool { return len(g.Services) == 0 })
}
