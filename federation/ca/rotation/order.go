package rotation

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/brief"
)

// Order is an operator's request to rotate or taint the keys of one level. The methods that accept an Order change the plan, and
// return sentences that describe the effect.
type Order struct {
	Level Level
	// Region selects the CA or the replicas of one region. Empty means all regions.
	Region           string
	Without          []string // regions whose unreachable or outdated replicas are not waited for
	WithoutWorkloads bool     // do not wait for the certificates of workloads and operators to expire
	// StolenFor is how long ago a tainted CA may have been stolen; zero if the operator did not say.
	StolenFor time.Duration
}

// Forces reports whether the order skips any region or workload.
func (o Order) Forces() bool { return len(o.Without) > 0 || o.WithoutWorkloads }

// Risks describes the consequences of Without and WithoutWorkloads.
func (o Order) Risks() (effects []string) {
	if len(o.Without) > 0 {
		effects = append(effects, fmt.Sprintf("The rotation skips unreachable and outdated replicas in %s. An unreachable replica catches up when it returns, and an outdated one when it is upgraded. Workloads there may be rejected until they renew.", strings.Join(o.Without, ", ")))
	}
	switch {
	case o.WithoutWorkloads && o.Level == JWT:
		effects = append(effects, "The rotation does not wait for cached bundles. Workloads, clouds and other trust domains reject the new key's tokens until they fetch the keys again.")
	case o.WithoutWorkloads && o.Level != Leaf:
		effects = append(effects, "The rotation does not wait for workloads and operators. Their connections may fail until they have new certificates.")
	}
	return effects
}

// Rotate starts a rotation, or tells a running rotation what to skip.
func (p *Plan) Rotate(o Order) ([]string, error) {
	histories, err := p.historiesFor(o)
	switch {
	case err != nil:
		return nil, err
	case o.Level == Gossip:
		p.GossipWanted, p.GossipWithout = true, o.Without
		return []string{"The gossip key is replaced."}, nil
	case o.Level == JWT:
		return p.rotateJWT(histories, o)
	case o.Level == Leaf:
		for _, history := range histories {
			history.Rekey = p.Version // replicas replace their keys when this number rises
			p.Begun = true
		}
		return []string{"Each replica of " + cmp.Or(o.Region, "every region") + " creates a new key and gets a certificate for it. Workloads do so at each renewal."}, nil
	case o.Level == Root && !p.Spare.Settled(): // the order also applies to an unfinished rotation of the spare root
		p.Spare.continueWithout(o)
	}
	if o.Level == Root && len(o.Without) > 0 {
		p.Version += SkipLead // must exceed any version that a skipped region has
	}
	p.skipForTaint(histories, o.Without)
	var effects []string
	// If an order skips something while a rotation is under way, it unblocks that rotation and starts no others.
	onlyContinue := o.Forces() && slices.ContainsFunc(histories, func(history *KeyHistory) bool { return !history.Settled() })
	for _, history := range histories {
		switch {
		case onlyContinue && history.Settled():
		case onlyContinue || history.Round != 0: // Round is set from the start of a rotation until its key is active
			history.continueWithout(o)
			effects = append(effects, "The rotation of the "+name(history.Level, history.Region)+" is already under way.")
		default:
			p.begin(history, o)
			effects = append(effects, fmt.Sprintf("The %s (%s) is replaced.", name(history.Level, history.Region), history.Active().ID.Short()))
		}
	}
	if o.Level == Root && p.AwaitsUpstream() {
		effects = append(effects, p.needsUpstream())
	}
	effects = append(effects, "A new key starts signing once it is trusted everywhere. The old key is removed once nothing that it signed is in use.")
	if o.Level == Root {
		effects = append(effects, "federator cannot tell whether a program has loaded the new bundle. Restart programs that read it only at startup.")
	}
	if slices.ContainsFunc(histories, (*KeyHistory).hasTaintedKey) { // a pause does not delay the replacement of a tainted key
		return effects, nil
	}
	return append(effects, p.pauseNotice()...), nil
}

func (p *Plan) pauseNotice() []string {
	if !p.Policy.Paused {
		return nil
	}
	return []string{"Rotations are paused. To continue, run in the authority region " + p.Authority + ": federator ca resume"}
}

// continueWithout makes a running rotation stop waiting for the regions and workloads that the order skips.
func (l *KeyHistory) continueWithout(o Order) {
	l.Ordered = true
	l.WithoutWorkloads = l.WithoutWorkloads || o.WithoutWorkloads
	l.Without = union(l.Without, o.Without)
}

func (p *Plan) historiesFor(o Order) ([]*KeyHistory, error) {
	switch history := p.Region(o.Region); {
	case !slices.Contains([]Level{Root, Intermediate, Leaf, Gossip, JWT}, o.Level):
		return nil, fmt.Errorf("expected root, intermediate, leaf or jwt, found %.40q", o.Level)
	case o.Level == Root && o.Region != "":
		return nil, errors.New("the root belongs to no region: omit --region")
	case o.Level == Root:
		return []*KeyHistory{&p.Root}, nil
	case o.Region == "":
		return p.regionHistories(), nil
	case history == nil:
		return nil, fmt.Errorf("region %.64q has no CA; see federator ca status", o.Region)
	default:
		return []*KeyHistory{history}, nil
	}
}

// TakeoverLead is how much a takeover raises the versions of the plan and the trust list, so that they exceed
// any version that the former authority region signed but did not deliver.
const TakeoverLead = 1_000_000

// SkipLead is how much a rotation of the root raises the plan's version if it skips regions. After a restore of the authority
// region, a skipped region may hold a higher version from before. Without the lead, it would reject the new plan as older, the
// authority region would reject that region's plan for its retired root, and they would never agree. SkipLead is far below
// TakeoverLead, so that a takeover by a skipped region still wins.
const SkipLead = 1_000

// ReadySpare returns the active spare root, or else a published one, or nil.
func (p *Plan) ReadySpare() *Key { return cmp.Or(p.Spare.Active(), cmp.Or(p.Spare.In(Published)...)) }

// TakeOver makes the spare root the active root, and a region the authority region. It waits for no acknowledgement.
//
// The former authority region may be lost, or may still be running on the other side of a partition. It may have signed versions
// of the plan that this region never received, so the version jumps by [TakeoverLead], and the takeover wins wherever the two
// plans meet. It may also have activated its next root. That root is therefore kept as an old one instead of being dropped, so
// that certificates which depend on it stay valid. If the root was stolen, all of these roots are tainted.
func (p *Plan) TakeOver(region string, o Order, stolen bool, now time.Time) ([]string, error) {
	if p.ReadySpare() == nil {
		return nil, errors.New("expected a spare root, found none: the authority region creates one when all its replicas run this release")
	}
	if n := len(p.Root.Listed()); n > maxListed+1 {
		return nil, fmt.Errorf("%d roots are still in use, and the trust list has no room for more; to remove the old ones, run in the authority region %s: federator ca rotate root --without-workloads", n, p.Authority)
	}
	spare := *p.ReadySpare()
	effects := []string{fmt.Sprintf("The spare root (%s) signs from now on in place of %s, and certifies the regions' CAs again. A new spare is sealed to the same recovery key.", spare.ID.Short(), p.Root.Active().ID.Short())}
	if p.HasUpstream {
		effects = append(effects, "The upstream CA has not certified the spare root. Programs that trust only that CA reject the workloads until it has certified the next root: federator ca csr.")
	}
	if spare.Phase != Active {
		effects = append(effects, "The spare root is not acknowledged everywhere yet. Workloads that lack it reject other workloads until they renew.")
	}
	if region != p.Authority {
		effects = append(effects, fmt.Sprintf("Region %s becomes the authority. If %s returns it is an ordinary region; until then rotations wait for it, or for federator region delete %[2]s.", region, p.Authority))
	}
	for _, k := range p.Root.In(Prepared, Published) {
		k.Phase, k.Since = Old, now
	}
	if stolen {
		p.Root.taint(Active, Old)
		effects = append(append(effects, "The old root leaves the bundles. A workload accepts it until its next renewal."), p.invalidatePins(o, now)...)
	}
	p.Spare = KeyHistory{Level: Spare, Keys: slices.DeleteFunc(p.Spare.Keys, func(k Key) bool { return k.ID == spare.ID })}
	p.Spare.taint(Prepared, Published) // drops a spare that was still being introduced
	p.Version += TakeoverLead
	p.Authority = region
	p.Handover = nil
	spare.Phase, spare.Sealed = Published, nil // the spare becomes the next root of a rotation, which activates it at once
	p.Root.Keys = append(p.Root.Keys, spare)
	p.begin(&p.Root, o)
	p.Spare.continueWithout(o)
	p.activate(&p.Root, p.Root.Key(spare.ID), now)
	return effects, nil
}

// shortestPod is the shortest lifetime that Kubernetes accepts for a pod certificate.
const shortestPod = time.Hour

// SetPolicy changes the lifetimes, the windows or the pause.
func (p *Plan) SetPolicy(policy Policy) ([]string, error) {
	if err := policy.Validate(); err != nil {
		return nil, err
	}
	before := p.Policy
	p.Policy = policy
	lifetimes := policy.Lifetimes()
	effects := []string{fmt.Sprintf("Roots live %s. Regions' CAs live %s and are replaced every %s. Replicas' certificates live %s, workloads' %s.",
		brief.Span(lifetimes.Root), brief.Span(lifetimes.Intermediate), brief.Span(lifetimes.Every), brief.Span(lifetimes.Leaf), brief.Span(lifetimes.Workload))}
	switch set := policy.Set.Workload; {
	case set != 0 && set < shortestPod:
		effects = append(effects, "Pods with a certificate from the kubelet still get "+brief.Span(shortestPod)+", because Kubernetes accepts no shorter lifetime.")
	case set > identity.PodTTL:
		effects = append(effects, "Pods with a certificate from the kubelet still get at most "+brief.Span(identity.PodTTL)+".")
	}
	if policy.Set.Refresh != before.Set.Refresh {
		effects = append(effects, "Clients are asked to fetch the bundle every "+brief.Span(lifetimes.Refresh)+".")
	}
	if policy.Issuer != before.Issuer {
		effects = append(effects, fmt.Sprintf("The issuer of JWT SVIDs is %s from now on. Relying parties must use exactly this URL.", cmp.Or(policy.Issuer, "none")))
	}
	for _, w := range policy.Blocked {
		effects = append(effects, "Scheduled rotations are blocked at "+FormatWindow(w)+".")
	}
	if policy.Paused {
		effects = append(effects, "Rotations are paused, except those of a key that is tainted or in the last third of its life.")
	}
	if lifetimes.Workload < 2*time.Minute {
		effects = append(effects, "That is too short for gRPC with the printed bootstrap, which reads its files every 30s.")
	}
	if lifetimes.Intermediate < ratio*time.Hour { // a CA must live ratio times as long as its certificates
		effects = append(effects, "That is too short for certificates from the kubelet, which live an hour at least.")
	}
	return effects, nil
}
