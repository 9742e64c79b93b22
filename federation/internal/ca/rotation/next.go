package rotation

import (
	"cmp"
	"slices"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/identity"
)

// World is the complete input of a decision.
type World struct {
	Now  time.Time
	Plan *Plan
	// Sequence is that of the published trust list, and Listed are its roots and CAs.
	Sequence uint64
	Listed   map[identity.KeyID]bool
	Members  []Member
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
	// Outdated names its replicas whose release cannot rotate.
	Outdated []string
	// Report is nil unless there is a recent one.
	Report *Report
}

const (
	// maxListed leaves room for spare roots and a takeover in the trust list, which holds at most 8 roots.
	maxListed = 4
	// maxListedCAs limits the listed CAs of one region, unless one of them is tainted.
	maxListedCAs = 8
)

// Next returns the steps that are due, at most one for each [KeyHistory], and what the remaining rotations wait
// for.
func Next(w World) (steps []Step, waits []Wait) {
	if steps = w.FollowRegistry(); len(steps) > 0 {
		return steps, nil
	}
	if !w.ClockInDoubt && len(w.Plan.futureDates(w.Now)) > 0 {
		return []Step{{Action: Reschedule, Level: Leaf}}, nil
	}
	for _, l := range w.Plan.Histories() {
		step, blocked := w.unlessHeldByClock(w.next(l))
		if step != nil && l.Level == Root { // a step of the root may change which key signs the remaining steps
			return []Step{*step}, nil
		}
		// Two regions that offer the same key would make a trust list that nobody accepts.
		if step != nil && (step.Key.ID.IsZero() || !slices.ContainsFunc(steps, func(s Step) bool { return s.Key.ID == step.Key.ID })) {
			steps = append(steps, *step)
		}
		waits = slices.Concat(waits, blocked, w.rekeying(l))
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

// Gate reports what must be waited for before the two steps that could break connections.
type Gate interface {
	// Unaware returns the replicas and clients that would reject certificates signed with the key.
	Unaware(*KeyHistory, *Key) []Wait
	// Relying returns the replicas and clients that would be rejected if the key were removed.
	Relying(*KeyHistory, *Key) []Wait
}

// Advance activates a published key or removes an old one, if the gate allows it. It works the same for gossip keys, CAs and
// roots.
//
// At every moment, each party must trust every key that another party still uses. So a new key starts to sign only when the gate
// finds no party that is unaware of it. Otherwise the first certificate that it signs would be rejected. An old key is removed
// only when no party relies on it. Otherwise certificates that are still in use would stop working. A replica that sends no
// acknowledgement counts as both unaware and relying, so an unreachable region stalls the rotation instead of being locked out,
// until an operator skips it.
func Advance(l *KeyHistory, g Gate) (*Step, []Wait) {
	var waits []Wait
	for _, k := range l.In(Published) {
		if waits = g.Unaware(l, k); len(waits) == 0 {
			return l.step(Activate, *k), nil
		}
	}
	for _, k := range l.In(Old) {
		relying := g.Relying(l, k)
		if len(relying) == 0 {
			return l.step(Remove, *k), nil
		}
		waits = append(waits, relying...)
	}
	return nil, waits
}

func (w World) next(l *KeyHistory) (*Step, []Wait) {
	if step := cmp.Or(w.repair(l), w.repairDates(l), w.certify(l), w.withdraw(l), w.publish(l)); step != nil {
		return step, nil
	}
	step, waits := Advance(l, w)
	if step != nil {
		return step, nil
	}
	step, more := w.prepare(l)
	return step, l.own(append(waits, more...))
}

// FollowRegistry adds a key history for each member region, and removes those of removed regions.
func (w World) FollowRegistry() (steps []Step) {
	var longest time.Duration
	reporting := 0
	for _, m := range w.Members {
		if l := w.Plan.Region(m.Name); l == nil || l.Epoch < m.Epoch {
			steps = append(steps, Step{Action: Adopt, Level: Intermediate, Region: m.Name, Epoch: m.Epoch, Key: m.CA})
		}
		if m.Report == nil {
			continue
		}
		reporting++
		for _, ack := range m.Report.Acks {
			if ack.Leaf > defaultIntermediate/ratio {
				longest = max(longest, min(ack.Leaf, longestLeaf))
			}
		}
	}
	for _, l := range w.Plan.Regions {
		// A registry that was restored may lack a region that the list still has.
		if w.member(l.Region) == nil && !w.Listed[l.Active().ID] {
			steps = append(steps, *l.step(Forget, Key{}))
		}
	}
	// CAs must outlive the longest replica certificate. Lower that bound only if every region has reported.
	if known := w.Plan.Policy.ConfiguredLeaf; longest > known || longest < known && reporting == len(w.Members) {
		steps = append(steps, Step{Action: Fit, Level: Leaf, Lifetime: longest})
	}
	return steps
}

// repair follows a region that was restored from a backup, and lacks the keys made since.
func (w World) repair(l *KeyHistory) *Step {
	r := w.Report(l.Region)
	if r == nil {
		return nil
	}
	if pending := l.Pending(); pending != nil && !r.Holds(pending) {
		return l.step(Remove, *pending)
	}
	if former := l.Key(r.Key); former != nil && !former.Tainted && former != l.Pending() && !r.Holds(l.Active()) {
		return w.withFullLifetime(l.step(Revive, *former))
	}
	return nil
}

// certify signs the regions' CAs with the active root, and renews the certificates of keys that could not be
// replaced in time.
func (w World) certify(l *KeyHistory) *Step {
	life := w.Plan.Policy.Lifetimes().Of(l.Level)
	for _, k := range l.Listed() {
		left := k.NotAfter.Sub(w.Now)
		needsNewIssuer := l.Level == Intermediate && k.Issuer != w.Plan.Root.Active().ID
		switch {
		case k.Tainted && l.Level == Intermediate: // a new root must not certify a tainted CA
		case k.Phase == Old && needsNewIssuer:
			step := l.step(Certify, *k)
			step.Lifetime = max(left, time.Second)
			return step
		case k.Phase == Old, !needsNewIssuer && left >= life/4:
		case k.Phase == Active && l.Level != Spare, l.Level == Intermediate:
			return w.withFullLifetime(l.step(Certify, *k))
		case k.Phase != Active: // the key is close to expiry before its first use, so replace it
			return l.step(Remove, *k)
		}
	}
	return nil
}

func (w World) withFullLifetime(step *Step) *Step {
	step.Lifetime = w.Plan.Policy.Lifetimes().Of(step.Level)
	return step
}

// withdraw removes a tainted root from the bundles as soon as bridge certificates replace it.
func (w World) withdraw(l *KeyHistory) *Step {
	root := w.Plan.Root.Active()
	if l.Level != Root || root.Tainted || slices.ContainsFunc(w.Plan.untainted(), func(k *Key) bool { return k.Issuer != root.ID }) {
		return nil
	}
	for _, k := range l.In(Old, Removed) {
		if k.Tainted && !w.Plan.withdrawn(k) {
			return l.step(Withdraw, *k)
		}
	}
	return nil
}

func (w World) publish(l *KeyHistory) *Step {
	for _, k := range l.In(Prepared) {
		if w.Listed[k.ID] {
			return l.step(Publish, Key{ID: k.ID, Listed: w.Sequence})
		}
	}
	return nil
}

// prepare begins a rotation that is due, and gets the key for one that has begun.
func (w World) prepare(l *KeyHistory) (*Step, []Wait) {
	switch active, r := l.Active(), w.Report(l.Region); {
	case l.Pending() != nil:
		return nil, nil
	case l.Round == 0 && active != nil:
		return w.begin(l, active)
	case l.Level == Root && len(l.Listed()) >= maxListed, len(l.Listed()) >= maxListedCAs && !l.hasTaintedKey():
		return nil, []Wait{{Why: Crowded}}
	case l.Level == Root && w.Plan.HasUpstream:
		return nil, []Wait{{Why: Unsigned, Until: active.upstreamEnd()}}
	case l.Level != Intermediate:
		return w.withFullLifetime(l.step(Prepare, Key{})), nil
	case r != nil && r.Round == l.Round && !r.Next.IsZero() && w.Plan.Key(r.Next) == nil && !w.Listed[r.Next]:
		return w.withFullLifetime(l.step(Prepare, Key{ID: r.Next})), nil
	}
	if absent := w.member(l.Region).absent(); len(absent) > 0 {
		return nil, absent
	}
	return nil, []Wait{{Region: l.Region, Why: Behind}}
}

func (w World) begin(l *KeyHistory, active *Key) (*Step, []Wait) {
	if w.Now.Before(w.Plan.Due(l.Level, active)) {
		return nil, nil
	}
	waits := w.held(l, false)
	for _, m := range w.Members {
		// Starting would prevent a downgrade to that release, and would still have to wait for the replica.
		waits = append(waits, m.outdated()...)
	}
	if len(waits) > 0 {
		return nil, waits
	}
	return l.step(Begin, Key{}), nil
}

func (w World) gossipDue() bool {
	due := w.Now.Sub(w.Plan.GossipSince) >= w.Plan.Policy.Lifetimes().Every && len(w.pauseOrWindow(false)) == 0 && !w.ClockInDoubt
	// Whoever has a tainted CA could ask for the new key until that CA is revoked.
	// The first two histories are those of the root and the spare. The rest are the regions' CAs.
	return w.GossipSettled && (due || w.Plan.GossipWanted) && !slices.ContainsFunc(w.Plan.Histories()[2:], (*KeyHistory).hasTaintedKey)
}

// held applies the pause and the blocked windows, unless a key is tainted or in the last third of its
// lifetime.
func (w World) held(l *KeyHistory, ordered bool) []Wait {
	active := l.Active()
	if active == nil || l.hasTaintedKey() || w.Now.Sub(active.Since) > w.Plan.Policy.Lifetimes().Of(l.Level)/3*2 {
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
