package rotator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/ca/keystore"
	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/authoritypb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/peering/replication"
	"github.com/federator/federator/peering/rpc"
)

// This file has the planned handover of the authority role. Each step follows from stored state, so any leader continues it:
//
//  1. The former authority region freezes its registry and signs a plan that names the successor, in one Raft command.
//  2. The successor collects the root and the registry, and stores them in one Raft command.
//  3. The successor ends the handover in the plan when every replica uses its registry; see [rotation.Handover].
//  4. The former authority region drops the root and the registry; see [Rotator.yieldAuthority].

const (
	// handoverPatience is how long a handover waits for new reports and for brief obstacles. Regions report at every idleTick.
	handoverPatience = 5 * time.Second
	// maxNamed limits the replicas or obstacles that a refusal names.
	maxNamed = 8
)

// awaitHandover returns nil once nothing stands in the way of a handover. After step 1 only the recovery key can replace a
// successor that is lost, so every region must have reported since the operator asked.
func (r *Rotator) awaitHandover(ctx context.Context, to string) error {
	if !slices.Contains(r.Members.Others(), to) {
		return failedPrecondition("expected one of the other member regions (%s), found %.64q", strings.Join(r.Members.Others(), ", "), to)
	}
	for asked := time.Now(); ; {
		err := r.checkHandover(r.Certs.Plan(), to, asked)
		if err == nil || time.Since(asked) > handoverPatience || !wait.For(ctx, Tick) {
			return err
		}
	}
}

// checkHandover returns the obstacles of a handover as an error. It ignores the reports that arrived before since.
func (r *Rotator) checkHandover(plan *rotation.Plan, to string, since time.Time) error {
	w := r.world(plan, r.Certs.Clock.Now())
	r.mu.Lock()
	for i, m := range w.Members {
		if r.reports[m.Name].at.Before(since) {
			w.Members[i].Report = nil
		}
	}
	r.mu.Unlock()
	obstacles := w.HandoverObstacles()
	if plan.Region(to) == nil {
		obstacles = append(obstacles, "region "+to+" has not finished joining")
	}
	r.Members.Catalog.Records(to, catalog.RecordRegion, func(*catalog.Record) bool {
		obstacles = append(obstacles, "region "+to+" has not given up its earlier role as the authority region yet")
		return false
	})
	if len(obstacles) == 0 {
		return nil
	}
	return failedPrecondition("the authority cannot be handed over now, and nothing was changed: %s. "+
		"Start or remove what does not answer, and let rotations finish; see federator ca status",
		strings.Join(obstacles[:min(len(obstacles), maxNamed)], "; "))
}

// handOver takes step 1.
func (r *Rotator) handOver(ctx context.Context, req *pb.ForwardCAChangeRequest) (*pb.ChangeCAResponse, error) {
	self, to := r.Members.Self.Region, req.GetChange().GetRegion()
	if r.authority() != self || !r.Authority.MaySign() {
		return nil, failedPrecondition("region %s is not acting as the authority region at the moment; see federator check", self)
	}
	rev, err := r.revise()
	if err == nil {
		err = r.checkHandover(rev.plan, to, time.Time{}) // a rotation may have begun since awaitHandover
	}
	if err != nil {
		return nil, err
	}
	advice := r.world(rev.plan, rev.now).RetirementAdvice(self, to)
	effects := slices.Concat(rev.plan.HandOver(to), r.widerTrust(to))
	answer := &pb.ChangeCAResponse{Plan: slices.Concat(effects, advice)}
	if req.GetChange().GetDryRun() {
		return answer, nil
	}
	freeze := &state.HandOver{To: to}
	if freeze.Secrets.Secrets, err = r.writesOf(rev); err != nil {
		return nil, err
	}
	if err := r.audited(ctx, entriesOf(req, effects), func() error { return r.Region.Write(ctx, freeze) }); err != nil {
		return nil, err
	}
	r.Certs.LearnAgreed()
	return answer, nil
}

// widerTrust warns if the successor names regions that cannot reach the root yet.
func (r *Rotator) widerTrust(to string) []string {
	before, _ := r.Members.RootAccess()
	after := catalog.RootAccess{Authority: to}
	after.Trust, _ = r.Members.Catalog.RegionTrust(to)
	wider := slices.DeleteFunc(r.Members.Others(), func(region string) bool {
		return region == to || before.Has(region) || !after.Has(region)
	})
	if len(wider) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("Warning: %s names %s as trusted, which %s does not, and a named region can obtain the root. "+
		"See federator region trust list.", to, brief.List(wider, maxNamed), r.Members.Self.Region)}
}

// freezeAgain repeats step 1 in a former authority region whose data was put back from a copy during the handover.
func (r *Rotator) freezeAgain(ctx context.Context, to string) error {
	lineage := state.SecretWrite{
		Name:       keystore.SecretLineage,
		Blob:       r.Certs.Verifier.SignedLineage(),
		Recipients: toEverybody,
		Expect:     r.secret(keystore.SecretLineage).Generation,
	}
	return r.Region.Write(ctx, &state.HandOver{To: to, Secrets: state.PutSecrets{Secrets: []state.SecretWrite{lineage}}})
}

// Feature serves step 2 to the successor.
func (r *Rotator) Feature() feature.Feature {
	return feature.Feature{Register: func(s grpc.ServiceRegistrar) { authoritypb.RegisterHandoverServer(s, &handoverServer{r: r}) }}
}

type handoverServer struct {
	authoritypb.UnimplementedHandoverServer
	r *Rotator
}

// Collect implements [authoritypb.HandoverServer]. Any voter that has applied the freeze can answer, because nothing changes after it.
func (s *handoverServer) Collect(ctx context.Context, _ *authoritypb.CollectRequest) (*authoritypb.CollectResponse, error) {
	r := s.r
	caller, _ := rpc.PeerID(ctx)
	answer := &authoritypb.CollectResponse{}
	var successor string
	r.Region.Read(func(st *state.State) {
		successor = st.About().Successor
		for _, region := range st.Regions() {
			answer.Regions = append(answer.Regions, replication.RegionToPB(region))
		}
	})
	r.Certs.LearnAgreed()
	plan := r.Certs.Plan()
	if caller.Region != successor || caller.Region != plan.Authority || !plan.HandsOverFrom(r.Members.Self.Region) {
		return nil, status.Errorf(codes.PermissionDenied, "this replica knows of no handover to region %s", caller.Region)
	}
	var recipients []string
	r.Members.Catalog.Records(caller.Region, catalog.RecordReplica, func(rec *catalog.Record) bool {
		if rec.Replica.Name == caller.Name {
			recipients = append(recipients, rec.Replica.Recipient)
		}
		return true
	})
	if len(recipients) == 0 {
		return nil, status.Errorf(codes.PermissionDenied, "this replica has no record of replica %s of region %s", caller.Name, caller.Region)
	}
	err := r.Keystore.Refresh(r.Region.Secrets())
	root, _, _ := r.Keystore.CA(keystore.SecretRoot)
	if err != nil || root.KeyFor(plan.Root.Active().ID) == nil {
		return nil, status.Error(codes.Unavailable, "this replica does not hold the root; try another replica")
	}
	answer.Trust = r.Certs.TrustFor(&pb.SignedTrust{})
	answer.SealedRoot, err = keystore.SealCA(root, recipients)
	return answer, err
}

// acceptAuthority takes step 2, if the plan names this region as the successor.
func (r *Rotator) acceptAuthority(ctx context.Context, plan *rotation.Plan) error {
	self := r.Members.Self.Region
	if plan.Handover == nil || plan.Authority != self || r.Region.About().Authority {
		return nil
	}
	from := plan.Handover.From
	answer, err := membership.Ask(ctx, r.Peers, r.Members.Of(from), askTimeout,
		func(ctx context.Context, c *grpc.ClientConn) (*authoritypb.CollectResponse, error) {
			return authoritypb.NewHandoverClient(c).Collect(ctx, &authoritypb.CollectRequest{})
		})
	if err != nil {
		return fmt.Errorf("collect the root from region %s: %w", from, err)
	}
	var regions []*catalog.Region
	for _, wire := range answer.GetRegions() {
		region, err := replication.RegionFromPB(wire)
		if err != nil {
			return fmt.Errorf("the registry of region %s: %w", from, err)
		}
		regions = append(regions, region)
	}
	r.deciding.Lock()
	defer r.deciding.Unlock()
	r.Certs.Learn(answer.GetTrust())
	rev := &revision{} // with the generations 0, so that Raft rejects it if this region has a root by now
	rev.now = r.Certs.Clock.Now()
	rev.plan = r.Certs.Plan().Successor()
	if !rev.plan.HandsOverFrom(from) || rev.plan.Authority != self {
		return nil // a takeover has ended the handover
	}
	if rev.rootSecret, err = keystore.OpenCA(answer.GetSealedRoot(), r.Seal); err != nil {
		return fmt.Errorf("the root from region %s: %w", from, err)
	}
	if rev.useRoot(rev.plan.Root.Active()) != nil { // the error is omitted, because it may quote the key
		return errors.New("region " + from + " has sent another key than that of the active root")
	}
	r.Log.Info("accepting the authority role", "from", from)
	return r.moveAuthority(ctx, rev, regions, rotation.HandoverLead)
}

// withHandover adds a wait for an unfinished handover that the authority region's last report does not show.
func (r *Rotator) withHandover(progress *pb.RotationProgress, plan *rotation.Plan) *pb.RotationProgress {
	pending := rotation.Wait{Level: rotation.Authority, Why: rotation.Behind}
	switch {
	case plan.Handover != nil && r.Authority.Silent(plan.Authority):
		pending.Region = plan.Authority
		pending.Why = rotation.Unheard
	case slices.ContainsFunc(progress.GetWaits(), func(w *pb.RotationWait) bool { return w.GetLevel() == string(rotation.Authority) }):
		return progress
	case plan.Handover != nil:
		pending.Region = plan.Authority
	case r.Region.About().Successor != "": // step 4 remains
		pending.Region = r.Members.Self.Region
	default:
		return progress
	}
	if progress == nil {
		progress = &pb.RotationProgress{Time: timestamppb.New(r.Certs.Clock.Now())}
	}
	return &pb.RotationProgress{
		Time:     progress.GetTime(),
		Waits:    append(waitsToPB([]rotation.Wait{pending}), progress.GetWaits()...),
		Affected: progress.GetAffected(),
	}
}
