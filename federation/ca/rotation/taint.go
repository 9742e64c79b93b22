package rotation

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/identity"
)

// maxThefts limits the taints that a plan remembers.
const maxThefts = 32

// Theft records one taint, an operator's declaration that a region's CAs were stolen. Credentials that were created at or after
// Since with an operator certificate from these CAs are revoked. At is the time of the declaration.
type Theft struct {
	CAs   []identity.KeyID `json:"cas"`
	Since time.Time        `json:"since,omitzero"`
	At    time.Time        `json:"at"`
}

// WasStolen reports whether a CA counts as stolen at a time. The CA is named by the start of its key ID.
func (p *Plan) WasStolen(keyPrefix string, at time.Time) bool {
	matches := func(ca identity.KeyID) bool { return strings.HasPrefix(ca.String(), keyPrefix) }
	return keyPrefix != "" && slices.ContainsFunc(p.Thefts, func(t Theft) bool {
		return !at.Before(t.Since) && slices.ContainsFunc(t.CAs, matches)
	})
}

// recordTheft records which CAs of the order's region count as stolen. By default these are the CAs that are still trusted.
// Retired ones are added only if the operator gave a period (StolenFor), which limits the revocations. Without that limit, they
// would evict machines and replicas that joined a year ago. For a removed region, all known CAs count.
func (p *Plan) recordTheft(o Order, now time.Time) {
	theft := Theft{At: now}
	if o.StolenFor > 0 {
		theft.Since = now.Add(-o.StolenFor)
	}
	history := p.Region(o.Region) // nil if the region is no longer a member
	for _, k := range history.In(Prepared, Published, Active, Old, Removed) {
		if k.Phase != Removed || o.StolenFor > 0 {
			theft.CAs = append(theft.CAs, k.ID)
		}
	}
	for _, f := range p.Former { // the regions that were removed
		if f.Region == o.Region && (history == nil || o.StolenFor > 0) {
			theft.CAs = append(theft.CAs, f.CAs...)
		}
	}
	p.Thefts = last(append(p.Thefts, theft), maxThefts)
}

// Taint replaces and then revokes every CA that a region has had. The region may already be removed. The root
// is replaced too, because most programs verify only the root.
func (p *Plan) Taint(o Order, now time.Time) []string {
	for _, history := range p.stillTrusted() { // keep skipping the regions that an unfinished taint skips
		o.Without = union(o.Without, history.Without)
	}
	p.recordTheft(o, now)
	var effects []string
	if history := p.Region(o.Region); history != nil {
		effects = []string{
			fmt.Sprintf("The CA of %s (%s) is replaced, and then revoked together with its predecessors.",
				history.Region, history.Active().ID.Short()),
			fmt.Sprintf("Workloads and operators of %s need new certificates; federator check names them. "+
				"Its backups can no longer be restored: take a new one afterwards.", history.Region),
			"Envoys and gRPC clients with a certificate of that CA get no xDS updates, such as endpoints and removed callers, until they have a new certificate.",
			"svid issue --renew and svid check do not notice the taint before the next renewal. Once the new CA is active, stop svid issue, run it once without --renew, and start it again.",
		}
		history.taint(Prepared, Published, Active, Old, Removed)
		p.begin(history, o) // starts its rotation
	}
	effects = append(effects, p.taintSignatures(o.Region))
	effects = append(effects, p.taintJWT(o.Region)...)
	p.Root.taint(Active, Old)
	if o.Region == p.Authority { // the authority region's voters hold the next root, so that may be stolen too
		p.Root.taint(Prepared, Published)
	}
	p.begin(&p.Root, o)
	effects = append(effects, fmt.Sprintf("The root (%s) is replaced too, once the workloads have the new one. Until then gRPC, Envoy and nginx still accept the stolen CA. Workloads of other regions keep their certificates.", p.Root.Active().ID.Short()))
	if p.AwaitsUpstream() {
		effects = append(effects, p.needsUpstream())
	}
	return append(effects, p.invalidatePins(o, now)...)
}

func (l *KeyHistory) taint(phases ...Phase) {
	for _, k := range l.In(phases...) {
		k.Tainted = true
	}
	if k := l.Pending(); k != nil && k.Tainted { // a stolen key that was to sign next must never become active
		l.remove(k)
	}
}

// invalidatePins records the time of a taint, which revokes the unused join tokens, and asks for a new gossip key.
func (p *Plan) invalidatePins(o Order, now time.Time) []string {
	p.TaintedAt = now
	p.GossipWanted, p.GossipWithout = true, o.Without
	return append(p.toRevoke(),
		"All unused join tokens are revoked, and the gossip key is replaced.",
		"Pins of that root stop working. Apply the output of federator svid trust again in every namespace where pods use svid fetch.",
	)
}

// stillTrusted returns the key histories through which a stolen CA is still accepted.
func (p *Plan) stillTrusted() (histories []*KeyHistory) {
	for _, l := range p.Histories() {
		if (l.Level == Intermediate && l.hasTaintedKey()) || (l.Level == Root && l.Active().Tainted) {
			histories = append(histories, l)
		}
	}
	return histories
}

// skipForTaint handles an order that skips regions for one of the keys that a taint is replacing. It skips them for the taint's
// other keys too, so that one command ends the trust in the stolen CA.
func (p *Plan) skipForTaint(ordered []*KeyHistory, without []string) {
	pending := p.stillTrusted()
	if len(without) == 0 || !slices.ContainsFunc(ordered, func(history *KeyHistory) bool { return slices.Contains(pending, history) }) {
		return
	}
	for _, history := range pending {
		history.continueWithout(Order{Without: without})
	}
	if p.GossipWanted {
		p.GossipWithout = union(p.GossipWithout, without)
	}
}

func union(a, b []string) []string {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// TaintRisk tells the operator that a region's stolen CA stays trusted while its replacement waits, and how to stop waiting.
func (w World) TaintRisk(region string) []string {
	history := w.Plan.Region(region)
	if history == nil {
		return nil
	}
	var absent, regions []string
	for i := range w.Members {
		if m := &w.Members[i]; !slices.Contains(history.Without, m.Name) {
			for _, wait := range m.absent() {
				absent = append(absent, wait.String())
				regions = union(regions, []string{m.Name})
			}
		}
	}
	effects := []string{"Replicas still trust the stolen CA until every replica has acknowledged the new one. Until then, the holder of the stolen key can act as any operator, and as a replica of " + region + "."}
	skip := fmt.Sprintf("run in the authority region %s: federator ca rotate intermediate --region %s --without %s", w.Plan.Authority, region, cmp.Or(strings.Join(regions, ","), "REGION"))
	if w.Report(region) == nil {
		effects = append(effects, "Region "+region+" must create its new key, and has not reported recently. If it is lost, revoke its CA with: federator region delete "+region)
	}
	if len(absent) == 0 {
		return append(effects, "That takes seconds if all replicas answer. If federator check names one that does not, "+skip)
	}
	return append(effects, "WARNING: the taint will wait, because "+strings.Join(absent[:min(len(absent), maxNames)], "; ")+". To revoke the stolen CA without waiting, "+skip)
}
