package xdsserver

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/peering/rpc"
)

// maxAnswer limits the entries of a response, and leaves room for the rest of the message.
const maxAnswer = rpc.MaxMessage * 7 / 8

// Status returns the state of this replica's xDS server.
func (p *Port) Status(r *pb.XDSStatusRequest) *pb.XDSServer {
	out := &pb.XDSServer{Replica: p.Self.Name}
	if p.Number == 0 { // no xDS port
		return out
	}
	out.Address = p.address()
	// Bootstraps are built from the following fields. SharedName is the DNS name for all replicas of the region, and is in each of
	// their certificates. It resolves to their peer IPs, so it is offered for dialing only if clients use those.
	out.GatewayIdentity = p.GatewayIdentity()
	_, err := netip.ParseAddrPort(p.Self.PeerAddress)
	clientsDialPeerIP := err == nil && !p.InPod && !p.Advertised.IsValid()
	if clientsDialPeerIP && p.Self.DNSAddress != "" {
		out.SharedName, out.DnsAddress = p.SharedName, p.Self.DNSAddress
	}
	if !p.InPod {
		out.CertificateName = p.SharedName
	}
	if obstacle := p.obstacle.Load(); obstacle != nil {
		out.Error = "waits for " + *obstacle
	}
	if !r.GetClients() {
		return out
	}
	clients := p.Clients()
	out.Rejections = p.rejections.current(clients, time.Now())
	size := proto.Size(out)
	for _, c := range clients {
		if size += proto.Size(c); size > maxAnswer {
			out.Unlisted++
		} else {
			out.Clients = append(out.Clients, c)
		}
	}
	return out
}

// RegionStatus returns the xDS status of each replica of the region, with this replica first.
func (p *Port) RegionStatus(ctx context.Context, r *pb.XDSStatusRequest) []*pb.XDSServer {
	out := []*pb.XDSServer{p.Status(r)}
	for _, a := range askSiblings(ctx, p, pb.NewSiblingsClient, pb.SiblingsClient.XDSStatus, r) {
		if a.Err != nil {
			a.Answer = &pb.XDSServer{Replica: a.Replica.Name, Error: "does not answer: " + status.Convert(a.Err).Message()}
		}
		out = append(out, a.Answer)
	}
	return out
}

// OwnConfig returns the xDS resources that this replica serves to the requested clients.
func (p *Port) OwnConfig(r *pb.XDSConfigRequest) (*pb.XDSConfigResponse, error) {
	out, size := &pb.XDSConfigResponse{}, 0
	for config := range p.Configs(r.GetClient(), r.GetName()) {
		if size += proto.Size(config); size > maxAnswer {
			return nil, tooLong()
		}
		out.Clients = append(out.Clients, config)
	}
	return out, nil
}

func tooLong() error {
	return rpc.Error(codes.ResourceExhausted, "TOO_LONG", fmt.Sprintf("expected at most %d MiB of resources, found more; ask for one client by its ID, or for fewer resources with --name", maxAnswer>>20))
}

// RegionConfig is like [Port.OwnConfig], for all replicas of the region.
func (p *Port) RegionConfig(ctx context.Context, r *pb.XDSConfigRequest) (*pb.XDSConfigResponse, error) {
	out, err := p.OwnConfig(r)
	if err != nil {
		return nil, err
	}
	for _, a := range askSiblings(ctx, p, pb.NewSiblingsClient, pb.SiblingsClient.XDSConfig, r) {
		out.Clients = append(out.Clients, a.Answer.GetClients()...)
		if status.Code(a.Err) == codes.ResourceExhausted || proto.Size(out) > maxAnswer {
			return nil, tooLong()
		}
	}
	if len(out.Clients) == 0 {
		return nil, rpc.Error(codes.NotFound, "NOT_FOUND", fmt.Sprintf("no replica of region %s that answers has an xDS client %.100q; expected an ID, identity, node or address that \"federator xds clients\" lists", p.Self.Region, r.GetClient()))
	}
	return out, nil
}

// askSiblings calls a method of the other replicas of the region, and returns their replies ordered by name.
func askSiblings[C, Q, A any](
	ctx context.Context, p *Port, newClient func(grpc.ClientConnInterface) C,
	method func(C, context.Context, Q, ...grpc.CallOption) (A, error), request Q,
) []membership.Reply[A] {
	call := func(ctx context.Context, _ catalog.Replica, conn *grpc.ClientConn) (A, error) {
		return method(newClient(conn), ctx, request)
	}
	return membership.AskEach(ctx, p.Peers.Client, membership.Distinct(p.Members.Siblings()), call)
}
