package whatif

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/callgraph"
	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/internal/signals"
	"github.com/federator/federator/locality"
)

// World is the state of the federation that is analyzed.
type World struct {
	// Services are ordered by name.
	Services   []*catalog.Service
	Conditions *catalog.Conditions
	Graph      callgraph.Graph
	// Traffic has the reported requests per second, by service and by the region of the clients.
	Traffic map[catalog.ServiceName]map[string]float64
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
	Dependency    = "dependency"
	EgressGateway = "egress-gateway"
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

// placeOf returns a scope without its service.
func placeOf(s catalog.Scope) catalog.Scope {
	s.Service = catalog.ServiceName{}
	return s
}

// isIn reports whether an endpoint of a backend is in a place.
func isIn(place catalog.Scope, b *catalog.Backend, e *catalog.Endpoint) bool {
	return b.Region == place.Region && (place.Zone == "" || e.Zone == place.Zone) && (place.Cluster == "" || b.Set.Cluster == place.Cluster)
}

func healthOf(b *catalog.Backend, i int) catalog.Health {
	if i < len(b.Health) {
		return b.Health[i]
	}
	return b.Set.Endpoints[i].Health
}

// footprint says where a service runs, in relation to a place.
type footprint struct {
	// inside is true if the place has an available endpoint, and outside if there is any endpoint elsewhere.
	inside, outside bool
	// remaining are the regions with an available endpoint outside the place.
	remaining []string
}

// footprintOf counts only the endpoints to which clients may be sent as available. s may be nil.
func footprintOf(s *catalog.Service, c *catalog.Conditions, place catalog.Scope) (f footprint) {
	if s == nil {
		return f
	}
	policy, _ := c.Policy(s.Name)
	backends := locality.AllBackends(s)
	for i := range backends {
		b := &backends[i]
		if b.Set == nil {
			continue
		}
		allowed := len(policy.FailoverRegions) == 0 || slices.Contains(policy.FailoverRegions, b.Region)
		for j := range b.Set.Endpoints {
			available := allowed && c.Reach[b.Region] != catalog.Out && feature.IsAvailable(healthOf(b, j))
			if isIn(place, b, &b.Set.Endpoints[j]) {
				f.inside = f.inside || available
				continue
			}
			f.outside = true
			if available && !slices.Contains(f.remaining, b.Region) {
				f.remaining = append(f.remaining, b.Region)
			}
		}
	}
	return f
}

// OnlyIn reports whether a service would have no available endpoint without a place.
func OnlyIn(s *catalog.Service, c *catalog.Conditions, place catalog.Scope) bool {
	f := footprintOf(s, c, place)
	return f.inside && len(f.remaining) == 0
}

// Breaks returns the services and workloads that would stop working without a place, ordered by name. It assumes that a
// service needs everything that it calls. The scope's service is ignored.
func (w *World) Breaks(scope catalog.Scope) []Break {
	place := placeOf(scope)
	broken := map[catalog.ServiceName]Break{}
	var queue []catalog.ServiceName
	add := func(b Break) {
		if _, known := broken[b.Service]; !known {
			broken[b.Service] = b
			queue = append(queue, b.Service)
		}
	}
	for _, s := range w.Services {
		switch f := footprintOf(s, w.Conditions, place); {
		case !f.inside || len(f.remaining) > 0:
		case f.outside:
			add(Break{Service: s.Name, Cause: NoEndpoints, last: "has no usable endpoint outside " + place.String()})
		default:
			add(Break{Service: s.Name, Cause: NoEndpoints, last: "runs only in " + place.String()})
		}
	}
	callers := map[catalog.ServiceName][]callgraph.Edge{}
	survives := map[catalog.ServiceName]bool{}
	for _, e := range w.Graph.Edges {
		survives[e.From] = survives[e.From] || !isWhole(place, e.Region)
		if e.Kind != signals.External {
			callers[e.To] = append(callers[e.To], e)
		} else if problem := w.GatewayProblem(e, place); problem != "" {
			add(Break{Service: e.From, Cause: EgressGateway, Calls: []catalog.ServiceName{e.To}, last: problem})
		}
	}
	// The search is breadth-first, so that each service gets its shortest chain of calls.
	for i := 0; i < len(queue); i++ {
		callee := broken[queue[i]]
		for _, e := range callers[callee.Service] {
			// A call to a Service of the caller's own cluster says nothing about other clusters, which may have that Service
			// without exporting it. Only the loss of a zone can take the Service away and leave the caller.
			if e.Kind == signals.Local && callee.Cause == NoEndpoints && (place.Zone == "" || e.Region != place.Region) {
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

// isWhole reports whether a place is all of a region.
func isWhole(place catalog.Scope, region string) bool { return place == catalog.Scope{Region: region} }

// GatewayProblem says why a call to an external service could not leave through its egress gateway without a place, or
// returns "". The text follows "which".
func (w *World) GatewayProblem(e callgraph.Edge, place catalog.Scope) string {
	g := w.Graph.Gateways[e.Gateway]
	if g == nil {
		return ""
	}
	envoys := footprintOf(w.Service(g.Service), w.Conditions, place)
	exits := slices.DeleteFunc(envoys.remaining, func(region string) bool { return g.Exits[region] == nil })
	prefix := "is reached through the egress gateway " + g.Name + ", and that "
	if envoys.inside && g.Exits[place.Region] != nil && len(exits) == 0 {
		return prefix + "runs only in " + place.String()
	}
	if g.Failover {
		return ""
	}
	// Without failover, each region in which the caller would get traffic needs an Envoy of its own.
	var regions []string
	if caller := footprintOf(w.Service(e.From), w.Conditions, place); caller.inside {
		regions = caller.remaining
	}
	if envoys.inside && e.Region == place.Region && !isWhole(place, e.Region) {
		regions = append(regions, e.Region)
	}
	for _, region := range regions {
		if !slices.Contains(exits, region) {
			return fmt.Sprintf("%swould have no Envoy in %s and does not fail over", prefix, region)
		}
	}
	return ""
}
