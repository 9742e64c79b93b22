package replica

import (
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/addresses"
	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/registry"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/replication"
	"github.com/federator/federator/peering/rpc"
)

// This file has the gRPC methods that other replicas call. Each authorizes the caller, and then calls a component.

// federationServer serves the replicas of all regions.
type federationServer struct {
	pb.UnimplementedFederationServer
	r *Replica
}

// caller returns the calling replica. It fails if the caller's region was removed, or if the caller was
// removed from the local region. It does not require a record of another region's replica, because that may
// not have arrived yet.
func (f *federationServer) caller(ctx context.Context) (identity.ID, error) {
	id, _ := rpc.PeerID(ctx)
	if err := f.r.members.Allowed(id.Region, id.Name); err != nil {
		if !slices.ContainsFunc(f.r.members.Registry(), func(r *catalog.Region) bool { return r.Name == id.Region }) {
			// The region or this replica may just have joined, so another replica can know better.
			return id, status.Errorf(codes.Unavailable, "this replica does not know region %s yet", id.Region)
		}
		return id, status.Error(codes.PermissionDenied, err.Error())
	}
	if id.Region == f.r.info.Replica.Region && !f.r.region.Registered(id.Name) {
		return id, f.r.region.NotRegistered(id.Name)
	}
	return id, nil
}

// trustedCaller returns the caller if the local region trusts the caller's region. Otherwise the error tells the user
// to carry out the remedy, such as "create a token", in a trusted region.
func (f *federationServer) trustedCaller(ctx context.Context, remedy string) (identity.ID, error) {
	id, err := f.caller(ctx)
	self := f.r.info.Replica.Region
	trust, known := f.r.catalog.RegionTrust(self)
	switch {
	case err != nil, id.Region == self, trust.Has(id.Region):
		return id, err
	case !known:
		return withGRPCError(id, fmt.Errorf("%w: this replica does not have the state of its region yet", enroll.ErrUnavailable))
	}
	return id, rpc.Error(codes.PermissionDenied, enroll.Code(enroll.ErrRestricted),
		fmt.Sprintf("region %s must approve this, and does not trust region %s; %s in %[1]s, or in a region that it trusts; list those with: federator region trust list", self, id.Region, remedy))
}

// admittingCaller returns the caller if the tokens of its region may admit a replica to a region, which is the local one or a new one.
func (f *federationServer) admittingCaller(ctx context.Context, region string) (identity.ID, error) {
	id, err := f.trustedCaller(ctx, "create a token")
	if err != nil {
		return id, err
	}
	_, known := f.r.members.RootAccess()
	switch err := f.r.members.CheckRootAccess(region, id.Region); {
	case err == nil:
		return id, nil
	case !known:
		return withGRPCError(id, fmt.Errorf("%w: this replica does not have the state of the authority region yet", enroll.ErrUnavailable))
	default:
		return id, rpc.Error(codes.PermissionDenied, enroll.Code(enroll.ErrRestricted), err.Error())
	}
}

// authorizeAdmission authorizes a request to admit a replica to a region with a token of the issuing region. The caller must be a
// replica of the issuing region, or a local replica that forwards the request.
func (f *federationServer) authorizeAdmission(ctx context.Context, region, issuing string) (identity.ID, error) {
	id, err := f.admittingCaller(ctx, region)
	if err == nil && id.Region != issuing && id.Region != f.r.info.Replica.Region {
		err = status.Errorf(codes.PermissionDenied, "replica %s of region %s cannot redeem tokens of region %s", id.Name, id.Region, issuing)
	}
	return id, err
}

// RegisterRegion adds a region to the registry and certifies its CA.
func (f *federationServer) RegisterRegion(ctx context.Context, req *pb.RegisterRegionRequest) (*pb.RegisterRegionResponse, error) {
	id, err := f.authorizeAdmission(ctx, req.GetFounder().GetRegion(), req.GetIssuingRegion())
	if err != nil {
		return nil, err
	}
	if !f.r.authority.HoldsRoot() {
		return forwardToLeader(ctx, f.r.region, pb.FederationClient.RegisterRegion, req)
	}
	return withGRPCError(f.r.authority.RegisterFor(ctx, id, req))
}

// NextEpoch issues a new epoch to the caller's region.
// An epoch numbers the histories of a region's data. A restored region needs a new one, so that its data counts as newer.
func (f *federationServer) NextEpoch(ctx context.Context, req *pb.NextEpochRequest) (*pb.NextEpochResponse, error) {
	id, err := f.authorizeRegion(ctx, req.GetRegion())
	if err != nil {
		return nil, err
	}
	return withGRPCError(f.r.authority.NextEpoch(ctx, id, req))
}

// authorizeRegion accepts a caller that acts for its own region, and a local replica that forwards such a call.
func (f *federationServer) authorizeRegion(ctx context.Context, region string) (identity.ID, error) {
	id, err := f.caller(ctx)
	forwarded := id.Region == f.r.info.Replica.Region && consensus.Forwarded(ctx)
	if err == nil && id.Region != region && !forwarded {
		err = status.Errorf(codes.PermissionDenied, "replica %s of region %s cannot act for region %s", id.Name, id.Region, region)
	}
	return id, err
}

// ClaimCluster records that the caller's region owns a cluster name.
func (f *federationServer) ClaimCluster(ctx context.Context, req *pb.ClaimClusterRequest) (*pb.ClaimClusterResponse, error) {
	id, err := f.authorizeRegion(ctx, req.GetRegion())
	if err != nil {
		return nil, err
	}
	return withGRPCError(f.r.authority.ClaimFor(ctx, id, req))
}

// RemoveRegion starts the vote on a removal that an operator of the caller's region requested.
func (f *federationServer) RemoveRegion(ctx context.Context, req *pb.RemoveRegionRequest) (*pb.RemoveRegionResponse, error) {
	id, err := f.trustedCaller(ctx, "a confirmation with --force is still recorded, but run the command")
	if err != nil {
		return nil, err
	}
	if !f.r.authority.HoldsRoot() {
		return forwardToLeader(ctx, f.r.region, pb.FederationClient.RemoveRegion, req)
	}
	return withGRPCError(f.r.authority.RemoveFor(ctx, id, req))
}

// VoteOnRemoval returns this region's vote on the removal of another region.
func (f *federationServer) VoteOnRemoval(ctx context.Context, req *pb.VoteOnRemovalRequest) (*pb.VoteOnRemovalResponse, error) {
	if _, err := f.caller(ctx); err != nil {
		return nil, err
	}
	return &pb.VoteOnRemovalResponse{Agrees: f.r.authority.Agrees(ctx, req.GetRegion(), req.GetEpoch())}, nil
}

// GetKeyring seals the gossip keys to replicas of the caller's region.
func (f *federationServer) GetKeyring(ctx context.Context, req *pb.GetKeyringRequest) (*pb.GetKeyringResponse, error) {
	if _, err := f.caller(ctx); err != nil {
		return nil, err
	}
	return f.r.rotator.SealFor(req)
}

// GetDirectory returns every replica and region that this replica knows.
func (f *federationServer) GetDirectory(ctx context.Context, req *pb.GetDirectoryRequest) (*pb.GetDirectoryResponse, error) {
	// A region that the registry lacks since a restore must find the authority region. The handshake has found it in the trust list.
	_, err := f.caller(ctx)
	seeksAuthority := status.Code(err) == codes.Unavailable && slices.Equal(req.GetRegions(), []string{f.r.members.Authority()})
	if err != nil && !seeksAuthority {
		return nil, err
	}
	out := &pb.GetDirectoryResponse{AuthorityRegion: f.r.members.Authority(), TrustList: f.r.certs.AgreedTrust(), Time: timestamppb.Now()}
	for _, replica := range f.r.members.All() {
		if len(req.GetRegions()) == 0 || slices.Contains(req.GetRegions(), replica.Region) {
			wire := enroll.ReplicaToWire(&replica)
			wire.JoinedAt = feature.Timestamp(replica.JoinedAt)
			out.Replicas = append(out.Replicas, wire)
		}
	}
	for _, region := range f.r.members.Registry() {
		out.Regions = append(out.Regions, replication.RegionToPB(region))
	}
	return out, nil
}

// AdmitReplica admits a replica whose token another region redeemed.
func (f *federationServer) AdmitReplica(ctx context.Context, req *pb.AdmitReplicaRequest) (*pb.AdmitReplicaResponse, error) {
	id, err := f.authorizeAdmission(ctx, f.r.info.Replica.Region, req.GetIssuingRegion())
	if err != nil {
		return nil, err
	}
	return withGRPCError(f.r.admission.AdmitFor(ctx, id, req))
}

// CheckAdmission tells a region that redeems a token why this region would refuse the replica.
func (f *federationServer) CheckAdmission(ctx context.Context, req *pb.CheckAdmissionRequest) (*pb.CheckAdmissionResponse, error) {
	switch _, err := f.admittingCaller(ctx, req.GetRegion()); {
	case rpc.Reason(err) == enroll.Code(enroll.ErrRestricted): // sent as a response, because the refusal is final
		return &pb.CheckAdmissionResponse{Code: rpc.Reason(err), Message: status.Convert(err).Message()}, nil
	case err != nil:
		return nil, err
	}
	return f.r.admission.CheckFor(req), nil
}

// Revoke revokes a key of the caller's own region.
func (f *federationServer) Revoke(ctx context.Context, req *pb.RevokeRequest) (*pb.RevokeResponse, error) {
	id, err := f.authorizeRegion(ctx, req.GetRegion())
	if err != nil {
		return nil, err
	}
	if !f.r.authority.HoldsRoot() {
		return forwardToLeader(ctx, f.r.region, pb.FederationClient.Revoke, req)
	}
	return withGRPCError(f.r.authority.RevokeFor(ctx, id, req))
}

// Report receives a region's acknowledgements of key rotations.
func (f *federationServer) Report(ctx context.Context, req *pb.ReportRequest) (*pb.ReportResponse, error) {
	if _, err := f.caller(ctx); err != nil {
		return nil, err
	}
	return withGRPCError(f.r.rotator.Reported(ctx, req))
}

// ForwardCAChange applies a change of the CAs that an operator of the caller's region requested.
func (f *federationServer) ForwardCAChange(ctx context.Context, req *pb.ForwardCAChangeRequest) (*pb.ForwardCAChangeResponse, error) {
	id, err := f.authorizeRegion(ctx, req.GetRegion())
	if err != nil {
		return nil, err
	}
	if id.Region != f.r.info.Replica.Region { // only the caller vouches for the operator's name, so record both
		req.Actor = registry.OnBehalf(id, req.GetActor())
	}
	return withGRPCError(f.r.rotator.Decide(ctx, req))
}

// siblingsServer serves the other replicas of the local region.
type siblingsServer struct {
	pb.UnimplementedSiblingsServer
	r *Replica
}

// registeredCaller returns the caller, and fails if it is not registered in the region's Raft state.
func (s *siblingsServer) registeredCaller(ctx context.Context) (identity.ID, error) {
	id, _ := rpc.PeerID(ctx)
	if !s.r.region.Registered(id.Name) {
		return id, s.r.region.NotRegistered(id.Name)
	}
	return id, nil
}

// Propose applies a forwarded command. A follower only replies that it is not the leader, so it does not check the caller.
func (s *siblingsServer) Propose(ctx context.Context, req *pb.ProposeRequest) (*pb.ProposeResponse, error) {
	if _, err := s.registeredCaller(ctx); err != nil && s.r.region.IsLeader() {
		return nil, err
	}
	return s.r.region.Take(ctx, req)
}

// ReadIndex returns a log index that covers all acknowledged writes, if this replica is the leader.
func (s *siblingsServer) ReadIndex(ctx context.Context, _ *pb.ReadIndexRequest) (*pb.ReadIndexResponse, error) {
	if _, err := s.registeredCaller(ctx); err != nil && s.r.region.IsLeader() {
		return nil, err
	}
	return s.r.region.ReadIndex(ctx)
}

// Prove shows that this replica holds the key of the region's CA.
func (s *siblingsServer) Prove(ctx context.Context, req *pb.ProveRequest) (*pb.ProveResponse, error) {
	if _, err := s.registeredCaller(ctx); err != nil {
		return nil, err
	}
	return s.r.rotator.Prove(req)
}

// Sign issues a new certificate for the enrolled key of a replica. The caller may be forwarding the request
// of another replica. The request itself proves possession of the key.
func (s *siblingsServer) Sign(ctx context.Context, req *pb.SignRequest) (*pb.SignResponse, error) {
	if _, err := s.registeredCaller(ctx); err != nil {
		return nil, err
	}
	chain, err := s.r.certs.SignEnrolled(req.GetCsr())
	return withGRPCError(&pb.SignResponse{SvidChain: chain, TrustList: s.r.verifier.Signed()}, err)
}

// Announce records a replica's log index and addresses, and returns the region's progress. A replica that was
// removed learns that from the response.
func (s *siblingsServer) Announce(ctx context.Context, req *pb.AnnounceRequest) (*pb.AnnounceResponse, error) {
	id, _ := rpc.PeerID(ctx)
	answer := s.r.region.Hear(ctx, id.Name, req.GetAppliedIndex())
	// Storing the new address of a voter needs a quorum, which may need that voter. Without a leader, try the announced address too.
	if answer.GetLeader() == "" && addresses.ValidateHostPort("peer address", req.GetPeerAddress()) == nil {
		s.r.peers.AlsoTry(id.Region, id.Name, req.GetPeerAddress())
	}
	if !answer.GetUnknown() { // tell a member whether this replica could connect to the announced addresses
		answer.Trial = s.r.addrs.Trials.Hear(id.Name, req.GetPeerAddress(), req.GetGossipAddress(), time.Now())
	}
	return answer, nil
}

// Acknowledge records a replica's progress in key rotations.
func (s *siblingsServer) Acknowledge(ctx context.Context, req *pb.AcknowledgeRequest) (*pb.AcknowledgeResponse, error) {
	id, err := s.registeredCaller(ctx)
	if err != nil {
		return nil, err
	}
	return withGRPCError(s.r.rotator.Acknowledged(id.Name, req))
}

// Samples returns this replica's DNS statistics around a drill.
func (s *siblingsServer) Samples(ctx context.Context, req *pb.SamplesRequest) (*pb.SamplesResponse, error) {
	if _, err := s.registeredCaller(ctx); err != nil {
		return nil, err
	}
	return s.r.drills.OwnSamples(req.GetDrill())
}

// XDSStatus returns the state of this replica's xDS server.
func (s *siblingsServer) XDSStatus(ctx context.Context, req *pb.XDSStatusRequest) (*pb.XDSServer, error) {
	if _, err := s.registeredCaller(ctx); err != nil {
		return nil, err
	}
	return s.r.xds.Status(req), nil
}

// XDSConfig returns the resources that this replica's xDS clients receive.
func (s *siblingsServer) XDSConfig(ctx context.Context, req *pb.XDSConfigRequest) (*pb.XDSConfigResponse, error) {
	if _, err := s.registeredCaller(ctx); err != nil {
		return nil, err
	}
	return s.r.xds.OwnConfig(req)
}

// Check returns the problems that this replica finds locally.
func (s *siblingsServer) Check(ctx context.Context, _ *pb.CheckRequest) (*pb.CheckResponse, error) {
	if _, err := s.registeredCaller(ctx); err != nil {
		return nil, err
	}
	return s.r.operator.CheckLocal(), nil
}

// SignWorkload signs the certificate of a pod that the caller has attested.
func (s *siblingsServer) SignWorkload(ctx context.Context, req *pb.SignWorkloadRequest) (*pb.SignResponse, error) {
	id, err := s.registeredCaller(ctx)
	if err != nil {
		return nil, err
	}
	return withGRPCError(s.r.admission.SignFor(id, req))
}

// SignJWT signs a JWT SVID that a workload requested from the caller.
func (s *siblingsServer) SignJWT(ctx context.Context, req *pb.IssueJWTRequest) (*pb.IssueJWTResponse, error) {
	if _, err := s.registeredCaller(ctx); err != nil {
		return nil, err
	}
	return withGRPCError(s.r.workloads.SignJWT(req))
}

// forwardToLeader repeats a call on the leader. The callers use it when this replica lacks the root key, which only voters hold.
func forwardToLeader[Req, Resp any](ctx context.Context, region *consensus.Region,
	method func(pb.FederationClient, context.Context, Req, ...grpc.CallOption) (Resp, error), req Req) (Resp, error) {
	return consensus.OnLeader(ctx, region, func(ctx context.Context, c *grpc.ClientConn) (Resp, error) {
		return method(pb.NewFederationClient(c), ctx, req)
	})
}

func withGRPCError[Resp any](answer Resp, err error) (Resp, error) {
	if err != nil {
		err = consensus.WireError(err)
	}
	return answer, err
}
