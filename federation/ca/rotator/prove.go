package rotator

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/wait"
)

const proofRetryDelay = 200 * time.Millisecond

// ProveUnsealed seals the region's CA to a replica, and has the replica prove that it can unseal it. That is
// required before it becomes a voter.
func (r *Rotator) ProveUnsealed(ctx context.Context, candidate catalog.Replica) error {
	ca, ok := r.Keystore.Signer()
	if !ok {
		return errors.New("the region's certificate authority is not unsealed on the leader")
	}
	r.noteCandidate(candidate.Recipient) // makes Reseal include this non-voter
	if err := r.Reseal(ctx); err != nil {
		return err
	}
	c, err := r.Peers.Client(candidate)
	if err != nil {
		return err
	}
	for {
		nonce := make([]byte, 32)
		rand.Read(nonce)
		answer, err := pb.NewSiblingsClient(c).Prove(ctx, &pb.ProveRequest{Nonce: nonce})
		switch {
		case err == nil:
			return identity.CheckProof(nonce, answer.GetProof(), ca.Certificate)
		case status.Code(err) != codes.FailedPrecondition:
			return fmt.Errorf("replica %s: %w", candidate.Name, err)
		case !wait.For(ctx, proofRetryDelay): // FailedPrecondition means that the replica has not unsealed the CA yet, so retry
			return fmt.Errorf("replica %s could not unseal in time: %w", candidate.Name, err)
		}
	}
}

// Prove shows that this replica holds the key of the region's CA.
func (r *Rotator) Prove(req *pb.ProveRequest) (*pb.ProveResponse, error) {
	ca, ok := r.Keystore.Signer()
	if !ok {
		return nil, status.Error(codes.FailedPrecondition, "the region's certificate authority is not unsealed here yet")
	}
	proof, err := identity.ProveUnseal(req.GetNonce(), ca.Signer())
	if err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	return &pb.ProveResponse{Proof: proof}, nil
}
