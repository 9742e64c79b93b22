package jwtsvid

import (
	"crypto"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
)

// Holder is a workload with its X.509 SVID.
type Holder struct {
	// Chain begins with leaf and intermediate, in DER.
	Chain [][]byte
	Key   crypto.Signer
}

// AskToken returns the request for a token.
func (h Holder) AskToken(audience []string, ttl time.Duration, now time.Time) (r *pb.IssueJWTRequest, err error) {
	r = &pb.IssueJWTRequest{Audience: audience, Ttl: durationpb.New(ttl)}
	r.Proof, err = h.prove(r, now)
	return r, err
}

// AskBundles returns the request for the bundles.
func (h Holder) AskBundles(known string, now time.Time) (*pb.GetBundlesRequest, error) {
	proof, err := h.prove(nil, now)
	return &pb.GetBundlesRequest{Proof: proof, Known: known}, err
}

func (h Holder) prove(token *pb.IssueJWTRequest, now time.Time) (*pb.WorkloadProof, error) {
	signature, err := identity.WorkloadCall.Sign(statement(token, now), h.Key)
	return &pb.WorkloadProof{Chain: h.Chain[:2], Time: timestamppb.New(now), Signature: signature}, err
}

// statement returns the bytes to sign. If token is nil they have no audience, so the signature
// cannot be used to request a token.
func statement(token *pb.IssueJWTRequest, at time.Time) []byte {
	b := binary.BigEndian.AppendUint64(nil, uint64(at.Unix()))
	b = binary.BigEndian.AppendUint64(b, uint64(token.GetTtl().AsDuration()))
	for _, audience := range token.GetAudience() {
		b = append(binary.BigEndian.AppendUint32(b, uint32(len(audience))), audience...)
	}
	return b
}

// Prove verifies a proof, and returns the workload's ID and the expiry of its certificate. token is
// nil for a request that is not for a token.
func Prove(trust *identity.Verifier, p *pb.WorkloadProof, token *pb.IssueJWTRequest, now time.Time) (identity.ID, time.Time, error) {
	id, err := trust.VerifyChain(p.GetChain(), now)
	if err != nil {
		return id, now, err
	}
	leaf, err := identity.ParseCertificate(p.GetChain()[0])
	switch at := p.GetTime().AsTime(); {
	case err != nil:
	case id.Kind != identity.Workload:
		err = fmt.Errorf("expected a workload, found %s", id)
	case !identity.WorkloadCall.SignedBy(statement(token, at), p.GetSignature(), leaf.RawSubjectPublicKeyInfo):
		err = errors.New("expected the signature of the certificate's key, found another")
	case now.Sub(at).Abs() > identity.Backdate:
		err = fmt.Errorf("expected clocks within %s, found %s between them; check NTP on both machines", identity.Backdate, now.Sub(at).Abs().Round(time.Second))
	default:
		return id, leaf.NotAfter, nil
	}
	return id, now, err
}
