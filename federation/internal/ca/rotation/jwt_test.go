package rotation

import (
	"crypto/rsa"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/brief"
)

// outside has two regions whose CAs never change, and whose replicas acknowledge immediately.
type outside struct {
	World
	t    *testing.T
	made int64
}

func newOutside(t *testing.T) *outside {
	now := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	o := &outside{t: t, World: World{Now: now, Plan: New("east", Key{ID: identity.KeyID{1}, NotAfter: now.Add(usualRoot)}, now)}}
	for i, name := range []string{"east", "west"} {
		o.Members = append(o.Members, Member{Name: name, Report: &Report{JWT: &HeldJWT{}, Acks: []Ack{{Replica: "a", Sequence: 1}}}})
		o.Plan.Apply(Step{Action: Adopt, Level: Intermediate, Region: name, Key: Key{ID: identity.KeyID{2, byte(i)}}}, now)
	}
	o.pass(0)
	return o
}

// pass advances the time, and then applies all steps of JWT keys that are due.
func (o *outside) pass(d time.Duration) {
	o.Now = o.Now.Add(d)
	for range 8 {
		o.Plan = o.Plan.Successor()
		for i := range o.Members {
			m := &o.Members[i]
			if step, _ := o.nextJWT(m); step != nil {
				o.Plan.Apply(*step, o.Now)
			}
			if m.Report == nil {
				continue
			}
			m.Report.Acks[0].Plan = o.Plan.Version
			if l := o.Plan.JWTOf(m.Name); l.Round > m.Report.JWT.Round {
				o.made += 2
				public, _ := identity.MarshalPublic(&rsa.PublicKey{N: new(big.Int).SetBit(big.NewInt(o.made+1), 2047, 1), E: 65537})
				m.Report.JWT = &HeldJWT{Keys: append(m.Report.JWT.Keys, public), Round: l.Round}
			}
		}
	}
}

func (o *outside) has(phases string) {
	o.t.Helper()
	var found []string
	for _, k := range o.Plan.JWTOf("west").Listed() {
		found = append(found, string(k.Phase))
	}
	if got := strings.Join(found, " "); got != phases {
		o.t.Fatalf("expected the keys of west to be %q, found %q", phases, got)
	}
}

func TestAJWTKeyIsPublishedADayAheadAndOutlastsItsTokens(t *testing.T) {
	o := newOutside(t)
	o.has("active")
	o.pass(14 * brief.Day)
	o.has("active published")
	o.pass(brief.Day - time.Second)
	o.has("active published")
	o.pass(time.Second)
	o.has("old active")
	o.pass(time.Hour - time.Second)
	o.has("old active")
	o.pass(time.Second)
	o.has("active")
	if o.Plan.Begun || len(o.Plan.JWTKeys()) != 2 {
		t.Errorf("expected the way back open, and a key of each region; found %t, %d", o.Plan.Begun, len(o.Plan.JWTKeys()))
	}
}

func TestAJWTKeyWaitsForASilentRegion(t *testing.T) {
	o := newOutside(t)
	east := o.Members[0].Report
	o.Members[0].Report = nil
	if _, err := o.Plan.Rotate(Order{Level: JWT, Region: "west"}); err != nil {
		t.Fatal(err)
	}
	o.pass(0)
	o.pass(30 * brief.Day)
	o.has("active published")
	o.Members[0].Report = east
	o.pass(0)
	o.has("old active")
}

func TestLostAndStolenJWTKeysAreReplacedAtOnce(t *testing.T) {
	o := newOutside(t)
	o.Members[1].Report.JWT = &HeldJWT{} // restored from a backup
	o.pass(0)
	o.has("old active")

	before := o.Plan.JWTOf("west").Active().ID
	o.Plan = o.Plan.Successor()
	o.Plan.Taint(Order{Level: Intermediate, Region: "west"}, o.Now)
	o.has("")
	if step, _ := o.nextJWT(&o.Members[1]); step != nil {
		t.Errorf("expected no key from before the taint to be taken, found %v", step.Action)
	}
	if o.pass(0); o.Plan.JWTOf("west").Active().ID == before {
		t.Error("expected another key")
	}
	o.has("active")

	o.Plan.Apply(Step{Action: Forget, Level: Intermediate, Region: "west"}, o.Now)
	if n := len(o.Plan.JWTKeys()); n != 1 {
		t.Errorf("expected no key of a removed region, found %d in all", n)
	}
}

func TestRootRotationWaitsForPartners(t *testing.T) {
	for name, c := range map[string]struct {
		fetched bool
		order   Order
		want    time.Duration
	}{
		"nobody fetches the bundle": {},
		"by the schedule":           {fetched: true, want: 60 * brief.Day},
		"by an operator":            {fetched: true, order: Order{Level: Root}, want: 25 * time.Minute},
		"who does not wait":         {fetched: true, order: Order{Level: Root, WithoutWorkloads: true}},
	} {
		o := newOutside(t)
		o.Now = o.Plan.Due(Root, o.Plan.Root.Active())
		if c.fetched { // a month ago
			o.Members[1].Report.Holders = Holders{}.With(o.Now, Holder{Kind: Partners, Until: o.Now.Add(30 * brief.Day)})
		}
		o.Plan.begin(&o.Plan.Root, c.order)
		o.Plan.Root.Keys = append(o.Plan.Root.Keys, Key{ID: identity.KeyID{3}, Phase: Published, Since: o.Now, Listed: 1})
		var got time.Duration
		if step, waits := Advance(&o.Plan.Root, o.World); step == nil {
			got = waits[0].Until.Sub(o.Now)
		}
		if got != c.want {
			t.Errorf("%s: expected a wait of %s, found %s", name, c.want, got)
		}
	}
}

func TestRootRotationWaitsForUpstreamCertificate(t *testing.T) {
	o := newOutside(t)
	root, end := &o.Plan.Root, o.Now.Add(3*usualRoot)
	if _, err := o.Plan.Import(Step{Action: Prepare, Level: Root, Key: Key{ID: identity.KeyID{3}, Upstream: &identity.Upstream{NotAfter: end}}}, o.Now); err != nil {
		t.Fatal(err)
	}
	o.Plan.Apply(Step{Action: Activate, Level: Root, Key: Key{ID: identity.KeyID{3}}}, o.Now)
	o.Now = end.Add(-askAhead - time.Second)
	if fmt.Sprint(o.prepare(root)) != "<nil> []" {
		t.Fatal("expected nothing to be due before the last 90 days")
	}
	o.Now = end.Add(-askAhead)
	step, _ := o.prepare(root)
	o.Plan.Apply(*step, o.Now)
	if step, waits := o.prepare(root); step != nil || !slices.Equal(waits, []Wait{{Why: Unsigned, Until: end}}) {
		t.Errorf("expected a wait for the certificate, found %v, %v", step, waits)
	}
	o.Plan.Detach()
	if step, _ := o.prepare(root); step == nil || step.Action != Prepare {
		t.Errorf("expected a root of its own, found %v", step)
	}
}
