package rotator

import (
	"cmp"
	"context"
	"crypto"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/ca/keystore"
	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/consensus"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/membership"
)

// authority returns the authority region. The catalog learns of a takeover slightly later.
func (r *Rotator) authority() string { return cmp.Or(r.Certs.Plan().Authority, r.Members.Authority()) }

// report sends this region's rotation progress to the authority region. It does not log a failure to connect, because
// check reports that.
func (r *Rotator) report(ctx context.Context) error {
	authority := r.authority()
	req, isRepeated, err := r.signedReport()
	if req == nil {
		return err
	}
	if authority == r.Members.Self.Region {
		_, err := r.Reported(ctx, req)
		return err
	}
	replicas := r.Members.Of(authority)
	rand.Shuffle(len(replicas), func(i, j int) { replicas[i], replicas[j] = replicas[j], replicas[i] })
	// If this replica's own certificate has expired or is no longer trusted, as after the restore of an old backup, mTLS would fail. Send
	// the report without a client certificate then. Its signatures still identify the region.
	if _, err := r.Certs.Verifier.VerifyChain(r.Certs.Source.Chain(), time.Now()); err != nil && len(replicas) > 0 {
		return r.reportUnauthenticated(ctx, replicas[0], req)
	}
	r.Peers.SortConnectedFirst(replicas)
	var answer *pb.ReportResponse
	if isRepeated {
		answer, err = r.sendReport(ctx, replicas, &pb.ReportRequest{Trust: req.GetTrust(), CaSignature: req.GetCaSignature()})
	}
	if err == nil && answer.GetProgress() == nil {
		answer, err = r.sendReport(ctx, replicas, req)
	}
	if err != nil {
		return refusalOnly(enroll.FromStatus(err)) // an unreachable authority region is no error, but a rejected report is
	}
	r.learn(answer.GetTrust(), answer.GetProgress())
	return r.storeSpares(ctx, answer.GetSpares())
}

func (r *Rotator) sendReport(ctx context.Context, replicas []catalog.Replica, req *pb.ReportRequest) (*pb.ReportResponse, error) {
	return membership.Ask(ctx, r.Peers, replicas, askTimeout, func(ctx context.Context, c *grpc.ClientConn) (*pb.ReportResponse, error) {
		return pb.NewFederationClient(c).Report(ctx, req)
	})
}

func refusalOnly(err error) error {
	if errors.Is(err, enroll.ErrInvalid) {
		return err
	}
	return nil
}

// signedReport returns nil while the region's CA is not unsealed here. isRepeated says that the report has been signed before.
func (r *Rotator) signedReport() (req *pb.ReportRequest, isRepeated bool, err error) {
	signer, ok := r.Keystore.Signer()
	if !ok {
		return nil, false, nil
	}
	report := r.gather()
	report.Signer = signer.Certificate.Raw
	stored, _, _ := r.Keystore.CA(keystore.SecretIntermediate)
	if next, err := identity.ParseKey(stored.Next); err == nil { // the region has created its next CA key, which needs a certificate
		report.Round = stored.Round
		if report.Request, err = identity.NewRequest(next, identity.ID{}, nil, nil); err != nil {
			return nil, false, err
		}
	}
	last := r.lastSigned.Load()
	isRepeated = last.standsFor(*report)
	if !isRepeated {
		if last, err = r.sign(report, signer.Signer()); err != nil {
			return nil, false, err
		}
		r.lastSigned.Store(last)
	}
	req = proto.CloneOf(last.request)
	req.Trust = r.Certs.TrustFor(r.leaderTrust.Load())
	return req, isRepeated, nil
}

func (r *Rotator) sign(report *rotation.Report, ca crypto.Signer) (_ *signed, err error) {
	req := &pb.ReportRequest{}
	if req.Report, err = json.Marshal(report); err == nil {
		req.CaSignature, err = identity.RegionReport.Sign(req.GetReport(), ca)
	}
	if err == nil {
		req.ReplicaSignature, err = identity.RegionReport.Sign(req.GetReport(), r.Certs.Source.Signer())
	}
	return &signed{*report, req}, err
}

func (r *Rotator) gather() *rotation.Report {
	report := &rotation.Report{Region: r.Members.Self.Region, Replica: r.Members.Self.Name, Time: r.Certs.Clock.Now(), JWT: r.heldJWT()}
	replicas := r.Region.Replicas()
	r.mu.Lock()
	for _, replica := range replicas {
		if ack, ok := r.acks.get(replica.Name); ok {
			report.Acks = append(report.Acks, ack)
		} else {
			report.Unheard = append(report.Unheard, replica.Name)
		}
	}
	r.mu.Unlock()
	report.Holders, _ = r.Certs.Ledger.Holders() // the issued certificates that may still be in use
	for _, k := range r.Certs.Plan().Spare.Listed() {
		if r.spare(k) != nil {
			report.Spares = append(report.Spares, k.ID)
		}
	}
	return report
}

// Reported accepts a report from any caller. Its signatures identify the region. Without them, only trust lists are exchanged.
func (r *Rotator) Reported(ctx context.Context, req *pb.ReportRequest) (*pb.ReportResponse, error) {
	r.Certs.Learn(req.GetTrust())
	plan := r.Certs.Plan()
	answer := &pb.ReportResponse{Trust: r.Certs.TrustFor(req.GetTrust())}
	if len(req.GetReport()) == 0 && len(req.GetCaSignature()) == 0 || plan.Authority != r.Members.Self.Region {
		return answer, nil
	}
	if !r.Region.IsLeader() {
		answer, err := consensus.OnLeader(ctx, r.Region, func(ctx context.Context, c *grpc.ClientConn) (*pb.ReportResponse, error) {
			return pb.NewFederationClient(c).Report(ctx, req)
		})
		return answer, enroll.FromStatus(err)
	}
	if len(req.GetReport()) == 0 {
		if req = r.repeated(req.GetCaSignature()); req == nil {
			return answer, nil
		}
	}
	report, err := verify(req, r.Certs.Clock.Now())
	if err == nil {
		r.noteUnregistered(report)
		err = r.storeReport(report, req)
	}
	if err != nil {
		return nil, err
	}
	answer.Progress = r.progress.Load()
	for _, k := range plan.Spare.Listed() {
		if sealed := r.spare(k); sealed != nil && !slices.Contains(report.Spares, k.ID) {
			answer.Spares = append(answer.Spares, sealed)
		}
	}
	return answer, nil
}

// verify checks that a report is recent, and that its sender holds the keys that it names.
func verify(req *pb.ReportRequest, now time.Time) (*rotation.Report, error) {
	report := &rotation.Report{}
	if err := decode(req.GetReport(), report); err != nil {
		return nil, err
	}
	signer, err := identity.ParseCertificate(report.Signer)
	if err != nil || !identity.RegionReport.SignedBy(req.GetReport(), req.GetCaSignature(), signer.RawSubjectPublicKeyInfo) {
		return nil, fmt.Errorf("%w: report of region %.64q: expected the signature of its CA, found another", enroll.ErrInvalid, report.Region)
	}
	if skew := now.Sub(report.Time).Abs(); skew > enroll.MaxSkew {
		return nil, fmt.Errorf("%w: report of region %.64q: expected clocks within %s, found %s between them; check NTP on both machines", enroll.ErrInvalid, report.Region, enroll.MaxSkew, brief.About(skew))
	}
	report.Key = identity.CertKeyID(signer)
	if len(report.Request) > 0 {
		next, err := identity.ParseRequest(report.Request)
		if err != nil {
			return nil, fmt.Errorf("%w: the next key of region %.64q: %w", enroll.ErrInvalid, report.Region, err)
		}
		report.Next = next.KeyID()
	}
	return report, nil
}

// storeReport stores a report if the CA key that signed it may speak for its region. It returns an error for a key that is
// unknown or revoked, and ignores the other reports that it cannot use.
func (r *Rotator) storeReport(report *rotation.Report, req *pb.ReportRequest) error {
	replicas := r.Members.Of(report.Region)
	r.mu.Lock()
	defer r.mu.Unlock()
	history := r.Certs.Plan().Region(report.Region)
	key := history.Key(report.Key)
	signedReport := func(c catalog.Replica) bool {
		return c.Name == report.Replica && identity.RegionReport.SignedBy(req.GetReport(), req.GetReplicaSignature(), c.PublicKey)
	}
	fromSelf := report.Region == r.Members.Self.Region && report.Replica == r.Members.Self.Name
	_, hasRecentReport := r.reports.get(report.Region)
	regionIsUnheard := !hasRecentReport && time.Since(r.leadsSince) > validFor // a new leader has no reports at first
	switch {
	case key == nil && r.Certs.Verifier.List().Lists(report.Key) && r.Certs.Plan().Key(report.Key) == nil:
		// Ignore the report. The trust list has the key but the plan does not, so the region was just created and will report again.
	case key == nil, key.Tainted && key.Phase == rotation.Removed:
		return fmt.Errorf("%w: key %s is no CA of region %.64q, or was tainted; restore a newer backup, and only if there is none, remove the region and create it again", enroll.ErrInvalid, report.Key.Short(), report.Region)
	case key.Tainted && !slices.ContainsFunc(replicas, signedReport):
		// Ignore the report. Its CA key is tainted (stolen) and no registered replica has also signed it, so a thief may have sent it.
	case report.Holds(history.Active()), fromSelf && r.signsWith(key), regionIsUnheard:
		// Normally the region holds its active key. A region that was restored from a backup has only a former key, which is accepted in
		// two cases. Either the report is this replica's own, and it does sign with that key. Or the region has not reported, so the report
		// displaces no recent one that was signed with the active key.
		r.reports.put(report.Region, report)
		r.requests.put(report.Region, req)
	}
	return nil
}

func (r *Rotator) signsWith(k *rotation.Key) bool {
	signer, ok := r.Keystore.Signer()
	return ok && signer.KeyID() == k.ID
}

// FindAuthority looks for the current authority region while reports fail, because either side may have
// missed a takeover. It runs on the leader.
//
// An authority region asks all replicas of the regions that do not report to it. So one round finds a second authority region,
// however many other replicas are down. Any other region asks only one replica, because the authority region looks for it too.
// A new leader also asks only one, because it has no reports yet and would ask the whole federation.
func (r *Rotator) FindAuthority(ctx context.Context) error {
	isAuthority := r.authority() == r.Members.Self.Region
	// There is nothing to find if this region was removed, or if its reports arrive: each accepted one refreshes r.progress.
	if r.Certs.IsRevoked() || !isAuthority && r.progressAge() < validFor {
		return nil
	}
	regions := r.Members.Others()
	r.mu.Lock()
	regions = slices.DeleteFunc(regions, func(region string) bool { _, ok := r.reports.get(region); return ok })
	isNewLeader := time.Since(r.leadsSince) <= validFor
	r.mu.Unlock()
	if isAuthority && !isNewLeader {
		r.exchangeWith(ctx, regions)
	} else if len(regions) > 0 {
		r.Certs.AskTrust(ctx, regions[rand.IntN(len(regions))])
	}
	return nil
}
