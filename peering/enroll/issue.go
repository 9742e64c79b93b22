package enroll

import (
	"context"
	"fmt"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/peering/token"
)

// MaxPodToken bounds the token of a pod, in bytes.
const MaxPodToken = 16 << 10

// SVIDAttempt is a certificate request from a client that claims to be a pod and has proven
// possession of its key.
type SVIDAttempt struct {
	// Token is the pod's service account token. It is a credential, and must be passed only to the Kubernetes API server.
	Token string
	CSR   []byte
	// Request is the parsed CSR. Its identity is the zero value or a workload's.
	Request *identity.Request
	Origin  string // the client's address
	// Pins identify the root keys that the pod is configured to trust. They are empty if it cannot follow a root rotation.
	Pins []identity.KeyID
}

// IssueSVID exchanges a pod's service account token for a workload certificate (an X.509 SVID).
func (s *Server) IssueSVID(ctx context.Context, req *pb.IssueSVIDRequest) (*pb.IssueSVIDResponse, error) {
	resp, err := s.issueSVID(ctx, req)
	if err != nil {
		return nil, s.fail(ctx, "issue SVID", err)
	}
	resp.Time = timestamppb.New(s.now())
	return resp, nil
}

func (s *Server) issueSVID(ctx context.Context, req *pb.IssueSVIDRequest) (*pb.IssueSVIDResponse, error) {
	if err := s.checkRateLimit(ctx); err != nil {
		return nil, err
	}
	if n := len(req.GetToken()); n == 0 || n > MaxPodToken {
		return nil, fmt.Errorf("%w: a token of %d bytes, expected 1 to %d", ErrInvalid, n, MaxPodToken)
	}
	csr, err := identity.ParseRequest(req.GetCsr())
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if csr.ID != (identity.ID{}) && csr.ID.Kind != identity.Workload {
		return nil, fmt.Errorf("%w: certificate request: expected no identity or a workload's, found %s", ErrInvalid, csr.ID)
	}
	attempt := SVIDAttempt{Token: req.GetToken(), CSR: req.GetCsr(), Request: csr, Origin: rpc.Origin(ctx)}
	for i, pin := range req.GetPins() {
		if i == token.MaxPins || len(pin) != len(identity.KeyID{}) {
			return nil, fmt.Errorf("%w: expected at most %d pins, each a SHA-256", ErrInvalid, token.MaxPins)
		}
		attempt.Pins = append(attempt.Pins, identity.KeyID(pin))
	}
	return s.backend.IssueSVID(ctx, attempt)
}
