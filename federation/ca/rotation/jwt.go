package rotation

import (
	"bytes"
	"crypto/rsa"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/identity/jwtsvid"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/kinds/bundle"
)

// HeldJWT lists the public JWT keys of a region, as SubjectPublicKeyInfo.
type HeldJWT struct {
	Keys [][]byte `json:"keys,omitempty"`
	// Round is the rotation for which the last key was created.
	Round uint64 `json:"round,omitempty"`
}

// lacks reports whether the region is known to have lost k. It is false without a report, or without a key.
func (h *HeldJWT) lacks(k *Key) bool {
	return h != nil && k != nil && !slices.ContainsFunc(h.Keys, func(public []byte) bool { return bytes.Equal(public, k.Public) })
}

// JWTOf returns the history of a region's JWT keys, or nil.
func (p *Plan) JWTOf(region string) *KeyHistory { return p.history(JWT, region) }

// JWTKeys returns the keys of all regions that verify tokens.
func (p *Plan) JWTKeys() (keys []bundle.JWTKey) {
	for i := range p.JWT {
		for _, k := range p.JWT[i].Listed() {
			if public, ok := parseJWTKey(k.Public); ok {
				keys = append(keys, bundle.JWTKey{ID: k.ID.String(), Public: public})
			}
		}
	}
	return keys
}

// parseJWTKey is strict, because one invalid key would break the key set of all regions.
func parseJWTKey(spki []byte) (*rsa.PublicKey, bool) {
	parsed, _ := x509.ParsePKIXPublicKey(spki)
	key, ok := parsed.(*rsa.PublicKey)
	return key, ok && key.N.BitLen() >= 2048 && key.N.BitLen() <= 4096
}

// nextJWT returns the next step in the rotation of a region's JWT signing key, or what the rotation waits for. JWT keys are not
// in the trust list: the plan itself publishes them.
//
// A key's Listed is the plan version that gave it its phase, so a replica whose Ack.Plan is lower does not know that phase yet.
// An old key's NotAfter is zero until no replica signs with it. Retire then sets it to the expiry of the last possible token.
func (w World) nextJWT(m *Member) (*Step, []Wait) {
	var held *HeldJWT
	if m.Report != nil {
		held = m.Report.JWT
	}
	history := w.Plan.JWTOf(m.Name)
	switch {
	case history == nil && held == nil:
		return nil, nil
	case history == nil:
		return &Step{Action: Begin, Level: JWT, Region: m.Name}, nil
	case held.lacks(history.Pending()): // the region was restored from a backup, and has lost the pending key
		return history.step(Remove, *history.Pending()), nil
	case held.lacks(history.Active()): // it has lost the active key, which becomes Old and still verifies its tokens
		return history.step(Withdraw, *history.Active()), nil
	}
	for _, k := range history.In(Old) {
		if k.NotAfter.IsZero() && len(w.signingWith(history, k)) == 0 {
			return history.step(Retire, *k), nil
		}
	}
	step, waits := Advance(history, jwtBlockers(w))
	if step == nil {
		step = w.prepareJWT(history, held)
	}
	if step != nil {
		return step, nil
	}
	// An old key that is kept only until its tokens expire (the reason Files) does not delay the next rotation.
	return nil, history.label(slices.DeleteFunc(waits, func(w Wait) bool { return w.Why == Files }))
}

// prepareJWT begins a rotation that is due, or publishes the key that the region has created for the current round.
func (w World) prepareJWT(history *KeyHistory, held *HeldJWT) *Step {
	switch active := history.Active(); {
	case history.Pending() != nil, held == nil: // the next key exists, or the region has not reported its keys
	case history.Round == 0: // no rotation is under way
		const byOperator = false // a scheduled rotation does not begin during a pause or a blocked window
		due := active != nil && !w.Now.Before(w.Plan.Due(JWT, active)) && len(w.pauseOrWindow(byOperator)) == 0
		if active == nil || (due && len(history.Listed()) < maxListed) {
			return history.step(Begin, Key{})
		}
	case held.Round == history.Round && len(held.Keys) > 0:
		public := held.Keys[len(held.Keys)-1]
		k := Key{ID: identity.SPKIKeyID(public), Public: public}
		usedBefore := slices.ContainsFunc(w.Plan.JWT, func(other KeyHistory) bool { return other.Key(k.ID) != nil })
		if _, valid := parseJWTKey(public); valid && !usedBefore {
			return history.step(Publish, k)
		}
	}
	return nil
}

// signingWith returns a wait for each replica of the key's region that may still sign with the old key.
func (w World) signingWith(l *KeyHistory, k *Key) []Wait {
	return w.member(l.Region).Lagging(l, func(a Ack) bool { return a.Plan < k.Listed })
}

// jwtBlockers is the [Blockers] of JWT keys. Unaware returns the waits before a new key signs, and Relying
// those before an old one is removed.
type jwtBlockers World

func (b jwtBlockers) Unaware(history *KeyHistory, k *Key) []Wait {
	if history.Active() == nil { // without an active key, do not wait: tokens that some verifiers reject at first are better than none
		return nil
	}
	w, lifetimes := World(b), b.Plan.Policy.Lifetimes()
	waits := w.pauseOrWindow(history.Ordered)
	for _, m := range w.Members {
		waits = append(waits, m.Lagging(history, func(a Ack) bool { return a.Plan < k.Listed })...)
	}
	// Allow extra time for cached bundles, because cloud providers and copies on a web server ignore the refresh hint.
	return append(waits, w.waitForCaches(history, k, min(brief.Day, lifetimes.Every/4))...)
}

func (b jwtBlockers) Relying(l *KeyHistory, k *Key) []Wait {
	switch {
	case k.NotAfter.IsZero(): // set by Retire, once no replica signs with the key
		return World(b).signingWith(l, k)
	case b.Now.Before(k.NotAfter):
		return []Wait{{Why: Files, Until: k.NotAfter}}
	}
	return nil
}

// applyJWT applies a step to the JWT keys. It never sets p.Begun, which forbids a downgrade, because a release without
// rotation loses nothing by dropping these keys.
func (p *Plan) applyJWT(s Step, now time.Time) {
	if p.JWTOf(s.Region) == nil {
		p.JWT = append(p.JWT, KeyHistory{Level: JWT, Region: s.Region})
	}
	history := p.JWTOf(s.Region)
	k := history.Key(s.Key.ID)
	enter := func(k *Key, phase Phase) { k.Phase, k.Since, k.Listed = phase, now, p.Version }
	switch s.Action {
	case Begin:
		p.beginJWT(history, Order{})
	case Publish:
		enter(&s.Key, Published)
		history.Keys = append(history.Keys, s.Key)
	case Activate:
		if old := history.Active(); old != nil {
			enter(old, Old)
		}
		enter(k, Active)
		history.Round = 0
	case Withdraw:
		enter(k, Old)
	case Retire:
		k.NotAfter = now.Add(jwtsvid.MaxTTL)
	case Remove:
		history.remove(k)
	}
}

func (p *Plan) beginJWT(l *KeyHistory, o Order) {
	l.Round = p.Version
	l.Ordered = o.Level != "" // a scheduled rotation passes the zero Order
	l.Without, l.WithoutWorkloads = o.Without, o.WithoutWorkloads
}

// rotateJWT carries out an operator's order to rotate the JWT keys. regionCAs only selects the regions. An order that skips
// regions (o.Without) also unblocks an old key that waits for their replicas to stop signing, and then starts no new rotation.
func (p *Plan) rotateJWT(regionCAs []*KeyHistory, o Order) (effects []string, err error) {
	skipsOnlyRegions := len(o.Without) > 0 && !o.WithoutWorkloads
	changed := false
	for _, ca := range regionCAs {
		switch history := p.JWTOf(ca.Region); {
		case history == nil:
			effects = append(effects, "Region "+ca.Region+" has no JWT key yet.")
		case history.Round != 0, skipsOnlyRegions && history.awaitsRetirement():
			history.continueWithout(o)
			effects = append(effects, "The rotation of the "+name(JWT, history.Region)+" is already under way.")
			changed = true
		case len(history.Listed()) >= maxListed:
			effects = append(effects, fmt.Sprintf("Region %s keeps its JWT key, because %d older keys still verify tokens. The oldest is removed within an hour of its last token: try again then.", history.Region, len(history.Listed())-1))
		default:
			p.beginJWT(history, o)
			effects = append(effects, "The "+name(JWT, history.Region)+" is replaced.")
			changed = true
		}
	}
	if !changed {
		return nil, fmt.Errorf("no key was replaced. %s", strings.Join(effects, " "))
	}
	signs := "once it has been in every bundle for " + brief.Span(refreshesAhead*p.Policy.Lifetimes().Refresh)
	if o.WithoutWorkloads {
		signs = "as soon as every replica has it"
	}
	effects = append(effects, "A new key signs "+signs+". The old key verifies its tokens for another hour; only a taint of the region's CA removes it earlier.")
	return append(effects, p.pauseNotice()...), nil
}

// awaitsRetirement reports whether a replica may still sign with an old JWT key.
func (l *KeyHistory) awaitsRetirement() bool {
	return slices.ContainsFunc(l.In(Old), func(k *Key) bool { return k.NotAfter.IsZero() })
}

// taintJWT removes a region's JWT keys immediately. They were sealed together with its CA, and a forged token
// cannot be told from a genuine one.
func (p *Plan) taintJWT(region string) []string {
	l := p.JWTOf(region)
	if l == nil {
		return nil
	}
	for len(l.Listed()) > 0 {
		l.remove(l.Listed()[0])
	}
	p.beginJWT(l, Order{})
	return []string{"Its JWT keys leave the bundle at once. Until clouds and other trust domains fetch the bundle again, they accept the old keys and reject the new one."}
}
