package rotation

import (
	"slices"
	"time"

	"github.com/federator/federator/identity"
)

// heldByClock reports whether a rotation step must wait because other replicas have not confirmed the leader's clock. The renewal
// of a certificate never waits, since it only widens the validity. Nothing waits while a stolen key is still listed.
func (w World) heldByClock(step *Step) bool {
	switch {
	case step == nil, !w.ClockInDoubt, step.Action == Certify:
		return false
	case step.Level == JWT && w.Plan.JWTOf(step.Region).Active() == nil: // the region has no JWT key to sign with, so do not wait
		return false
	}
	return !slices.ContainsFunc(w.Plan.Histories(), (*KeyHistory).hasTaintedKey)
}

// unlessHeldByClock replaces a step that has to wait for the clock with the reason.
func (w World) unlessHeldByClock(step *Step, waits []Wait) (*Step, []Wait) {
	if w.heldByClock(step) {
		return nil, []Wait{{Level: step.Level, Of: step.Region, Why: Clock}}
	}
	return step, waits
}

// NotValidYet reports whether the key's certificate begins after now, which happens if the signer's clock was ahead.
func (k *Key) NotValidYet(now time.Time) bool {
	cert, err := identity.ParseCertificate(k.Certificate)
	return err == nil && now.Before(cert.NotBefore)
}

// repairDates gives a key whose certificate is not valid yet a certificate that is. The key stays, so
// no replica has to acknowledge anything, which none could do without a valid certificate. The new
// certificate ends no earlier than the old one, in case it is the present clock that is wrong.
func (w World) repairDates(history *KeyHistory) *Step {
	if w.ClockInDoubt {
		return nil
	}
	for _, k := range history.Listed() {
		switch {
		case !k.NotValidYet(w.Now), k.Tainted && history.Level == Intermediate: // nothing to repair, or a stolen CA
		case history.Level == Intermediate, history.Level == Root && k.Phase == Active:
			step := history.step(Certify, *k)
			step.Lifetime = k.NotAfter.Sub(w.Now)
			return step
		case k == history.Pending(): // a pending root has signed nothing, so it can be dropped
			return history.step(Remove, *k)
		case k.Phase == Active && history.Round == 0: // a spare root: only the recovery key opens it, so replace it
			return history.step(Begin, Key{})
		}
	}
	return nil
}

// futureDates returns the times in the plan that a clock wrote while it was ahead. Rotations are
// scheduled from them, and would be late by as much.
func (p *Plan) futureDates(now time.Time) (dates []*time.Time) {
	all := []*time.Time{&p.GossipSince}
	for _, l := range p.All() {
		for _, k := range l.Listed() {
			all = append(all, &k.Since)
		}
	}
	return slices.DeleteFunc(all, func(t *time.Time) bool { return t.Sub(now) <= identity.Backdate })
}
