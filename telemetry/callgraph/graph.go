// Package callgraph says which services call which, as far as xDS clients and machines have reported it.
//
//	loadreport ─> Service, which also asks one replica of each other region ─> Graph ─> drills, what-if, check
//
// Only a caller's own region knows its identity, because the summaries of load reports name no callers.
package callgraph

import (
	"cmp"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/kinds/egress/gateway"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/telemetry/arrivals"
)

// maxSharing is how many services may share an identity before it says nothing about any of them.
const maxSharing = 8

// Call says that a workload in a region has called a service.
type Call struct {
	// Caller is a SPIFFE ID.
	Caller, Region string
	Service        catalog.ServiceName
	Kind           signals.Kind
	// Gateway names the EgressGateway of an external service, if it has one.
	Gateway string
}

// Edge is a call whose caller is known by name.
type Edge struct {
	// From is the calling service. For a workload that serves none, it is the namespace and the service account.
	From, To catalog.ServiceName
	Kind     signals.Kind
	// Region is that of the caller.
	Region, Gateway string
}

// Graph has the recent calls of all regions. It is never changed. The zero value has no calls.
type Graph struct {
	// Edges are sorted, and each appears once.
	Edges []Edge
	// Gateways are the egress gateways, by name.
	Gateways map[string]*gateway.Gateway
	// Unexported are the Kubernetes Services that nothing protects. The calls to them are mostly unknown.
	Unexported []*arrivalspb.Unexported
	// Unknown says whose calls are missing, one sentence each.
	Unknown []string

	served map[string][]catalog.ServiceName // by SPIFFE ID
}

// New attributes calls to the services whose endpoints have the caller's identity. It adds the calls that machines have seen.
func New(trustDomain string, services []*catalog.Service, calls []Call, seen ...arrivals.Dependency) Graph {
	g := Graph{served: map[string][]catalog.ServiceName{}}
	for _, s := range services {
		for _, b := range locality.AllBackends(s) {
			if b.Set == nil {
				continue
			}
			for _, id := range b.Set.SPIFFEIDs(trustDomain) {
				if known := g.served[id]; len(known) == 0 || known[len(known)-1] != s.Name {
					g.served[id] = append(known, s.Name)
				}
			}
		}
	}
	for _, c := range calls {
		for _, from := range g.NamesOf(c.Caller) {
			if from != c.Service || c.Kind == signals.External {
				g.Edges = append(g.Edges, Edge{From: from, To: c.Service, Kind: c.Kind, Region: c.Region, Gateway: c.Gateway})
			}
		}
	}
	for _, d := range seen {
		g.Edges = append(g.Edges, Edge{From: d.From, To: d.To, Kind: signals.Federated, Region: d.Region})
	}
	slices.SortFunc(g.Edges, func(a, b Edge) int {
		return cmp.Or(a.From.Compare(b.From), a.To.Compare(b.To), cmp.Compare(a.Kind, b.Kind),
			cmp.Compare(a.Region, b.Region), cmp.Compare(a.Gateway, b.Gateway))
	})
	g.Edges = slices.Compact(g.Edges)
	return g
}

// NamesOf returns the services that a workload serves. If none declares its identity, it returns the name of the
// service account, which by convention is also that of the workload's service.
func (g *Graph) NamesOf(caller string) []catalog.ServiceName {
	if served := g.served[caller]; len(served) > 0 && len(served) <= maxSharing {
		return served
	}
	if name, ok := Workload(caller); ok {
		return []catalog.ServiceName{name}
	}
	return nil
}

// Workload returns the namespace and the service account of a SPIFFE ID, or false if it has none.
func Workload(caller string) (catalog.ServiceName, bool) {
	id, err := identity.ParseIDString(caller)
	return catalog.ServiceName{Namespace: id.Namespace, Name: id.Name}, err == nil && id.Namespace != ""
}
