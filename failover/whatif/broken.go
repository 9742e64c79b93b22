package whatif

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/ledger"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/telemetry/callgraph"
)

// World is the state of the federation that is analyzed.
type World struct {
	// Services are ordered by name.
	Services   []*catalog.Service
	Conditions *catalog.Conditions
	Graph      callgraph.Graph
	// Callers says whether a source sees all callers of a service. Without it, only those of a service with mTLS are known.
	Callers *ledger.Look
	// Traffic has the reported requests per second, by service and by the region of the clients.
	Traffic map[catalog.ServiceName]map[string]float64
	// Members has the replicas of each region that has them in several clusters. An entry is nil if the voters are unknown.
	Members map[string][]Member
	// Factor multiplies all traffic. Zero stands for 1.
	Factor float64
	// Abandoned, if set, is closed when nobody waits for an analysis any longer. Its result is then incomplete.
	Abandoned <-chan struct{}
}

func (w *World) isAbandoned() bool {
	select {
	case <-w.Abandoned:
		return true
	default:
		return false
	}
}

// Service returns nil if there is no federated service of that name.
func (w *World) Service(name catalog.ServiceName) *catalog.Service {
	i, found := slices.BinarySearchFunc(w.Services, name, func(s *catalog.Service, name catalog.ServiceName) int { return s.Name.Compare(name) })
	if !found {
		return nil
	}
	return w.Services[i]
}

// The causes of a [Break].
const (
	NoEndpoints   = "no-endpoints"
	Panic         = "panic"
	Dependency    = "dependency"
	EgressGateway = "egress-gateway"
	Promotion     = "promotion"
)

// Break says why a service would stop working.
type Break struct {
	Service catalog.ServiceName
	Cause   string
	// Calls is the chain of calls from the service to the one that is lost.
	Calls []catalog.ServiceName
	// last says what is wrong with the end of the chain. It follows "which".
	last string
}

// Reason explains the break, as in "it calls shop/ledger, which runs only in us-west".
func (b Break) Reason() string {
	var text strings.Builder
	text.WriteString("it ")
	for _, name := range b.Calls {
		text.WriteString("calls " + name.String() + ", which ")
	}
	return text.String() + b.last
}

// NeedsPromotion says why a service with one writer does not fail over by itself. The text follows "it".
func NeedsPromotion(p *catalog.Primary) string {
	rehearsal := "that was never rehearsed with federator promote"
	if !p.Rehearsed.IsZero() {
		rehearsal = "that was last rehearsed on " + p.Rehearsed.Format(time.DateOnly)
	}
	return fmt.Sprintf("has its one writer in %s, and needs a promotion; %s", p.Serving, rehearsal)
}

// footprint says where a service runs, in relation to the lost places.
type footprint struct {
	service *catalog.Service
	// inside is true if the places have an available endpoint, and outside if there is any endpoint elsewhere.
	inside, outside bool
	// working and failed are true if the places have an endpoint that works, or one that does not, whatever the policy allows.
	working, failed bool
	// remaining are the regions with an available endpoint outside the places. A region is listed once for each cluster.
	remaining []string
}

// footprintOf counts only the endpoints to which clients may be sent as available. s may be nil.
func footprintOf(s *catalog.Service, c *catalog.Conditions, lost Outage) (f footprint) {
	if s == nil {
		return f
	}
	f.service = s
	policy, _ := c.Policy(s.Name)
	backends := locality.AllBackends(s)
	f.remaining = make([]string, 0, len(backends))
	for i := range backends {
		b := &backends[i]
		if b.Set == nil {
			continue
		}
		allowed := b.Role != catalog.NotPrimary && policy.Allows(b.Region)
		isOut := c.Reach[b.Region] == catalog.Out
		isTouched := lost.touches(b.Region)
		remains := false
		for j := 0; j < len(b.Set.Endpoints) && (isTouched || !remains); j++ {
			works := !isOut && b.HealthOf(j).Available()
			available := allowed && works
			if isTouched && lost.covers(b.Region, b.Set.Cluster, b.Set.Endpoints[j].Zone) {
				f.inside = f.inside || available
				f.working = f.working || works
				f.failed = f.failed || !works && b.Role != catalog.NotPrimary
				continue
			}
			f.outside = true
			remains = remains || available
		}
		if remains {
			f.remaining = append(f.remaining, b.Region)
		}
	}
	return f
}

func footprintsOf(services []*catalog.Service, c *catalog.Conditions, lost Outage) []footprint {
	return lists.Map(services, func(s *catalog.Service) footprint { return footprintOf(s, c, lost) })
}

// OnlyIn reports whether a service would have no available endpoint without a place.
func OnlyIn(s *catalog.Service, c *catalog.Conditions, place catalog.Scope) bool {
	f := footprintOf(s, c, Outage{place})
	return f.inside && len(f.remaining) == 0
}

// neededBy returns the world with only the services whose failure can break one service, or the whole world for no name.
func (w World) neededBy(name catalog.ServiceName) World {
	if name == (catalog.ServiceName{}) {
		return w
	}
	callees := map[catalog.ServiceName][]catalog.ServiceName{}
	for _, e := range w.Graph.Edges {
		callees[e.From] = append(callees[e.From], e.To)
	}
	queue := []catalog.ServiceName{name}
	for _, g := range w.Graph.Gateways {
		queue = append(queue, g.Service)
	}
	needed := map[catalog.ServiceName]bool{}
	for ; len(queue) > 0; queue = queue[1:] {
		if !needed[queue[0]] {
			needed[queue[0]] = true
			queue = append(queue, callees[queue[0]]...)
		}
	}
	w.Services = slices.DeleteFunc(slices.Clone(w.Services), func(s *catalog.Service) bool { return !needed[s.Name] })
	return w
}

// Breaks returns the services and workloads that would stop working in an outage, ordered by name. It assumes that a
// service needs everything that it calls.
func (w *World) Breaks(lost Outage) []Break {
	return w.breaks(lost, footprintsOf(w.Services, w.Conditions, lost))
}

// breaks is [World.Breaks] for a caller that has the footprints of the world's services.
func (w *World) breaks(lost Outage, footprints []footprint) []Break {
	during := lost.conditions(w.Conditions)
	broken := map[catalog.ServiceName]Break{}
	var queue []catalog.ServiceName
	add := func(b Break) {
		if _, known := broken[b.Service]; !known {
			broken[b.Service] = b
			queue = append(queue, b.Service)
		}
	}
	for _, f := range footprints {
		s := f.service
		switch {
		case !f.inside:
		case len(f.remaining) == 0 && s.Primary != nil:
			add(Break{Service: s.Name, Cause: Promotion, last: NeedsPromotion(s.Primary)})
		case len(f.remaining) > 0:
			if problem := panicProblem(f, w.Conditions, during, lost); problem != "" {
				add(Break{Service: s.Name, Cause: Panic, last: problem})
			}
		case f.outside:
			add(Break{Service: s.Name, Cause: NoEndpoints, last: "has no usable endpoint outside " + lost.String()})
		default:
			add(Break{Service: s.Name, Cause: NoEndpoints, last: "runs only in " + lost.String()})
		}
	}
	callers := map[catalog.ServiceName][]callgraph.Edge{}
	survives := map[catalog.ServiceName]bool{}
	for _, e := range w.Graph.Edges {
		survives[e.From] = survives[e.From] || !lost.coversRegion(e.Region)
		if e.Kind != signals.External {
			callers[e.To] = append(callers[e.To], e)
		} else if problem := w.GatewayProblem(e, lost); problem != "" {
			add(Break{Service: e.From, Cause: EgressGateway, Calls: []catalog.ServiceName{e.To}, last: problem})
		}
	}
	// The search is breadth-first, so that each service gets its shortest chain of calls.
	for i := 0; i < len(queue); i++ {
		callee := broken[queue[i]]
		for _, e := range callers[callee.Service] {
			// A call to a Service of the caller's own cluster says nothing about other clusters, which may have that Service
			// without exporting it. Only the loss of a zone can take the Service away and leave the caller. A kept name
			// does lead to other clusters.
			staysInCluster := e.Kind == signals.Local && !keepsName(w.Service(e.To), e.Region)
			if staysInCluster && len(callee.Calls) == 0 && !lost.hasZoneOf(e.Region) {
				continue
			}
			add(Break{Service: e.From, Cause: Dependency, Calls: slices.Concat([]catalog.ServiceName{e.To}, callee.Calls), last: callee.last})
		}
	}
	var out []Break
	for _, name := range slices.SortedFunc(maps.Keys(broken), catalog.ServiceName.Compare) {
		if survives[name] || w.Service(name) != nil { // any other workload is lost together with the place
			out = append(out, broken[name])
		}
	}
	return out
}

// GatewayProblem says why a call to an external service could not leave through its egress gateway in an outage, or
// returns "". The text follows "which".
func (w *World) GatewayProblem(e callgraph.Edge, lost Outage) string {
	g := w.Graph.Gateways[e.Gateway]
	if g == nil {
		return ""
	}
	envoys := footprintOf(w.Service(g.Service), w.Conditions, lost)
	exits := slices.DeleteFunc(envoys.remaining, func(region string) bool { return g.Exits[region] == nil })
	prefix := "is reached through the egress gateway " + g.Name + ", and that "
	losesExit := slices.ContainsFunc(lost, func(place catalog.Scope) bool { return g.Exits[place.Region] != nil })
	if envoys.inside && losesExit && len(exits) == 0 {
		return prefix + "runs only in " + lost.String()
	}
	if g.Failover {
		return ""
	}
	// Without failover, each region in which the caller would get traffic needs an Envoy of its own.
	var regions []string
	if caller := footprintOf(w.Service(e.From), w.Conditions, lost); caller.inside {
		regions = caller.remaining
	}
	if envoys.inside && lost.splits(e.Region) {
		regions = append(regions, e.Region)
	}
	for _, region := range regions {
		if !slices.Contains(exits, region) {
			return fmt.Sprintf("%swould have no Envoy in %s and does not fail over", prefix, region)
		}
	}
	return ""
}
