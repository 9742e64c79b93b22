package operator

import (
	"context"

	"github.com/federator/federator/internal/sidecar/strictmtls"
	"github.com/federator/federator/peering/pb"
)

func (s *Server) mtls() *strictmtls.Policies {
	return &strictmtls.Policies{Store: s.store(), Sidecars: s.Sidecars, XDSClients: s.xdsClients}
}

// RequireMTLS requires mTLS for a service. Every cluster that exports it must list its identities, or have sidecars.
func (s *Server) RequireMTLS(ctx context.Context, r *pb.RequireMTLSRequest) (*pb.MTLSInfo, error) {
	return s.mtls().Require(ctx, r)
}

// ListMTLS lists the services that require mTLS.
func (s *Server) ListMTLS(_ context.Context, r *pb.ListMTLSRequest) (*pb.ListMTLSResponse, error) {
	return s.mtls().List(r)
}

// DeleteMTLS deletes an admin's mTLS policy for a service, and the requirements that remain from
// deleted Kubernetes objects. Nothing else turns mTLS off. It reports the clusters that still require it.
func (s *Server) DeleteMTLS(ctx context.Context, r *pb.DeleteMTLSRequest) (*pb.DeleteMTLSResponse, error) {
	return s.mtls().Delete(ctx, r)
}
