package operator

import (
	"context"
	"errors"

	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/enroll"
)

// Workloads issues JWT SVIDs to workloads, and returns the trust bundles that verify them.
type Workloads interface {
	IssueJWT(context.Context, *pb.IssueJWTRequest) (*pb.IssueJWTResponse, error)
	Bundles(known string) (*pb.GetBundlesResponse, error) // known is the version that the caller already has
}

// IssueJWT signs a token for the workload whose key has signed the request.
func (s *Server) IssueJWT(ctx context.Context, r *pb.IssueJWTRequest) (*pb.IssueJWTResponse, error) {
	answer, err := s.Workloads.IssueJWT(ctx, r)
	// The command line reads the gRPC code Unavailable as "no agent answers", so ErrUnavailable becomes NO_JWT instead.
	if statusErr, ok := enroll.ToStatus(err); ok && !errors.Is(err, enroll.ErrUnavailable) {
		return nil, statusErr
	} else if err != nil {
		return nil, apierror.Unmet("NO_JWT", "%v", err)
	}
	return answer, nil
}

// GetBundles returns the bundles of this trust domain and of the foreign ones.
func (s *Server) GetBundles(ctx context.Context, r *pb.GetBundlesRequest) (*pb.GetBundlesResponse, error) {
	answer, err := s.Workloads.Bundles(r.GetKnown())
	return answer, apierror.Refused(err)
}
