package rotator

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/federation/ca/keystore"
	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
)

// maxWaits limits the waits that are sent to every replica at each tick.
const maxWaits = 256

func (r *Rotator) noteProgress(w rotation.World, waits []rotation.Wait) {
	r.mu.Lock()
	if !w.GossipSettled {
		waits = append(waits, r.gossipWaits...)
	}
	r.mu.Unlock()
	r.progress.Store(&pb.RotationProgress{Time: timestamppb.New(w.Now), Waits: waitsToPB(waits), Affected: waitsToPB(w.Affected())})
}

func waitsToPB(waits []rotation.Wait) (out []*pb.RotationWait) {
	for _, w := range waits[:min(len(waits), maxWaits)] {
		w.Who = fmt.Sprintf("%.1024s", w.Who)
		wait := &pb.RotationWait{Level: string(w.Level), Of: w.Of, Region: w.Region, Who: w.Who, Why: string(w.Why), Text: w.String()}
		if w.Level != "" {
			wait.Text = w.Rotation() + ": " + wait.GetText()
		}
		if !w.Until.IsZero() {
			wait.Until = timestamppb.New(w.Until)
		}
		out = append(out, wait)
	}
	return out
}

// Status answers "federator ca status": the rotation settings, and every key in use as far as this replica knows.
func (r *Rotator) Status() *pb.CAStatusResponse {
	plan := r.Certs.Plan()
	l := plan.Policy.Lifetimes()
	out := &pb.CAStatusResponse{
		TrustDomain: r.Members.TrustDomain, AuthorityRegion: r.authority(), Paused: plan.Policy.Paused, Notes: r.notes(plan),
		Progress: r.withHandover(r.progress.Load(), plan),
		Settings: &pb.CASettings{
			Root: durationpb.New(l.Root), Intermediate: durationpb.New(l.Intermediate), Every: durationpb.New(l.Every),
			Leaf:     durationpb.New(plan.Policy.Leaf(r.Certs.LeafLifetime)),
			Workload: durationpb.New(min(plan.Policy.WorkloadLimit(), cmp.Or(plan.Policy.Set.Workload, r.Certs.WorkloadLifetime, l.Workload))),
			Refresh:  durationpb.New(l.Refresh), Issuer: plan.Policy.Issuer,
		},
	}
	for _, w := range plan.Policy.Blocked {
		out.Settings.Blocked = append(out.Settings.Blocked, rotation.FormatWindow(w))
	}
	for _, history := range plan.All() {
		for _, k := range history.Listed() {
			key := keyToPB(history.Level, history.Region, k)
			key.UpstreamWarning = r.upstreamWarning(k)
			if k.Phase == rotation.Active && history.Round == 0 { // no rotation is under way
				key.ReplaceAt = timestamppb.New(plan.Due(history.Level, k))
			}
			out.Keys = append(out.Keys, key)
		}
	}
	chain, _ := identity.ParseCertificates(r.Certs.Source.Chain()) // the source has parsed it
	self := r.Members.Self
	owners := []string{self.Region + "/" + self.Name, self.Region, ""} // of the leaf, the intermediate and the root
	for i, c := range slices.Backward(chain) {
		// The issuer is the next certificate in the chain, and the root is its own issuer.
		k := rotation.KeyOf(c, identity.CertKeyID(chain[min(i+1, len(chain)-1)]))
		if i == 0 || plan.Version == 0 { // always add the leaf; add the CAs only if no plan has listed them above
			k.Phase, k.Since = rotation.Active, c.NotAfter.Add(-identity.Life(c))
			out.Keys = append(out.Keys, keyToPB(chainLevels[i], owners[i], &k))
		}
	}
	return out
}

var chainLevels = []rotation.Level{rotation.Leaf, rotation.Intermediate, rotation.Root}

func keyToPB(level rotation.Level, of string, k *rotation.Key) *pb.CAKey {
	key := &pb.CAKey{Level: string(level), Of: of, Id: k.ID.String(), Phase: string(k.DisplayPhase()), Since: timestamppb.New(k.Since), Upstream: k.UpstreamName()}
	if level != rotation.JWT {
		key.Issuer, key.NotAfter = k.Issuer.String(), timestamppb.New(k.NotAfter)
	}
	if k.Upstream != nil {
		key.UpstreamNotAfter = timestamppb.New(k.Upstream.NotAfter)
	}
	return key
}

func (r *Rotator) notes(plan *rotation.Plan) (notes []string) {
	if warning := r.upstreamWarning(plan.Root.Active()); warning != "" {
		notes = append(notes, constraintsNote(warning))
	}
	return notes
}

func (r *Rotator) progressAge() time.Duration {
	return r.Certs.Clock.Now().Sub(r.progress.Load().GetTime().AsTime())
}

// Fault returns why this replica cannot act for the authority region although it should, or nil.
func (r *Rotator) Fault() error {
	plan := r.Certs.Plan()
	held, _, _ := r.Keystore.CA(keystore.SecretRoot)
	leadsAuthority := plan.Authority == r.Members.Self.Region && r.Region.IsLeader()
	// Report the missing key only once r.progress is stale, which shows that decide keeps failing. A brief absence is no fault.
	if leadsAuthority && held.KeyFor(plan.Root.Active().ID) == nil && r.progressAge() > validFor {
		if plan.Handover != nil {
			return fmt.Errorf("this region has not received the root from %s; start that region, or check the network; "+
				"only if it is permanently lost, or one of the two was restored since, run federator ca takeover --key-file RECOVERY-KEY", plan.Handover.From)
		}
		return errRootReplaced
	}
	return nil
}
