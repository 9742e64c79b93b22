package operator

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
)

// Rotations gives access to key rotation on this replica.
type Rotations interface {
	Status() *pb.CAStatusResponse
	Change(ctx context.Context, change *pb.ChangeCARequest, actor, origin string) (*pb.ChangeCAResponse, error)
	// CouldOpen reports whether a replica of the region may ever have been able to decrypt the key of one of its CAs.
	CouldOpen(catalog.Replica) bool

	// HandOutSVID and HandOutOperator record a certificate before it is returned, so that rotations wait for its holder.
	// follows is true if the operator's client fetches newer trust lists by itself.
	HandOutSVID(name string, chain [][]byte)
	HandOutOperator(name string, chain [][]byte)
	// Bundle returns the roots that workloads trust. Call it after HandOutSVID to get the bundle that belongs to a certificate.
	Bundle() [][]byte
}

// CAStatus returns the keys of all certificate authorities, and what their rotations are waiting for.
func (s *Server) CAStatus(context.Context, *pb.CAStatusRequest) (*pb.CAStatusResponse, error) {
	return s.Rotations.Status(), nil
}

// ChangeCA forwards a change to the authority region, which decides and audits it. Only the action "keep",
// which approves something that a compromised credential created, is handled in this region.
func (s *Server) ChangeCA(ctx context.Context, r *pb.ChangeCARequest) (*pb.ChangeCAResponse, error) {
	if err := s.Store.RequireRootAccess(ctx); err != nil {
		return nil, err
	}
	s.Store.AwaitFounding(ctx) // just after the first start, the region may not exist yet
	if r.GetAction() == "keep" {
		return s.Keep(ctx, r)
	}
	return s.Rotations.Change(ctx, r, s.callers().Actor(ctx), s.callers().Origin(ctx))
}

// GetTrust returns the roots and the other facts with which a pod verifies this replica.
func (s *Server) GetTrust(context.Context, *pb.GetTrustRequest) (*pb.GetTrustResponse, error) {
	out := &pb.GetTrustResponse{TrustDomain: s.TrustDomain, Region: s.Self.Region, Cluster: s.Self.Cluster}
	for _, root := range s.Trust.Roots() {
		out.Roots = append(out.Roots, root.Raw)
		out.Pins = append(out.Pins, identity.CertKeyID(root).String())
	}
	if ca, ok := s.Signer(); ok { // "svid serve" polls SigningVersion, and renews its certificates when it changes
		rootsAndCA := append(s.Rotations.Bundle(), ca.Certificate.Raw) // the version changes when any of them is rotated
		out.SigningVersion = fmt.Sprintf("%.16x", sha256.Sum256(slices.Concat(rootsAndCA...)))
	}
	return out, nil
}
