package credentials

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
)

// The default and the limits of the lifetime of an operator's certificate.
const (
	defaultOperatorTTL = 24 * time.Hour
	minOperatorTTL     = time.Minute
	maxOperatorTTL     = 30 * 24 * time.Hour
)

// maxOperatorAddresses limits the replica addresses that an operator receives.
const maxOperatorAddresses = 16

// CreateOperator gives an operator (a remote user of the command line) a role and a client certificate. Only Raft voters can
// unseal the region's CA, so a standby returns an error that lists the voters.
func (s *Service) CreateOperator(ctx context.Context, r *pb.CreateOperatorRequest) (*pb.CreateOperatorResponse, error) {
	if err := s.RequireRootAccess(ctx); err != nil {
		return nil, err
	}
	request, ttl, err := s.operatorRequest(r)
	if err != nil {
		return nil, err
	}
	ca, err := s.signer(ctx)
	if err != nil {
		return nil, err
	}
	roleKey := catalog.ObjectKey{Kind: catalog.KindOperator, Name: r.GetName()}
	grant, err := s.grantFor(ctx, roleKey, catalog.Role(r.GetRole())) // a random ID that ties the certificate to the role
	if err != nil {
		return nil, err
	}
	chain, err := ca.SignOperator(identity.OperatorRequest{
		Name: r.GetName(), PublicKey: request.PublicKey, TTL: ttl, Grant: grant, Role: r.GetRole(),
	}, s.Now())
	if err != nil {
		return nil, apierror.Refused(err)
	}
	leaf, err := identity.ParseCertificate(chain[0])
	if err != nil {
		return nil, apierror.Refused(err)
	}
	// Rotations track the issued certificates.
	s.Rotations.HandOutOperator(r.GetName(), chain)
	// The certificate is returned only after the role is granted.
	if _, err := s.Write(ctx, roleKey, catalog.Operator{Role: catalog.Role(r.GetRole()), Grant: grant}); err != nil {
		return nil, err
	}
	out := &pb.CreateOperatorResponse{
		Chain: chain, TrustList: s.Trust.Signed(), Id: identity.OperatorID(s.TrustDomain, r.GetName()).String(),
		NotAfter: timestamppb.New(leaf.NotAfter), Addresses: s.addresses(maxOperatorAddresses),
	}
	for _, root := range s.Trust.Roots() {
		out.Roots = append(out.Roots, root.Raw)
	}
	return out, nil
}

func (s *Service) operatorRequest(r *pb.CreateOperatorRequest) (*identity.Request, time.Duration, error) {
	id := identity.OperatorID(s.TrustDomain, r.GetName())
	if err := id.Validate(); err != nil {
		return nil, 0, apierror.Invalid("operator name %q: %v", r.GetName(), err)
	}
	switch catalog.Role(r.GetRole()) {
	case catalog.RoleViewer, catalog.RoleOperator, catalog.RoleAdmin:
	default:
		return nil, 0, apierror.Invalid("role %q: expected viewer, operator or admin", r.GetRole())
	}
	ttl := cmp.Or(r.GetTtl().AsDuration(), defaultOperatorTTL)
	if ttl < minOperatorTTL || ttl > maxOperatorTTL {
		return nil, 0, apierror.Invalid("the lifetime of an operator's certificate must be %s to %s, found %s", minOperatorTTL,
			maxOperatorTTL, ttl)
	}
	request, err := identity.ParseRequest(r.GetCsr())
	if err != nil {
		return nil, 0, apierror.Invalid("certificate request: %v", err)
	}
	if request.ID != (identity.ID{}) && request.ID != id {
		return nil, 0, apierror.Invalid("certificate request: expected %s, found %s", id, request.ID)
	}
	return request, ttl, nil
}

// signer returns the region's CA, or an error that lists the replicas that can sign.
func (s *Service) signer(ctx context.Context) (*identity.Intermediate, error) {
	s.AwaitFounding(ctx)
	if ca, ok := s.Signer(); ok {
		return ca, nil
	}
	stats := s.Stats()
	var voters []string
	for _, r := range s.Replicas() {
		if r.Name != s.Self.Name && consensus.RoleOf(stats, r.RaftID()) != "standby" {
			voters = append(voters, r.Name+" ("+r.PeerAddress+")")
		}
	}
	if len(voters) == 0 {
		return nil, apierror.Unmet("NOT_VOTER",
			"the region's certificate authority is not unsealed on this replica yet; try again in a few seconds")
	}
	slices.Sort(voters)
	return nil,
		apierror.Unmet("NOT_VOTER", "only voters can sign with the region's certificate authority, and this replica cannot; "+
			"run the command on one of %s", strings.Join(voters, ", "))
}

// ListOperators lists the operators and their roles.
func (s *Service) ListOperators(_ context.Context, r *pb.ListOperatorsRequest) (*pb.ListOperatorsResponse, error) {
	var all []*pb.OperatorInfo
	for _, o := range s.valid(catalog.KindOperator) {
		var op catalog.Operator
		if json.Unmarshal(o.Spec, &op) == nil {
			all = append(all, &pb.OperatorInfo{Name: o.Name, Role: string(op.Role), Meta: objectapi.MetaOf(o)})
		}
	}
	part, next, err := objectapi.Page(r.GetPage(), all, (*pb.OperatorInfo).GetName, objectapi.Itself)
	return &pb.ListOperatorsResponse{Operators: part, NextPage: next}, err
}

// DeleteOperator revokes an operator's role, after which its certificates never grant anything again.
func (s *Service) DeleteOperator(ctx context.Context, r *pb.DeleteOperatorRequest) (*pb.DeleteOperatorResponse, error) {
	role, err := s.Get(catalog.KindOperator, r.GetName())
	if err != nil {
		return nil, err
	}
	if err := s.revoke(ctx, role); err != nil {
		return nil, err
	}
	return &pb.DeleteOperatorResponse{}, nil
}

// SignSVID issues a certificate to a workload outside Kubernetes, where no API server can attest it.
func (s *Service) SignSVID(ctx context.Context, r *pb.SignSVIDRequest) (*pb.SignSVIDResponse, error) {
	request, err := identity.ParseRequest(r.GetCsr())
	if err == nil {
		err = request.CheckWorkload(identity.WorkloadID(s.TrustDomain, request.ID.Namespace, request.ID.Name))
	}
	if err != nil {
		return nil, apierror.Invalid("%v", err)
	}
	ttl := cmp.Or(r.GetTtl().AsDuration(), identity.MaxWorkloadTTL)
	if ttl < identity.MinWorkloadTTL || ttl > identity.MaxWorkloadTTL {
		return nil, apierror.Invalid("the lifetime of a workload's certificate must be %s to %s, found %s", identity.MinWorkloadTTL,
			identity.MaxWorkloadTTL, ttl)
	}
	if err := s.MayCreate(ctx); err != nil { // refuses a caller whose credential stems from a stolen CA key
		return nil, err
	}
	ca, err := s.signer(ctx)
	if err != nil {
		return nil, err
	}
	chain, err := ca.SignWorkload(identity.WorkloadRequest{Namespace: request.ID.Namespace, ServiceAccount: request.ID.Name,
		PublicKey: request.PublicKey, TTL: ttl}, s.Now())
	if err != nil {
		return nil, apierror.Refused(err)
	}
	leaf, err := identity.ParseCertificate(chain[0])
	if err != nil {
		return nil, apierror.Refused(err)
	}
	s.Rotations.HandOutSVID(request.ID.Namespace+"/"+request.ID.Name, chain)
	// The certificate is returned only after it is recorded in the audit trail.
	detail := fmt.Sprintf("serial %s, until %s", identity.Serial(leaf), leaf.NotAfter.Format(time.RFC3339))
	if _, err := s.Note(ctx, "sign-svid", request.ID.String(), detail); err != nil {
		return nil, err
	}
	answer := &pb.SignSVIDResponse{Chain: chain, Roots: s.Rotations.Bundle()}
	if s.Upstream != nil {
		answer.Upstream = s.Upstream(chain)
	}
	return answer, nil
}
