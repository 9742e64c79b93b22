package registry

import (
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/rpc"
)

// Revoke asks the authority region to permanently revoke the current and former keys of one of this region's replicas.
func (a *Registry) Revoke(ctx context.Context, replica catalog.Replica, actor, origin string) error {
	key := identity.SPKIKeyID(replica.PublicKey)
	reason := fmt.Sprintf("replica %s of %s is compromised", replica.Name, replica.Region)
	var former []identity.KeyID
	a.Region.Read(func(s *state.State) { former = s.FormerKeys(replica.Name) })
	if a.IsOurs() && a.HoldsRoot() { // this is the authority region, and this replica can sign the trust list
		return a.RevokeKey(ctx, replica.Region, key, reason, state.Meta{Actor: actor, From: origin}, former...)
	}
	req := &pb.RevokeRequest{Region: replica.Region, Name: replica.Name, Key: key.String(), Reason: reason, Actor: actor}
	for _, key := range former {
		req.FormerKeys = append(req.FormerKeys, key.String())
	}
	answer, err := Ask(ctx, a, 5*time.Second, func(ctx context.Context, c *grpc.ClientConn) (*pb.RevokeResponse, error) {
		return pb.NewFederationClient(c).Revoke(ctx, req)
	})
	if err != nil {
		return fmt.Errorf("the authority region %s must revoke the key: %w", a.Members.Authority(), err)
	}
	a.Certs.LearnTrust(answer.GetTrustList())
	return nil
}

// isKeyOf reports whether a replica of the region enrolled with the key. Only that region can confirm this,
// so the revocation applies only to certificates of that region.
func (a *Registry) isKeyOf(region, name string, key identity.KeyID) bool {
	return slices.ContainsFunc(a.Members.Of(region), func(c catalog.Replica) bool {
		return c.Name == name && identity.SPKIKeyID(c.PublicKey) == key
	})
}

// maxReason limits the reason of a revocation, in bytes.
const maxReason = 256

// RevokeKey publishes a trust list that revokes a key. The revocation applies only to certificates from the region's CAs.
func (a *Registry) RevokeKey(ctx context.Context, region string, key identity.KeyID, reason string, meta state.Meta, former ...identity.KeyID) error {
	revocation := identity.Revocation{Region: region, Reason: brief.Clip(reason, maxReason, "")}
	return a.changeTrust(ctx, meta, func(_ []*catalog.Region, previous identity.List) identity.List {
		next := previous
		next.Sequence++
		next.IssuedAt = time.Now().UTC()
		revocation.At = next.IssuedAt
		for _, id := range append(slices.Clip(former), key) {
			revocation.KeyID = id
			next.Revoked = withRevocations(next.Revoked, revocation)
		}
		return next
	})
}

// RevokeFor revokes a key of the caller's own region.
func (a *Registry) RevokeFor(ctx context.Context, id identity.ID, req *pb.RevokeRequest) (*pb.RevokeResponse, error) {
	key, err := identity.ParseKeyID(req.GetKey())
	if err != nil {
		return nil, fmt.Errorf("%w: key: %w", enroll.ErrInvalid, err)
	}
	if !a.isKeyOf(req.GetRegion(), req.GetName(), key) {
		return nil, fmt.Errorf("%w: region %s has no replica %s with that key", enroll.ErrUnknownReplica, req.GetRegion(), req.GetName())
	}
	var former []identity.KeyID
	for i, text := range req.GetFormerKeys() {
		key, err := identity.ParseKeyID(text)
		if err != nil || i == state.MaxFormerKeys || key.IsZero() || a.Verifier.List().Lists(key) { // listed keys are CAs, not replicas
			return nil, fmt.Errorf("%w: expected at most %d former keys of the replica, found %.80q", enroll.ErrInvalid, state.MaxFormerKeys, text)
		}
		former = append(former, key)
	}
	meta := state.Meta{Actor: OnBehalf(id, req.GetActor()), From: rpc.Origin(ctx)}
	if err := a.RevokeKey(ctx, req.GetRegion(), key, req.GetReason(), meta, former...); err != nil {
		return nil, err
	}
	return &pb.RevokeResponse{TrustList: a.Certs.AgreedTrust()}, nil
}
