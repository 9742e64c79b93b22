package operator

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/internal/api/pb"
)

// XDS reports the xDS clients of this replica and of its region.
type XDS interface {
	Status(*pb.XDSStatusRequest) *pb.XDSServer
	RegionStatus(context.Context, *pb.XDSStatusRequest) []*pb.XDSServer
	RegionConfig(context.Context, *pb.XDSConfigRequest) (*pb.XDSConfigResponse, error)
}

// ListXDSServers returns the addresses at which the region's replicas serve xDS.
func (s *Server) ListXDSServers(ctx context.Context, r *pb.ListXDSServersRequest) (*pb.ListXDSServersResponse, error) {
	return &pb.ListXDSServersResponse{
		TrustDomain: s.TrustDomain, Region: s.Self.Region, Regions: s.Known.Regions(), Servers: s.XDS.RegionStatus(ctx, &pb.XDSStatusRequest{}),
	}, nil
}

// ListXDSClients lists the xDS clients of all replicas of the region. Gaps names the replicas whose clients are not all listed.
func (s *Server) ListXDSClients(ctx context.Context, r *pb.ListXDSClientsRequest) (_ *pb.ListXDSClientsResponse, err error) {
	servers := s.XDS.RegionStatus(ctx, &pb.XDSStatusRequest{Clients: true})
	slices.SortFunc(servers, func(a, b *pb.XDSServer) int { return strings.Compare(a.GetReplica(), b.GetReplica()) })
	out := &pb.ListXDSClientsResponse{}
	for _, server := range servers {
		out.Clients = append(out.Clients, server.GetClients()...)
		if server.GetError() != "" {
			out.Gaps = append(out.Gaps, "replica "+server.GetReplica()+" "+server.GetError())
		}
		if n := server.GetUnlisted(); n > 0 {
			out.Gaps = append(out.Gaps, fmt.Sprintf("replica %s has %d more clients", server.GetReplica(), n))
		}
	}
	out.Clients, out.NextPage, err = objectapi.Page(r.GetPage(), out.Clients, (*pb.XDSClient).GetId, objectapi.Itself)
	if out.NextPage != "" {
		out.Gaps = nil // only the last page lists the gaps
	}
	return out, err
}

// GetXDSConfig returns the configuration that matching clients receive.
func (s *Server) GetXDSConfig(ctx context.Context, r *pb.XDSConfigRequest) (*pb.XDSConfigResponse, error) {
	if r.GetClient() == "" {
		return nil, apierror.Invalid("expected an ID, identity, node or address that \"federator xds clients\" lists, found none")
	}
	return s.XDS.RegionConfig(ctx, r)
}
