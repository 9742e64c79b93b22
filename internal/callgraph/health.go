package callgraph

import (
	"context"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/internal/signals"
	"github.com/federator/federator/internal/signals/health"
)

// callSource lets check follow a failure to the service that causes it.
type callSource struct{ exchange *Exchange }

// Examine implements [feature.Snapshot]. It finds nothing by itself.
func (callSource) Examine(*feature.Facts) []feature.Examination { return nil }

// Calls implements [health.CallSource].
func (s callSource) Calls(ctx context.Context) health.Calls {
	g := s.exchange.Graph(ctx)
	callees := map[catalog.ServiceName][]health.Destination{}
	for _, e := range g.Edges {
		callees[e.From] = append(callees[e.From], health.Destination{Name: e.To, External: e.Kind == signals.External})
	}
	servicesOf := func(caller string) []catalog.ServiceName {
		id, _ := catalog.SPIFFEID(s.exchange.TrustDomain, caller) // an invalid one serves nothing
		return g.NamesOf(id)
	}
	return health.Calls{Callees: callees, ServicesOf: servicesOf}
}
