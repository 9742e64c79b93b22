package credentials

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/ca/provenance"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/token"
)

// The default and the limits of a token's lifetime.
const (
	defaultTokenTTL = time.Hour
	minTokenTTL     = time.Minute
	maxTokenTTL     = 24 * time.Hour
)

// CreateToken creates a join token. Only a hash of its secret is stored.
func (s *Service) CreateToken(ctx context.Context, r *pb.CreateTokenRequest) (*pb.CreateTokenResponse, error) {
	if err := s.RequireRootAccess(ctx); err != nil {
		return nil, err
	}
	purpose := token.JoinPurpose{Region: r.GetRegion(), Cluster: r.GetCluster(), Description: r.GetDescription()}
	if err := s.checkPurpose(purpose); err != nil {
		return nil, err
	}
	now := s.Now()
	t, text, err := s.newToken(r.GetTtl().AsDuration(), maxTokenTTL, now)
	if err != nil {
		return nil, err
	}
	const isRenewal = false
	if err := s.recordCreator(ctx, provenance.Token(t.ID), isRenewal); err != nil {
		return nil, err
	}
	hash := t.Secret.Hash()
	if _, err := s.Propose(ctx, &state.CreateToken{ID: t.ID, Hash: hash[:], Purpose: purpose.String(), Expires: t.Expires}); err != nil {
		return nil, err
	}
	stored := state.Token{ID: t.ID, Purpose: purpose.String(), Expires: t.Expires, CreatedAt: now, CreatedBy: s.Meta(ctx).Actor}
	return &pb.CreateTokenResponse{Token: text, Info: tokenInfo(stored, now)}, nil
}

func (s *Service) newToken(ttl, maxTTL time.Duration, now time.Time) (t token.Token, text string, err error) {
	if ttl = cmp.Or(ttl, defaultTokenTTL); ttl < minTokenTTL || ttl > maxTTL {
		return t, "", apierror.Invalid("the lifetime of a token must be %s to %s, found %s", minTokenTTL, maxTTL, ttl)
	}
	t, err = token.New(s.Random, token.Token{
		TrustDomain: s.TrustDomain, Pins: s.pins(), Region: s.Self.Region,
		Addresses: s.addresses(token.MaxAddresses), Expires: now.Add(ttl),
	})
	if err == nil {
		text, err = t.Encode()
	}
	return t, text, apierror.Refused(err)
}

// checkPurpose rejects a token that could never be used.
func (s *Service) checkPurpose(p token.JoinPurpose) error {
	if err := p.Validate(); err != nil {
		return apierror.Invalid("%v", err)
	}
	if trust, known := s.Catalog.RegionTrust(p.Region); known && p.Region != s.Self.Region && !trust.Has(s.Self.Region) {
		return apierror.Invalid("region %s does not trust region %s, and would refuse the token; create it in %[1]s", p.Region,
			s.Self.Region)
	}
	if p.Region != "" {
		if err := s.Known.CheckRootAccess(p.Region, s.Self.Region); err != nil {
			return apierror.Invalid("region %s would refuse the token: %v", p.Region, err)
		}
	}
	if owner := s.Catalog.Conditions().ClusterRegion[p.Cluster]; p.Region != "" && owner != "" && owner != p.Region {
		return apierror.Invalid("cluster %s belongs to region %s, and a cluster can be in only one region; "+
			"choose another cluster for region %s, or omit --cluster or --region", p.Cluster, owner, p.Region)
	}
	return nil
}

// pins returns the root key IDs with which a joining replica verifies this federation.
func (s *Service) pins() []identity.KeyID {
	var out []identity.KeyID
	for _, root := range s.Trust.Roots() {
		out = append(out, identity.CertKeyID(root))
	}
	return out[:min(len(out), token.MaxPins)]
}

// addresses returns the peer addresses of this region's replicas: this one first, then the reachable ones, then the rest.
func (s *Service) addresses(limit int) []string {
	order := func(r catalog.Replica) int {
		switch {
		case r.Name == s.Self.Name:
			return 0
		case s.Alive(r.Name):
			return 1
		}
		return 2
	}
	regionReplicas := s.Replicas()
	slices.SortStableFunc(regionReplicas, func(a, b catalog.Replica) int { return cmp.Compare(order(a), order(b)) })
	out := []string{s.Self.PeerAddress}
	for _, r := range regionReplicas {
		if r.Name != s.Self.Name && r.PeerAddress != "" {
			out = append(out, r.PeerAddress)
		}
	}
	return out[:min(len(out), limit)]
}

// ListTokens lists this region's tokens, newest first. It omits revoked tokens, and those that expired over a week ago.
func (s *Service) ListTokens(_ context.Context, r *pb.ListTokensRequest) (*pb.ListTokensResponse, error) {
	tokens := s.tokens()
	slices.SortStableFunc(tokens, func(a, b state.Token) int { return b.CreatedAt.Compare(a.CreatedAt) })
	part, next, err := objectapi.Page(r.GetPage(), tokens, func(t state.Token) string { return t.ID },
		func(t state.Token) *pb.TokenInfo {
			info := tokenInfo(t, s.Now())
			if info.State == "unused" && s.Provenance.IsSuspended(provenance.Token(t.ID)) {
				info.State = "suspended"
			}
			return info
		})
	return &pb.ListTokensResponse{Tokens: part, NextPage: next}, err
}

func (s *Service) tokens() (out []state.Token) {
	s.Raft.Read(func(st *state.State) { out = st.Tokens() })
	return out
}

// RevokeToken revokes a token. A replica that has already joined with it stays a member.
func (s *Service) RevokeToken(ctx context.Context, r *pb.RevokeTokenRequest) (*pb.RevokeTokenResponse, error) {
	var ids []string
	for _, t := range s.tokens() {
		ids = append(ids, t.ID)
	}
	if !slices.Contains(ids, r.GetId()) {
		return nil, apierror.Missing("token", r.GetId(), ids)
	}
	if _, err := s.Propose(ctx, &state.RevokeToken{ID: r.GetId()}); err != nil {
		return nil, err
	}
	return &pb.RevokeTokenResponse{}, nil
}

func tokenInfo(t state.Token, now time.Time) *pb.TokenInfo {
	purpose, ok := token.ParsePurpose(t.Purpose)
	if !ok {
		purpose.Description = t.Purpose
	}
	out := &pb.TokenInfo{
		Id: t.ID, Created: timestamppb.New(t.CreatedAt), Expires: timestamppb.New(t.Expires), CreatedBy: t.CreatedBy,
		Description: purpose.Description, Region: purpose.Region, Cluster: purpose.Cluster, State: "unused",
	}
	switch {
	case t.Redeemed != nil:
		out.State, out.Used, out.UsedBy = "used", timestamppb.New(t.Redeemed.At), usedBy(t.Redeemed)
	case !now.Before(t.Expires):
		out.State = "expired"
	}
	return out
}

// usedBy returns the replica that joined with a token, or else the address that the request came from.
func usedBy(r *state.Redemption) string {
	var redeemer token.Redeemer
	switch {
	case r.Replica != nil:
		return r.Replica.Region + "/" + r.Replica.Name
	case json.Unmarshal(r.Result, &redeemer) == nil && redeemer.Name != "": // the replica joined another region
		return redeemer.Region + "/" + redeemer.Name
	}
	return strings.TrimSpace("from " + r.From)
}
