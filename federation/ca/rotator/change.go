package rotator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/membership"
	"github.com/federator/federator/peering/rpc"
)

// The actions of a [pb.ChangeCARequest].
const (
	rotate, taint, takeover, set, pause, resume = "rotate", "taint", "takeover", "set", "pause", "resume"
	csr, importRoot, detach                     = "csr", "import", "detach"
	handover                                    = "handover"
)

const changeTimeout = 20 * time.Second

// Change executes a "federator ca" command on the leader of the authority region, or a takeover on the local leader.
func (r *Rotator) Change(ctx context.Context, change *pb.ChangeCARequest, actor, origin string) (*pb.ChangeCAResponse, error) {
	self, decidingRegion := r.Members.Self.Region, r.authority()
	if change.GetAction() == takeover {
		decidingRegion = self
	}
	if change.GetAction() == handover && change.GetRegion() == decidingRegion {
		return &pb.ChangeCAResponse{Plan: []string{"Region " + decidingRegion + " is the authority region already."}}, nil
	}
	req := &pb.ForwardCAChangeRequest{Change: change, Region: self, Actor: actor, Origin: origin}
	var answer *pb.ForwardCAChangeResponse
	var err error
	if decidingRegion == self {
		answer, err = r.Decide(ctx, req)
	} else if err = permitted(req, decidingRegion); err == nil {
		answer, err = membership.Ask(ctx, r.Peers, r.Members.Of(decidingRegion), changeTimeout, forward(req))
	}
	if err != nil && rpc.Reason(err) != refusal {
		// Drop the transport's reason code, which the command line would report as an unreachable agent.
		return nil, failedPrecondition("region %s must approve this change, and could not: %v; see federator ca status and federator check", decidingRegion, err)
	}
	r.Certs.Learn(answer.GetTrust())
	return answer.GetAnswer(), err
}

func forward(req *pb.ForwardCAChangeRequest) func(context.Context, *grpc.ClientConn) (*pb.ForwardCAChangeResponse, error) {
	return func(ctx context.Context, c *grpc.ClientConn) (*pb.ForwardCAChangeResponse, error) {
		return pb.NewFederationClient(c).ForwardCAChange(ctx, req)
	}
}

// refusal is the reason code of an error that every replica would return, so a retry is useless.
const refusal = "INVALID"

func failedPrecondition(format string, args ...any) error {
	return rpc.Error(codes.FailedPrecondition, refusal, fmt.Sprintf(format, args...))
}

func taints(c *pb.ChangeCARequest, level rotation.Level) bool {
	return c.GetAction() == taint && rotation.Level(c.GetLevel()) == level
}

func orderOf(c *pb.ChangeCARequest) rotation.Order {
	return rotation.Order{Level: rotation.Level(c.GetLevel()), Region: c.GetRegion(), Without: c.GetWithout(),
		WithoutWorkloads: c.GetWithoutWorkloads(), StolenFor: c.GetSince().AsDuration()}
}

// permitted limits what a region other than the authority region may request. It may not skip (force) any region or workload.
func permitted(req *pb.ForwardCAChangeRequest, authorityRegion string) error {
	action, o := req.GetChange().GetAction(), orderOf(req.GetChange())
	taintsOwnCA := action == taint && o.Level == rotation.Intermediate && o.Region == req.GetRegion()
	allowedToAnyRegion := !o.Forces() && (action == rotate || taintsOwnCA)
	if req.GetRegion() == authorityRegion || allowedToAnyRegion {
		return nil
	}
	if action == handover {
		return failedPrecondition("only the authority region can hand over its role; run this on a replica of %s", authorityRegion)
	}
	return failedPrecondition("region %s may only rotate keys and taint its own CA, without skipping anything; run this on a replica of the authority region %s", req.GetRegion(), authorityRegion)
}

// Decide applies a change if this replica is the leader, and otherwise forwards it to the leader.
func (r *Rotator) Decide(ctx context.Context, req *pb.ForwardCAChangeRequest) (*pb.ForwardCAChangeResponse, error) {
	if !r.Region.IsLeader() {
		return consensus.OnLeader(ctx, r.Region, forward(req))
	}
	change := req.GetChange()
	if err := cmp.Or(permitted(req, r.Members.Self.Region), r.checkRegions(change), r.Region.CatchUp(ctx)); err != nil {
		return nil, err
	}
	apply := r.changePlan
	if change.GetAction() == takeover || taints(change, rotation.Root) {
		apply = r.takeOver // a tainted (compromised) root is also replaced by the spare root
	}
	if change.GetAction() == handover {
		if err := r.awaitHandover(ctx, change.GetRegion()); err != nil { // without the lock, which would hold up this region's report
			return nil, err
		}
		apply = r.handOver
	}
	r.deciding.Lock()
	answer, err := apply(ctx, req)
	r.deciding.Unlock()
	if err != nil {
		return nil, err
	}
	answer.Plan = append(answer.Plan, orderOf(change).Risks()...) // answer.Plan is text for the operator, unlike the rotation plan
	if !change.GetDryRun() && len(answer.GetPlan()) > 0 {
		r.finishChange(ctx)
	}
	return &pb.ForwardCAChangeResponse{Answer: answer, Trust: r.Certs.TrustFor(&pb.SignedTrust{})}, nil
}

// finishChange takes the first steps of a committed change. It returns no error, because the caller would repeat the change.
func (r *Rotator) finishChange(ctx context.Context) {
	if err := errors.Join(r.revokeTokens(ctx, r.Certs.Plan()), r.decide(ctx)); err != nil {
		r.Log.Debug("could not take the first steps of a change; they will be retried", "error", err)
	}
}

func (r *Rotator) checkRegions(c *pb.ChangeCARequest) error {
	var known []string
	for _, region := range r.Members.Registry() {
		known = append(known, region.Name)
	}
	named := slices.Clone(c.GetWithout())
	if c.GetRegion() != "" || taints(c, rotation.Intermediate) {
		named = append(named, c.GetRegion()) // tainting an intermediate requires a region, so an empty name must fail below
	}
	for i, name := range named {
		if !slices.Contains(known, name) {
			return failedPrecondition("expected a region of %s, found %.64q", strings.Join(known, ", "), name)
		}
		if i > len(known) { // so many are named that some must repeat
			return failedPrecondition("expected each region once, found %d names", len(named))
		}
	}
	return nil
}

func (r *Rotator) changePlan(ctx context.Context, req *pb.ForwardCAChangeRequest) (*pb.ChangeCAResponse, error) {
	change := req.GetChange()
	if r.authority() != r.Members.Self.Region || !r.Authority.MaySign() {
		return nil, failedPrecondition("region %s is not acting as the authority region at the moment; see federator check", r.Members.Self.Region)
	}
	rev, err := r.revise()
	if err != nil {
		return nil, err
	}
	for _, s := range r.world(rev.plan, rev.now).FollowRegistry() { // a region may have just joined
		rev.plan.Apply(s, rev.now)
	}
	if change.GetAction() == csr && !change.GetDryRun() {
		return r.rootCSR(ctx, req, rev)
	}
	effects, err := rev.apply(change)
	if err != nil {
		return nil, rpc.Error(codes.InvalidArgument, refusal, err.Error())
	}
	if change.GetAction() == taint {
		effects = slices.Concat(effects, r.DescribeRevocations(rev.plan), r.world(rev.plan, rev.now).TaintRisk(change.GetRegion()))
	}
	if change.GetDryRun() {
		return &pb.ChangeCAResponse{Plan: effects}, nil
	}
	rev.entries = entriesOf(req, effects)
	err = r.commit(ctx, rev)
	if change.GetAction() == taint { // forget the region's last report, which the thief may have sent
		r.mu.Lock()
		delete(r.reports, change.GetRegion())
		r.mu.Unlock()
	}
	return &pb.ChangeCAResponse{Plan: effects}, err
}

func (d *draft) apply(c *pb.ChangeCARequest) ([]string, error) {
	plan := d.plan
	switch policy, o := plan.Policy, orderOf(c); {
	case c.GetAction() == rotate:
		return plan.Rotate(o)
	case taints(c, rotation.Intermediate):
		if o.Region == plan.Authority { // the thief may also have the key of the pending "ca csr", so discard it
			d.rootSecret.Requested = nil
		}
		return plan.Taint(o, d.now), nil
	case c.GetAction() == importRoot:
		return d.importRoot(c.GetCertificates())
	case c.GetAction() == detach:
		return plan.Detach(), nil
	case c.GetAction() == pause, c.GetAction() == resume:
		policy.Paused = c.GetAction() == pause
		return plan.SetPolicy(policy)
	case c.GetAction() == set:
		return plan.SetPolicy(withSettings(policy, c.GetSettings()))
	}
	return nil, fmt.Errorf("expected rotate, taint of root or intermediate, takeover, handover, set, pause, resume, csr, import or detach, found %.20q %.20q", c.GetAction(), c.GetLevel())
}

// withSettings overwrites the settings that s has. The value "none" clears the issuer or the blocked time windows.
func withSettings(p rotation.Policy, s *pb.CASettings) rotation.Policy {
	for field, value := range map[*time.Duration]*durationpb.Duration{
		&p.Set.Root: s.GetRoot(), &p.Set.Intermediate: s.GetIntermediate(), &p.Set.Every: s.GetEvery(), &p.Set.Leaf: s.GetLeaf(),
		&p.Set.Workload: s.GetWorkload(), &p.Set.Refresh: s.GetRefresh(),
	} {
		if value != nil {
			*field = value.AsDuration()
		}
	}
	if p.Issuer = cmp.Or(s.GetIssuer(), p.Issuer); p.Issuer == "none" {
		p.Issuer = ""
	}
	if len(s.GetBlocked()) > 0 {
		p.Blocked = nil
	}
	for _, text := range s.GetBlocked() {
		if text != "none" {
			p.Blocked = append(p.Blocked, rotation.ParseWindow(text))
		}
	}
	return p
}
