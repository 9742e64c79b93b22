// Package workloads issues JWT SVIDs, serves trust bundles, and issues certificates to machines that have a
// machine token. Package admission issues the certificates of pods.
package workloads

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/federation/ca/issuer"
	"github.com/federator/federator/federation/ca/provenance"
	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/identity/jwtsvid"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/kinds/bundle"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/membership"
)

// Workloads answers the requests of workloads and machines for JWT SVIDs, bundles and certificates on one replica.
type Workloads struct {
	Members *membership.Members
	Region  *consensus.Region
	Peers   *membership.Peers
	Certs   *issuer.Issuer
	Log     *slog.Logger
	// Provenance tells which machine tokens a tainted credential created.
	Provenance *provenance.Tracker

	refusals refusalLog
}

// IssueJWT issues a JWT SVID. A standby forwards the request to a voter.
func (w *Workloads) IssueJWT(ctx context.Context, req *pb.IssueJWTRequest) (*pb.IssueJWTResponse, error) {
	if w.Certs.Keystore.HoldsCA() {
		return w.SignJWT(req)
	}
	if _, _, err := w.authenticateForJWT(req.GetProof(), req); err != nil {
		return nil, err
	}
	answer, err := membership.Ask(ctx, w.Peers, w.Members.Siblings(), 3*time.Second, func(ctx context.Context, c *grpc.ClientConn) (*pb.IssueJWTResponse, error) {
		return pb.NewSiblingsClient(c).SignJWT(ctx, req)
	})
	return answer, enroll.FromStatus(err)
}

// SignJWT signs a JWT SVID on this replica. The request carries its own proof, so the forwarding replica need not be trusted.
func (w *Workloads) SignJWT(req *pb.IssueJWTRequest) (*pb.IssueJWTResponse, error) {
	ttl := cmp.Or(req.GetTtl().AsDuration(), jwtsvid.UsualTTL)
	if ttl < jwtsvid.MinTTL || ttl > jwtsvid.MaxTTL {
		return nil, fmt.Errorf("%w: expected a lifetime of %s to %s, found %s", enroll.ErrInvalid, jwtsvid.MinTTL, jwtsvid.MaxTTL, ttl)
	}
	if err := jwtsvid.ValidateAudience(req.GetAudience()); err != nil {
		return nil, fmt.Errorf("%w: %w", enroll.ErrInvalid, err)
	}
	id, certExpiry, err := w.authenticateForJWT(req.GetProof(), req)
	if err != nil {
		return nil, err
	}
	// During a rotation the keystore holds several JWT keys. The rotation plan says which of them signs.
	plan := w.Certs.Plan()
	now := w.Certs.Clock.Now()
	active := plan.JWTOf(w.Members.Self.Region).Active()
	signers, _, _ := w.Certs.Keystore.JWT()
	for _, signer := range signers {
		if active != nil && identity.SPKIKeyID(signer.Public) == active.ID {
			lifetime := min(ttl, certExpiry.Sub(now)) // a token never outlives the certificate
			token, err := signer.Sign(id, plan.Policy.Issuer, req.GetAudience(), now, now.Add(lifetime))
			w.Log.Debug("signed a JWT SVID", "id", id.String(), "audience", req.GetAudience())
			return &pb.IssueJWTResponse{Token: token}, err
		}
	}
	return nil, fmt.Errorf("%w: replica %s has no active JWT key; the authority region must publish the first one; see federator ca status", enroll.ErrUnavailable, w.Members.Self.Name)
}

// authenticateForJWT checks that a workload has signed the request with the key of a trusted certificate, whose CA is not
// tainted (marked as stolen). It returns the workload's ID and the expiry of that certificate.
func (w *Workloads) authenticateForJWT(p *pb.WorkloadProof, token *pb.IssueJWTRequest) (identity.ID, time.Time, error) {
	id, certExpiry, err := jwtsvid.Prove(w.Certs.Verifier, p, token, w.Certs.Clock.Now())
	if err != nil {
		return id, certExpiry, fmt.Errorf("%w: %w", enroll.ErrUnproven, err)
	}
	// A tainted CA stays in the trust list until the replicas have stopped using it. Its certificates must
	// not get tokens signed with the next key. The chain has been verified, and its second certificate is the issuing CA.
	if ca, err := identity.ParseCertificate(p.GetChain()[1]); err == nil && w.Certs.Plan().IsTainted(identity.CertKeyID(ca)) {
		return id, certExpiry, fmt.Errorf("%w: its CA was tainted; it needs a new certificate", enroll.ErrUnproven)
	}
	return id, certExpiry, nil
}

// GetBundles authenticates a workload, and then calls [Workloads.Bundles].
// It accepts a certificate of a tainted CA that is still trusted. Unlike a token, a bundle is not a credential.
func (w *Workloads) GetBundles(_ context.Context, req *pb.GetBundlesRequest) (*pb.GetBundlesResponse, error) {
	if _, _, err := jwtsvid.Prove(w.Certs.Verifier, req.GetProof(), nil, w.Certs.Clock.Now()); err != nil {
		return nil, fmt.Errorf("%w: %w", enroll.ErrUnproven, err)
	}
	return w.Bundles(req.GetKnown())
}

// Bundles returns the local and the federated bundles, unless the caller already has that version.
func (w *Workloads) Bundles(knownVersion string) (*pb.GetBundlesResponse, error) {
	answer := &pb.GetBundlesResponse{Issuer: w.Certs.Plan().Policy.Issuer}
	// The local trust domain comes first. It is wrapped like a foreign one, so that one loop encodes all.
	local := bundle.Foreign{Name: w.Members.TrustDomain, Partner: bundle.Partner{Bundle: w.Certs.Bundle()}}
	stored := w.Members.Catalog.Objects(bundle.KindTrustDomain, bundle.KindFetched)
	for _, d := range append([]bundle.Foreign{local}, bundle.ForeignOf(local.Name, stored, w.Members.Regions())...) {
		text, err := d.Bundle.MarshalJSON()
		if err != nil {
			return nil, err
		}
		answer.Bundles = append(answer.Bundles, &pb.DomainBundle{TrustDomain: d.Name, Bundle: text, Workloads: d.Workloads})
	}
	encoded, err := proto.Marshal(answer)
	answer.Version = fmt.Sprintf("%.16x", sha256.Sum256(encoded))
	if answer.GetVersion() == knownVersion {
		return &pb.GetBundlesResponse{Version: knownVersion}, nil
	}
	return answer, err
}
