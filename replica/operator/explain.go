package operator

import (
	"context"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/api/routespb"
	"github.com/federator/federator/replica/explain"
	"github.com/federator/federator/telemetry/endpointhistory"
)

func (s *Server) explainer() *explain.Explainer {
	e := &explain.Explainer{
		Self:        s.Self,
		TrustDomain: s.TrustDomain,
		Zone:        s.Zone,
		Catalog:     s.Catalog,
		Known:       s.Known,
		Now:         s.Now,
		XDSClients:  s.xdsClients,
		External:    s.External,
		Ingress:     s.Ingress,
		VIPs:        s.VIPs,
		PodZone:     s.PodZone,
		Ramp:        s.Ramp,
	}
	e.Withdrawal = func(name catalog.ServiceName) (how string) {
		if history := snapshotOf[*endpointhistory.History](s); history != nil {
			how, _ = history.Withdrawal(name)
		}
		return how
	}
	if s.Sidecars != nil {
		e.Cluster = s.Sidecars.Cluster
	}
	return e
}

// Resolve explains where the clients in a locality are sent.
func (s *Server) Resolve(_ context.Context, r *pb.ResolveRequest) (*pb.ResolveResponse, error) {
	return s.explainer().Resolve(r)
}

// RoutesServer returns the service behind "federator resolve --path".
func (s *Server) RoutesServer() routespb.RoutesServer { return s.explainer() }
