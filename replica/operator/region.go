package operator

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/replication"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/replica/diagnose"
)

// RemoveRegion asks the authority region to remove a region permanently.
func (s *Server) RemoveRegion(ctx context.Context, r *pb.RemoveRegionRequest) (*pb.RemoveRegionResponse, error) {
	name := r.GetRegion()
	record := s.registry()[name]
	switch known := s.Known.Regions(); {
	case record == nil && !slices.Contains(known, name):
		return nil, apierror.Missing("region", name, known)
	case name == s.Known.Authority(), name == s.Known.Designated():
		return nil, apierror.Unmet("AUTHORITY", "region %s is the authority region and cannot be removed, because regions need it to join or be removed; first run there: federator ca handover NEW-REGION. If it is permanently lost, run in another region: federator ca takeover --key-file RECOVERY-KEY", name)
	case name == s.Self.Region:
		return nil, apierror.Unmet("OWN_REGION", "this replica belongs to region %s; run the command in another region, for example on a replica of %s", name, s.Known.Authority())
	case r.GetEpoch() != 0 && record != nil && record.Epoch != r.GetEpoch(): // 0 accepts any epoch
		return nil, apierror.Unmet("OTHER_EPOCH", "region %s is now in epoch %d, not %d, because it was created again or recovered; check federator status before you repeat the command", name, record.Epoch, r.GetEpoch())
	}
	if !r.GetForce() && s.hasLiveReplica(name) {
		return nil, apierror.Unmet("STILL_ANSWERS", "the replicas of region %s still answer: stop them and wait ten seconds, or confirm with --force in most of the other regions. A removed region can return only by joining again", name)
	}
	removed, err := s.Config.RemoveRegion(ctx, name, s.callers().Actor(ctx), s.callers().Origin(ctx), r.GetForce())
	if err != nil {
		return nil, externalError(err)
	}
	return &pb.RemoveRegionResponse{Region: replication.RegionToPB(removed)}, nil
}

func (s *Server) hasLiveReplica(region string) bool {
	if s.Catalog.Conditions().Reach[region] != catalog.Reachable {
		return false
	}
	return slices.ContainsFunc(s.observer().Members(s.Raft.Stats()), func(m diagnose.MemberView) bool {
		return m.Replica.Region == region && m.Liveness == "alive"
	})
}

// externalError converts an error from another component. It uses the reason REFUSED if the error has no code.
func externalError(err error) error {
	// apierror.Refused keeps an existing reason or code. CodeOf returns "internal" for an error without a code.
	if err == nil || rpc.Reason(err) != "" || state.CodeOf(err) != "internal" {
		return apierror.Refused(err)
	}
	return rpc.Error(codes.FailedPrecondition, "REFUSED", err.Error())
}

// KeyringStatus returns the gossip keys, and the regions that a rotation is waiting for.
func (s *Server) KeyringStatus(ctx context.Context, _ *pb.KeyringStatusRequest) (*pb.KeyringStatusResponse, error) {
	version, keys, waiting := s.Keyring(ctx)
	out := &pb.KeyringStatusResponse{Version: version, WaitingFor: waiting}
	for i, key := range keys {
		out.Keys = append(out.Keys, &pb.KeyInfo{Fingerprint: fingerprint(key), Primary: i == 0})
	}
	return out, nil
}

// fingerprint identifies a key without revealing it.
func fingerprint(key []byte) string {
	sum := sha256.Sum256(key)
	return hex.EncodeToString(sum[:4])
}

// RotateKeyring starts a rotation of the gossip key, or lets a rotation continue without some regions.
func (s *Server) RotateKeyring(ctx context.Context, r *pb.RotateKeyringRequest) (*pb.KeyringStatusResponse, error) {
	for _, region := range r.GetWithout() {
		if known := s.Known.Regions(); !slices.Contains(known, region) {
			return nil, apierror.Missing("region", region, known)
		}
	}
	detail := "begun"
	if len(r.GetWithout()) > 0 {
		detail = "without " + strings.Join(r.GetWithout(), ", ")
	}
	if _, err := s.Store.Note(ctx, "rotate-keyring", "gossip keyring", detail); err != nil {
		return nil, err
	}
	if err := s.Config.RotateKeyring(ctx, r.GetWithout()); err != nil {
		// The caller needs the error of the rotation, so a failure to audit it is ignored.
		_, _ = s.Store.Note(ctx, "rotate-keyring", "gossip keyring", "not confirmed, and may have had no effect: "+err.Error())
		return nil, externalError(err)
	}
	return s.KeyringStatus(ctx, nil)
}
