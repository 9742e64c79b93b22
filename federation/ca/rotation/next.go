package rotation

import (
	"cmp"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
)

// World is everything that [Next] needs to decide the next rotation steps. The authority region's leader assembles it.
type World struct {
	Now  time.Time
	Plan *Plan
	// Sequence is that of the published trust list, and Listed are its roots and CAs.
	Sequence uint64
	Listed   map[identity.KeyID]bool
	Members  []Member
	// Removals are the revocations of removed regions in that list.
	Removals []identity.Revocation
	// GossipSettled is true if no rotation of the gossip key is in progress.
	GossipSettled bool
	// ClockInDoubt is true if other replicas contradict the leader's clock, or have not confirmed it yet.
	ClockInDoubt bool
}

// Member is a region of the registry.
type Member struct {
	Name string
	// CA is the region's CA in the registry, and Epoch is the epoch in its certificate.
	CA    Key
	Epoch uint64
	// Report is nil unless there is a recent one.
	Report *Report
}

const (
	// maxListed leaves room for spare roots and a takeover in the trust list, which holds at most 8 roots.
	maxListed = 4
	// maxListedCAs limits the listed CAs of one region, unless one of them is tainted.
	maxListedCAs = 8
)

// Next returns the steps that are due, at most one for each [KeyHistory], and what the remaining rotations wait for.
//
// A rotation takes a new key through the phases Prepared, Published (in the trust list) and Active (it signs). The key that it
// replaces becomes Old (still trusted), and then Removed.
func Next(w World) (steps []Step, waits []Wait) {
	if steps = w.FollowRegistry(); len(steps) > 0 {
		return steps, nil
	}
	if step := w.expel(); step != nil { // after the plan has forgotten the region, so that no later root certifies it
		return []Step{*step}, nil
	}
	if !w.ClockInDoubt && len(w.Plan.futureDates(w.Now)) > 0 {
		return []Step{{Action: Reschedule, Level: Leaf}}, nil // a clock that was ahead has dated the plan in the future
	}
	finish, waits := w.followHandover()
	if finish != nil {
		return []Step{*finish}, nil
	}
	for _, history := range w.Plan.Histories() {
		step, blocked := w.unlessHeldByClock(w.next(history))
		if step != nil && history.Level == Root { // take this step alone, because it may change which key signs the others
			return []Step{*step}, nil
		}
		// If two regions offer the same key, take only the first, because a trust list with a duplicate key is invalid.
		sameKey := func(s Step) bool { return !s.Key.ID.IsZero() && s.Key.ID == step.Key.ID }
		if step != nil && !slices.ContainsFunc(steps, sameKey) {
			steps = append(steps, *step)
		}
		waits = slices.Concat(waits, blocked, w.rekeying(history))
	}
	for i := range w.Members {
		step, blocked := w.unlessHeldByClock(w.nextJWT(&w.Members[i]))
		if step != nil {
			steps = append(steps, *step)
		}
		waits = append(waits, blocked...)
	}
	if w.gossipDue() {
		steps = append(steps, Step{Action: Begin, Level: Gossip})
	}
	return steps, waits
}

// Blockers reports what must be waited for before the two steps that could break connections.
type Blockers interface {
	// Unaware returns the replicas and clients that would reject certificates signed with the key.
	Unaware(*KeyHistory, *Key) []Wait
	// Relying returns the replicas and clients that would be rejected if the key were removed.
	Relying(*KeyHistory, *Key) []Wait
}

// Advance activates a published key or removes an old one, if nothing blocks that. It works the same for gossip keys, CAs and
// roots.
//
// At every moment, each party must trust every key that another party still uses. So a new key starts to sign only when Blockers
// finds no party that is unaware of it. Otherwise the first certificate that it signs would be rejected. An old key is removed
// only when no party relies on it. Otherwise certificates that are still in use would stop working. A replica that sends no
// acknowledgement counts as both unaware and relying, so an unreachable region stalls the rotation instead of being locked out,
// until an operator skips it.
func Advance(l *KeyHistory, b Blockers) (*Step, []Wait) {
	var waits []Wait
	for _, k := range l.In(Published) {
		if waits = b.Unaware(l, k); len(waits) == 0 {
			return l.step(Activate, *k), nil
		}
	}
	for _, k := range l.In(Old) {
		relying := b.Relying(l, k)
		if len(relying) == 0 {
			return l.step(Remove, *k), nil
		}
		waits = append(waits, relying...)
	}
	return nil, waits
}

// next returns the most urgent step for the root, the spare root or one region's CA, or what its rotation waits for.
func (w World) next(history *KeyHistory) (*Step, []Wait) {
	if step := cmp.Or(w.repair(history), w.repairDates(history), w.certify(history), w.withdraw(history), w.publish(history)); step != nil {
		return step, nil
	}
	step, waits := Advance(history, w)
	if step != nil {
		return step, nil
	}
	step, more := w.prepare(history)
	return step, history.label(append(waits, more...))
}

// FollowRegistry adds a key history for each member region, and removes those of removed regions.
func (w World) FollowRegistry() (steps []Step) {
	var longestReported time.Duration
	reporting := 0
	for _, m := range w.Members {
		if history := w.Plan.Region(m.Name); history == nil || history.Epoch < m.Epoch {
			steps = append(steps, Step{Action: Adopt, Level: Intermediate, Region: m.Name, Epoch: m.Epoch, Key: m.CA})
		}
		if m.Report == nil {
			continue
		}
		reporting++
		for _, ack := range m.Report.Acks {
			// A CA must live ratio times as long as a replica's certificate. Note only the lifetimes that need a longer CA.
			if ack.Leaf > defaultIntermediate/ratio {
				longestReported = max(longestReported, min(ack.Leaf, longestLeaf))
			}
		}
	}
	for _, history := range w.Plan.Regions {
		// Forget a region only if the trust list has dropped it too. A registry that was restored from a backup may merely lack it.
		if w.member(history.Region) == nil && !w.Listed[history.Active().ID] {
			steps = append(steps, *history.step(Forget, Key{}))
		}
	}
	// CAs must outlive the longest replica certificate. Lower that bound only if every region has reported.
	bound := w.Plan.Policy.ConfiguredLeaf
	allReported := reporting == len(w.Members)
	if longestReported > bound || (longestReported < bound && allReported) {
		steps = append(steps, Step{Action: Fit, Level: Leaf, Lifetime: longestReported})
	}
	return steps
}

// repair adapts the plan to a region that was restored from a backup, and so lacks the CA keys that it created since.
func (w World) repair(history *KeyHistory) *Step {
	r := w.Report(history.Region)
	if r == nil {
		return nil
	}
	if pending := history.Pending(); pending != nil && !r.Holds(pending) {
		return history.step(Remove, *pending)
	}
	// r.Key is the key that the region signs with. If the region has lost the active key, that one becomes active again.
	former := history.Key(r.Key)
	canRevive := former != nil && !former.Tainted && former != history.Pending()
	if canRevive && !r.Holds(history.Active()) {
		return w.withFullLifetime(history.step(Revive, *former))
	}
	return nil
}

// certify signs the regions' CAs with the active root, and renews the certificates of keys that could not be replaced in time.
func (w World) certify(history *KeyHistory) *Step {
	life := w.Plan.Policy.Lifetimes().Of(history.Level)
	for _, k := range history.Listed() {
		left := k.NotAfter.Sub(w.Now)
		needsNewIssuer := history.Level == Intermediate && k.Issuer != w.Plan.Root.Active().ID
		switch {
		case k.Tainted && history.Level == Intermediate: // a new root must not certify a tainted CA
		case k.Phase == Old && needsNewIssuer: // move it to the new root without extending its life
			step := history.step(Certify, *k)
			step.Lifetime = max(left, time.Second)
			return step
		case k.Phase == Old: // it is about to be removed, so it is not renewed
		case !needsNewIssuer && left >= life/4: // a rotation can still replace it before it expires
		// Renew a region's CA or the active root. Both need only the key of the active root.
		case history.Level == Intermediate, k.Phase == Active && history.Level != Spare:
			return w.withFullLifetime(history.step(Certify, *k))
		case k.Phase != Active: // the key is close to expiry before its first use, so replace it
			return history.step(Remove, *k)
		}
	}
	return nil
}

func (w World) withFullLifetime(step *Step) *Step {
	step.Lifetime = w.Plan.Policy.Lifetimes().Of(step.Level)
	return step
}

// withdraw removes a root from the bundles if it is tainted (stolen), or has certified a removed region. They then list the regions'
// untainted CAs in its place, so it waits until an untainted root is active and has certified all those CAs.
func (w World) withdraw(history *KeyHistory) *Step {
	root := w.Plan.Root.Active()
	if history.Level != Root || root.Tainted || slices.ContainsFunc(w.Plan.untainted(), func(k *Key) bool { return k.Issuer != root.ID }) {
		return nil
	}
	for _, k := range history.In(Old, Removed) {
		if k.leavesBundles() && !w.Plan.withdrawn(k) {
			return history.step(Withdraw, *k)
		}
	}
	return nil
}

func (w World) publish(history *KeyHistory) *Step {
	for _, k := range history.In(Prepared) {
		if w.Listed[k.ID] {
			return history.step(Publish, Key{ID: k.ID, Listed: w.Sequence})
		}
	}
	return nil
}

// prepare begins a rotation that is due, and gets the key for one that has begun.
func (w World) prepare(history *KeyHistory) (*Step, []Wait) {
	active := history.Active()
	report := w.Report(history.Region)
	switch {
	case history.Pending() != nil:
		return nil, nil
	case history.Round == 0 && active != nil: // no rotation is under way
		return w.begin(history, active)
	case history.Level == Root && len(history.Listed()) >= maxListed, len(history.Listed()) >= maxListedCAs && !history.hasTaintedKey():
		return nil, []Wait{{Why: Crowded}} // the trust list has no room for another key
	case history.Level == Root && w.Plan.HasUpstream:
		return nil, []Wait{{Why: Unsigned, Until: active.upstreamEnd()}} // the upstream CA must certify the next root
	case history.Level != Intermediate: // the authority region creates the keys of roots itself
		return w.withFullLifetime(history.step(Prepare, Key{})), nil
	}
	offersKey := report != nil && report.Round == history.Round && !report.Next.IsZero()
	if offersKey && w.Plan.Key(report.Next) == nil && !w.Listed[report.Next] {
		// The region has created a key for this round, and that key was never used before.
		return w.withFullLifetime(history.step(Prepare, Key{ID: report.Next})), nil
	}
	if absent := w.member(history.Region).absent(); len(absent) > 0 {
		return nil, absent
	}
	return nil, []Wait{{Region: history.Region, Why: Behind}} // the region has not offered a new key yet
}

func (w World) begin(history *KeyHistory, active *Key) (*Step, []Wait) {
	if w.Now.Before(w.Plan.Due(history.Level, active)) {
		return nil, nil
	}
	waits := w.policyWaits(history, false) // no operator has ordered this rotation, so blocked windows apply
	if len(waits) > 0 {
		return nil, waits
	}
	return history.step(Begin, Key{}), nil
}

func (w World) gossipDue() bool {
	const ordered = false // the schedule asks for the rotation, not an operator
	due := w.Now.Sub(w.Plan.GossipSince) >= w.Plan.Policy.Lifetimes().Every && len(w.pauseOrWindow(ordered)) == 0 && !w.ClockInDoubt
	// Do not rotate while a tainted CA is still trusted, because its thief could fetch the new gossip key.
	return w.GossipSettled && (due || w.Plan.GossipWanted) && !slices.ContainsFunc(w.Plan.regionHistories(), (*KeyHistory).hasTaintedKey)
}

// policyWaits returns the pause or the blocked window that delays a rotation. Neither applies if a key is tainted, or if the
// active key is in the last third of its lifetime. ordered means that an operator started the rotation, which overrides windows.
func (w World) policyWaits(history *KeyHistory, ordered bool) []Wait {
	active := history.Active()
	if active == nil || history.hasTaintedKey() || w.Now.Sub(active.Since) > w.Plan.Policy.Lifetimes().Of(history.Level)/3*2 {
		return nil
	}
	return w.pauseOrWindow(ordered)
}

func (w World) pauseOrWindow(ordered bool) []Wait {
	switch p := w.Plan.Policy; {
	case p.Paused:
		return []Wait{{Why: Paused}}
	case !ordered && slices.ContainsFunc(p.Blocked, func(b catalog.Window) bool { return b.Contains(w.Now) }):
		return []Wait{{Why: Window}}
	}
	return nil
}

func (w World) member(name string) *Member {
	for i := range w.Members {
		if w.Members[i].Name == name {
			return &w.Members[i]
		}
	}
	return nil
}

// Report returns the recent report of a region; nil if there is none.
func (w World) Report(region string) *Report {
	if m := w.member(region); m != nil {
		return m.Report
	}
	return nil
}
