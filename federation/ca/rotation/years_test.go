package rotation

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/test/support/suite"
)

const daysInTenYears = 3653

// federation is a model of regions that follow a plan in virtual time. Its keys are numbers.
type federation struct {
	t       rapid.TB
	random  *rand.Rand
	now     time.Time
	trust   *trust
	regions []*region
	// tamper falsifies the reports to the authority region, to prove that the model detects errors.
	tamper func(*Report)
	steps  map[Level]int // the number of activations at each level
}

// trust is one party's copy of the plan and of its trust list.
type trust struct {
	plan     *Plan
	sequence uint64
	notAfter map[identity.KeyID]time.Time // the expiry of each listed key
}

type region struct {
	name     string
	next     identity.KeyID // the next key of its CA, created for round
	round    uint64
	holders  Holders
	cutUntil time.Time // when its partition from the authority region ends
	report   *Report
	// The parties are two replicas, a workload and an operator. The replicas issue all certificates.
	parties []*party
}

func (r *region) replicas() []*party { return r.parties[:2] }

// verifiers returns the parties whose trust list can be outdated. The operator always fetches the newest one.
func (r *region) verifiers() []*party { return r.parties[:3] }

// party is a replica, a workload or an operator, with its certificate and its copy of the trust list.
type party struct {
	kind  Kind
	life  time.Duration
	knows *trust
	Chain
	renewAt, notAfter time.Time // when the certificate is renewed, and when it expires
}

func newFederation(t rapid.TB, seed uint64, policy Policy) *federation {
	f := &federation{
		t:      t,
		random: rand.New(rand.NewPCG(seed, 0)),
		now:    time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC),
		trust:  &trust{},
		steps:  map[Level]int{},
	}
	// Start from the state of a release without rotation.
	root := Key{ID: f.newKey(), NotAfter: f.now.Add(identity.RootTTL)}
	plan := New("east", root, f.now)
	plan.Policy = policy
	for _, name := range []string{"east", "south", "west"} {
		plan.Apply(Step{
			Action: Adopt,
			Level:  Intermediate,
			Region: name,
			Key:    Key{ID: f.newKey(), Issuer: root.ID, NotAfter: f.now.Add(identity.IntermediateTTL)},
		}, f.now)
		f.regions = append(f.regions, &region{name: name, parties: []*party{
			{kind: Replicas, life: 4 * brief.Day}, {kind: Replicas, life: 4 * brief.Day},
			{kind: Workloads, life: 4 * brief.Day}, {kind: Operators, life: 30 * brief.Day},
		}})
	}
	f.publish(plan)
	for _, r := range f.regions {
		r.parties[0].knows, r.parties[1].knows = f.trust, f.trust
		f.renew(r)
	}
	return f
}

func (f *federation) newKey() (id identity.KeyID) {
	for i := range 8 {
		id[i] = byte(f.random.Uint32())
	}
	return id
}

func (f *federation) publish(plan *Plan) {
	f.trust = &trust{plan: plan, sequence: f.trust.sequence + 1, notAfter: map[identity.KeyID]time.Time{}}
	for _, l := range plan.Histories() {
		for _, k := range l.Listed() {
			f.trust.notAfter[k.ID] = k.NotAfter
		}
	}
	if n := len(plan.Roots()); n > 8 {
		f.t.Fatalf("%d roots do not fit into a trust list", n)
	}
}

// tick advances the time by up to a day. Updates are delivered or lost at random, and certificates are renewed.
func (f *federation) tick() {
	f.now = f.now.Add(time.Duration(f.random.Int64N(int64(brief.Day))))
	for _, r := range f.regions {
		cut := f.now.Before(r.cutUntil)
		for _, replica := range r.replicas() {
			if !cut && (f.random.IntN(3) > 0 || f.now.After(replica.renewAt)) {
				replica.knows = f.trust
			}
		}
		f.renew(r)
		if cut {
			r.report = nil
		} else if f.random.IntN(4) > 0 { // otherwise the previous report stays valid
			r.report = f.reportOf(r)
		}
	}
	f.decide()
}

// renew renews the certificates of a region that are due. A replica also renews as soon as it learns of a new CA.
func (f *federation) renew(r *region) {
	for _, p := range r.parties {
		from := p
		if p.kind != Replicas {
			from = r.parties[f.random.IntN(2)]
		}
		ca := from.knows.plan.Region(r.name).Active()
		chain := Chain{ca.ID, ca.Issuer}
		if f.now.Before(p.renewAt) && (p.kind != Replicas || p.Chain == chain) {
			continue
		}
		p.knows = from.knows
		p.Chain = chain
		p.notAfter = slices.MinFunc([]time.Time{f.now.Add(p.life), ca.NotAfter}, time.Time.Compare)
		p.renewAt = f.now.Add(p.notAfter.Sub(f.now) / 2)
		if p.kind != Replicas {
			r.holders = r.holders.With(f.now, Holder{Kind: p.kind, Chain: chain, Sequence: p.knows.sequence, Until: p.notAfter})
		}
	}
}

func (f *federation) reportOf(r *region) *Report {
	leader := r.parties[0]
	if l := leader.knows.plan.Region(r.name); l.Round > r.round && l.Pending() == nil {
		r.next, r.round = f.newKey(), l.Round
	}
	report := &Report{Region: r.name, Time: f.now, Key: leader.CA, Next: r.next, Round: r.round, Holders: r.holders}
	for _, replica := range r.replicas() {
		report.Acks = append(report.Acks, Ack{
			Sequence: replica.knows.sequence,
			Uses:     []Chain{replica.Chain},
			Rekey:    replica.knows.plan.Version,
		})
	}
	for _, k := range leader.knows.plan.Spare.Listed() {
		report.Spares = append(report.Spares, k.ID)
	}
	if f.tamper != nil {
		f.tamper(report)
	}
	return report
}

func (f *federation) world() World {
	w := World{Now: f.now, Plan: f.trust.plan, Sequence: f.trust.sequence, Listed: map[identity.KeyID]bool{}, GossipSettled: true}
	for id := range f.trust.notAfter {
		w.Listed[id] = true
	}
	for _, r := range f.regions {
		w.Members = append(w.Members, Member{Name: r.name, Report: r.report})
	}
	return w
}

// decide applies steps until none is due, as the leader of the authority region does.
func (f *federation) decide() {
	for range 50 {
		steps, _ := Next(f.world())
		if len(steps) == 0 {
			return
		}
		plan := f.trust.plan.Successor()
		for _, s := range steps {
			f.certify(&s, plan.Root.Active())
			plan.Apply(s, f.now)
			if s.Action == Activate || s.Level == Gossip {
				f.steps[s.Level]++
			}
		}
		f.publish(plan)
	}
	f.t.Fatalf("the steps do not end: %v", f.trust.plan)
}

func (f *federation) certify(s *Step, root *Key) {
	if s.Lifetime == 0 {
		return
	}
	if s.Key.ID.IsZero() {
		s.Key.ID = f.newKey()
	}
	s.Key.Issuer, s.Key.NotAfter = root.ID, f.now.Add(s.Lifetime)
	if s.Level == Intermediate && s.Key.NotAfter.After(root.NotAfter) {
		s.Key.NotAfter = root.NotAfter
	}
}

// disturb occasionally cuts off a region, or issues an operator's order.
func (f *federation) disturb() {
	n := f.random.IntN(400) // 0 to 7 select an event, so one tick in 50 has one
	r := f.regions[f.random.IntN(len(f.regions))]
	if n > 7 {
		return
	}
	plan := f.trust.plan.Successor()
	switch n {
	case 0, 1: // cut the region off, but not beyond the expiry of the CA that its replicas know
		left := 365 * brief.Day
		for _, p := range r.replicas() {
			left = min(left, p.knows.notAfter[p.CA].Sub(f.now)-4*brief.Day)
		}
		r.cutUntil = f.now.Add(min(left, time.Duration(f.random.IntN(40))*brief.Day))
	case 2:
		_, _ = plan.Rotate(Order{Level: Root})
	case 3:
		_, _ = plan.Rotate(Order{Level: Intermediate, Region: r.name})
	case 4:
		plan.Taint(Order{Level: Intermediate, Region: r.name}, f.now)
	default: // 5 pauses the rotations; 6 and 7 resume them
		plan.Policy.Paused = n == 5
	}
	f.publish(plan)
}

// refusal returns an error if any party would reject a certificate that it should trust.
func (f *federation) refusal() error {
	for _, r := range f.regions {
		for _, holder := range r.parties {
			if f.trust.plan.IsTainted(holder.CA) {
				continue
			}
			for _, other := range f.regions {
				for _, verifier := range other.verifiers() {
					if !verifier.accepts(holder, f.now) {
						return fmt.Errorf("at %s %s in %s refuse %s in %s", f.now, verifier.kind, other.name, holder.kind, r.name)
					}
				}
			}
		}
	}
	return nil
}

func (p *party) accepts(holder *party, now time.Time) bool {
	_, caListed := p.knows.notAfter[holder.CA]
	switch rootValid := now.Before(p.knows.notAfter[holder.Root]); {
	case now.After(holder.notAfter):
		return false
	case p.kind == Replicas:
		return rootValid && caListed
	case rootValid && !slices.Contains(p.knows.plan.Withdrawn, holder.Root):
		return true
	}
	return slices.ContainsFunc(p.knows.plan.Bridges(), func(k *Key) bool { return k.ID == holder.CA && now.Before(k.NotAfter) })
}

// simulate simulates the given number of days, and returns the first wrongly rejected certificate as an error.
func (f *federation) simulate(days int, afterTick func()) error {
	for end := f.now.AddDate(0, 0, days); f.now.Before(end); afterTick() {
		f.tick()
		if err := f.refusal(); err != nil {
			return err
		}
	}
	return nil
}

// Three modelled regions rotate their keys for ten years, with random partitions, manual rotations, taints and pauses. After
// every tick, each replica and workload must accept every certificate whose CA is not tainted.
func TestRotationRejectsNoValidCertificateInTenYears(t *testing.T) {
	suite.Full.Require(t)
	checks := flag.Lookup("rapid.checks").Value
	if os.Getenv("RAPID_CHECKS") == "" { // use fewer runs, because each has 7,000 steps
		defer checks.Set(checks.String())
		_ = checks.Set("12")
	}
	rapid.Check(t, func(t *rapid.T) {
		lifetimes := []Lifetimes{
			{}, // the defaults
			{Intermediate: 120 * brief.Day, Every: 60 * brief.Day},
			{Root: 1000 * brief.Day, Every: 30 * brief.Day},
		}
		policy := Policy{Set: rapid.SampledFrom(lifetimes).Draw(t, "lifetimes")}
		if rapid.Bool().Draw(t, "window") {
			policy.Blocked = []catalog.Window{ParseWindow("fri,sat,sun 00:00-00:00")}
		}
		f := newFederation(t, rapid.Uint64().Draw(t, "seed"), policy)
		if err := f.simulate(daysInTenYears, f.disturb); err != nil {
			t.Fatal(err)
		}
		// These lower bounds hold even with the longest lifetimes above. They catch a run in which rotations have stalled.
		for level, minSteps := range map[Level]int{Root: 7, Spare: 2, Intermediate: 90, Gossip: 20} {
			if f.steps[level] < minSteps {
				t.Fatalf("%v: %d activations, want at least %d", level, f.steps[level], minSteps)
			}
		}
	})
}

// This tests the model itself: if regions acknowledge what they have not done, some valid certificate must be rejected.
func TestModelNoticesFalseAcknowledgements(t *testing.T) {
	// A region's report has one Ack for each replica, with the trust list that it has and the keys that it uses. Holders lists the
	// issued certificates.
	for name, tamper := range map[string]func(*Report){
		"of a trust list not received":       func(r *Report) { r.Acks[1].Sequence = 1 << 60 },
		"that no old key is in use":          func(r *Report) { r.Acks[1].Uses, r.Holders = nil, nil },
		"that omits workloads and operators": func(r *Report) { r.Holders = nil },
	} {
		const seed = 1
		f := newFederation(t, seed, Policy{})
		f.tamper = tamper
		noDisturbance := func() {}
		if f.simulate(daysInTenYears, noDisturbance) == nil {
			t.Errorf("a false acknowledgement %s broke nothing", name)
		}
	}
}
