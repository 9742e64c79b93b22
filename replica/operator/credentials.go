package operator

import (
	"context"

	"github.com/federator/federator/federation/ca/credentials"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/token"
)

func (s *Server) credentials() *credentials.Service {
	return &credentials.Service{
		Store:      s.Store(),
		Provenance: s.Provenance,
		Trust:      s.Trust,
		Rotations:  s.Rotations,
		Signer:     s.Signer,
		Upstream:   s.Upstream,
		Stats:      func() state.Stats { return s.Raft.Stats() },
		Alive:      func(name string) bool { return s.Gossip.Alive(name) },
		Random:     s.Random,
	}
}

// CreateToken creates a join token. Only a hash of its secret is stored.
func (s *Server) CreateToken(ctx context.Context, r *pb.CreateTokenRequest) (*pb.CreateTokenResponse, error) {
	return s.credentials().CreateToken(ctx, r)
}

// ListTokens lists this region's tokens, newest first.
func (s *Server) ListTokens(ctx context.Context, r *pb.ListTokensRequest) (*pb.ListTokensResponse, error) {
	return s.credentials().ListTokens(ctx, r)
}

// RevokeToken revokes a token. A replica that has already joined with it stays a member.
func (s *Server) RevokeToken(ctx context.Context, r *pb.RevokeTokenRequest) (*pb.RevokeTokenResponse, error) {
	return s.credentials().RevokeToken(ctx, r)
}

// CreateMachineToken creates a token for a machine. Only a hash of its secret is stored.
func (s *Server) CreateMachineToken(ctx context.Context, r *pb.CreateMachineTokenRequest) (*pb.CreateMachineTokenResponse, error) {
	return s.credentials().CreateMachineToken(ctx, r)
}

// ListMachineTokens lists the machine tokens of all regions.
func (s *Server) ListMachineTokens(ctx context.Context, r *pb.ListMachineTokensRequest) (*pb.ListMachineTokensResponse, error) {
	return s.credentials().ListMachineTokens(ctx, r)
}

// RevokeMachineToken revokes a token.
func (s *Server) RevokeMachineToken(ctx context.Context, r *pb.RevokeTokenRequest) (*pb.RevokeTokenResponse, error) {
	return s.credentials().RevokeMachineToken(ctx, r)
}

// CreateOperator grants a role to a name and signs its key.
func (s *Server) CreateOperator(ctx context.Context, r *pb.CreateOperatorRequest) (*pb.CreateOperatorResponse, error) {
	return s.credentials().CreateOperator(ctx, r)
}

// ListOperators lists the operators and their roles.
func (s *Server) ListOperators(ctx context.Context, r *pb.ListOperatorsRequest) (*pb.ListOperatorsResponse, error) {
	return s.credentials().ListOperators(ctx, r)
}

// DeleteOperator deletes an operator's role, after which its certificates grant nothing.
func (s *Server) DeleteOperator(ctx context.Context, r *pb.DeleteOperatorRequest) (*pb.DeleteOperatorResponse, error) {
	return s.credentials().DeleteOperator(ctx, r)
}

// SignSVID issues a certificate to a workload outside Kubernetes, where no API server can attest it.
func (s *Server) SignSVID(ctx context.Context, r *pb.SignSVIDRequest) (*pb.SignSVIDResponse, error) {
	return s.credentials().SignSVID(ctx, r)
}

// JoinPurpose restricts what a join token can be used for.
type JoinPurpose = token.JoinPurpose

// Redeemer identifies the replica that used a token.
type Redeemer = token.Redeemer

// ParsePurpose reads the text form of a [JoinPurpose]. It returns false if s is not the purpose of a join token.
func ParsePurpose(s string) (JoinPurpose, bool) { return token.ParsePurpose(s) }
