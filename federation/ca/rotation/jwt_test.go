package rotation

import (
	"crypto/rsa"
	"math/big"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/brief"
)

// fixture has two regions whose CAs never change, and whose replicas acknowledge immediately.
type fixture struct {
	World
	t    *testing.T
	made int64
}

func newFixture(t *testing.T) *fixture {
	now := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	f := &fixture{t: t, World: World{Now: now, Plan: New("east", Key{ID: identity.KeyID{1}, NotAfter: now.Add(defaultRoot)}, now)}}
	for i, name := range []string{"east", "west"} {
		f.Members = append(f.Members, Member{Name: name, Report: &Report{JWT: &HeldJWT{}, Acks: []Ack{{Replica: "a", Sequence: 1}}}})
		f.Plan.Apply(Step{Action: Adopt, Level: Intermediate, Region: name, Key: Key{ID: identity.KeyID{2, byte(i)}}}, now)
	}
	f.advance(0)
	return f
}

// advance advances the time, and then applies all steps of JWT keys that are due.
func (f *fixture) advance(d time.Duration) {
	f.Now = f.Now.Add(d)
	for range 8 { // more rounds than a rotation has steps
		f.Plan = f.Plan.Successor()
		for i := range f.Members {
			m := &f.Members[i]
			if step, _ := f.nextJWT(m); step != nil {
				f.Plan.Apply(*step, f.Now)
			}
			if m.Report == nil {
				continue
			}
			m.Report.Acks[0].Plan = f.Plan.Version
			if l := f.Plan.JWTOf(m.Name); l.Round > m.Report.JWT.Round {
				f.made += 2 // gives each fake key a different odd modulus
				public, _ := identity.MarshalPublic(&rsa.PublicKey{N: new(big.Int).SetBit(big.NewInt(f.made+1), 2047, 1), E: 65537})
				m.Report.JWT = &HeldJWT{Keys: append(m.Report.JWT.Keys, public), Round: l.Round}
			}
		}
	}
}

// expectJWTPhases checks the phases of the listed JWT keys of region west, oldest first.
func (f *fixture) expectJWTPhases(want ...Phase) {
	f.t.Helper()
	var got []Phase
	for _, k := range f.Plan.JWTOf("west").Listed() {
		got = append(got, k.Phase)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		f.t.Fatalf("phases of the JWT keys of west (-want +got):\n%s", diff)
	}
}

// By default a new key is published after 14 days, and signs a day later. The old key stays for an hour, the longest life of a
// token.
func TestJWTKeyIsPublishedADayAheadAndOutlastsItsTokens(t *testing.T) {
	f := newFixture(t)
	f.expectJWTPhases(Active)
	f.advance(14 * brief.Day)
	f.expectJWTPhases(Active, Published)
	f.advance(brief.Day - time.Second)
	f.expectJWTPhases(Active, Published)
	f.advance(time.Second)
	f.expectJWTPhases(Old, Active)
	f.advance(time.Hour - time.Second)
	f.expectJWTPhases(Old, Active)
	f.advance(time.Second)
	f.expectJWTPhases(Active)
	if f.Plan.Begun || len(f.Plan.JWTKeys()) != 2 {
		t.Errorf("expected that a downgrade is still possible (Begun is false), and a key of each region; found %t, %d",
			f.Plan.Begun, len(f.Plan.JWTKeys()))
	}
}

// The new key of west must not sign while east sends no reports, because east might reject its tokens.
func TestJWTKeyWaitsForASilentRegion(t *testing.T) {
	f := newFixture(t)
	east := f.member("east").Report
	f.member("east").Report = nil
	if _, err := f.Plan.Rotate(Order{Level: JWT, Region: "west"}); err != nil {
		t.Fatal(err)
	}
	// advance also applies the steps that are due. The phases are those of west's keys, oldest first, and only the Active key signs.
	f.advance(0)
	f.advance(30 * brief.Day)
	f.expectJWTPhases(Active, Published)
	f.member("east").Report = east
	f.advance(0)
	f.expectJWTPhases(Old, Active)
}

// A lost key stays listed to verify the tokens that it has signed. A stolen key is removed immediately.
func TestLostAndStolenJWTKeysAreReplacedAtOnce(t *testing.T) {
	f := newFixture(t)
	f.member("west").Report.JWT = &HeldJWT{} // west was restored from a backup, which has no JWT keys
	// advance applies the steps that are due. The phases are those of west's listed keys, oldest first: the lost key, and a new one.
	f.advance(0)
	f.expectJWTPhases(Old, Active)

	// A taint declares the keys of west stolen. No key is listed until west has created a new one.
	before := f.Plan.JWTOf("west").Active().ID
	f.Plan = f.Plan.Successor() // the next version of the plan
	f.Plan.Taint(Order{Level: Intermediate, Region: "west"}, f.Now)
	f.expectJWTPhases()
	if step, _ := f.nextJWT(f.member("west")); step != nil {
		t.Errorf("expected no key from before the taint to be taken, found %v", step.Action)
	}
	f.advance(0)
	if f.Plan.JWTOf("west").Active().ID == before {
		t.Error("expected another key")
	}
	f.expectJWTPhases(Active)

	// Once west is removed, only the key of east remains.
	f.Plan.Apply(Step{Action: Forget, Level: Intermediate, Region: "west"}, f.Now)
	if n := len(f.Plan.JWTKeys()); n != 1 {
		t.Errorf("expected no key of a removed region, found %d in all", n)
	}
}

// Partners are other trust domains that fetch the bundle. They need time to learn a new root: the lifetime of an intermediate CA
// (60 days) in a scheduled rotation, and five refresh intervals of 5 minutes in a manual one.
func TestRootRotationWaitsForPartners(t *testing.T) {
	for name, c := range map[string]struct {
		fetched bool
		order   Order
		want    time.Duration
	}{
		"nobody fetches the bundle":         {},
		"by the schedule":                   {fetched: true, want: 60 * brief.Day},
		"by an operator":                    {fetched: true, order: Order{Level: Root}, want: 25 * time.Minute},
		"by an operator who skips the wait": {fetched: true, order: Order{Level: Root, WithoutWorkloads: true}},
	} {
		f := newFixture(t)
		f.Now = f.Plan.Due(Root, f.Plan.Root.Active())
		if c.fetched { // a fetch is remembered for 60 days, so this one was a month ago
			f.member("west").Report.Holders = Holders{}.With(f.Now, Holder{Kind: Partners, Until: f.Now.Add(30 * brief.Day)})
		}
		f.Plan.begin(&f.Plan.Root, c.order) // the zero Order means a scheduled rotation
		f.Plan.Root.Keys = append(f.Plan.Root.Keys, Key{ID: identity.KeyID{3}, Phase: Published, Since: f.Now, Listed: 1})
		var got time.Duration
		if step, waits := Advance(&f.Plan.Root, f.World); step == nil {
			got = waits[0].Until.Sub(f.Now)
		}
		if got != c.want {
			t.Errorf("%s: expected a wait of %s, found %s", name, c.want, got)
		}
	}
}

// The active root is certified by an upstream CA. Its rotation begins 90 days before that certificate expires, and then waits
// until the operator imports a certificate for the next root.
func TestRootRotationWaitsForUpstreamCertificate(t *testing.T) {
	f := newFixture(t)
	root := &f.Plan.Root
	end := f.Now.Add(3 * defaultRoot)
	imported := Key{ID: identity.KeyID{3}, Upstream: &identity.Upstream{NotAfter: end}}
	if _, err := f.Plan.Import(Step{Action: Prepare, Level: Root, Key: imported}, f.Now); err != nil {
		t.Fatal(err)
	}
	f.Plan.Apply(Step{Action: Activate, Level: Root, Key: Key{ID: imported.ID}}, f.Now)
	f.Now = end.Add(-upstreamRenewalLead - time.Second)
	if step, waits := f.prepare(root); step != nil || len(waits) > 0 {
		t.Fatal("expected nothing to be due before the last 90 days")
	}
	f.Now = end.Add(-upstreamRenewalLead)
	step, _ := f.prepare(root) // this step begins the rotation
	f.Plan.Apply(*step, f.Now)
	if step, waits := f.prepare(root); step != nil || !slices.Equal(waits, []Wait{{Why: Unsigned, Until: end}}) {
		t.Errorf("expected a wait for the certificate, found %v, %v", step, waits)
	}
	// Without the upstream CA, the rotation continues with a self-signed root.
	f.Plan.Detach()
	if step, _ := f.prepare(root); step == nil || step.Action != Prepare {
		t.Errorf("expected a step that prepares a self-signed root, found %v", step)
	}
}
