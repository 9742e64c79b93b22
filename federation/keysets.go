package federation

import (
	"google.golang.org/grpc"

	"github.com/federator/federator/internal/api/keysetspb"
	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/internal/ingress/ingresscheck"
	"github.com/federator/federator/internal/xds"
)

// keySetFailures tells check which login servers the ingress gateways cannot reach.
func (r *Replica) keySetFailures() feature.Feature {
	siblings := func() (conns []grpc.ClientConnInterface) {
		for _, sibling := range r.members.Siblings() {
			if conn, err := r.peers.Client(sibling); err == nil {
				conns = append(conns, conn)
			}
		}
		return conns
	}
	service := ingresscheck.NewKeySetReports(ingresscheck.KeySetConfig{Gateway: r.ingress.Gateway, Siblings: siblings, Caller: xds.CallerOf})
	r.serveEnvoys(func(server grpc.ServiceRegistrar) { keysetspb.RegisterFetchesServer(server, service) })
	return feature.Feature{
		Register: func(server grpc.ServiceRegistrar) { keysetspb.RegisterFailuresServer(server, service) },
		Snapshot: func() feature.Snapshot { return ingresscheck.KeySets(service.Failures) },
	}
}
