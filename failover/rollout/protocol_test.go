package rollout

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/test/support/suite"
)

var (
	checkout = traffic.Name{Namespace: "shop", Name: "checkout"}
	members  = []string{"a", "b", "c"}
	passes   = Situation{Judgement: Judgement{Verdict: canary.Passed}}
	fails    = Situation{Judgement: Judgement{Verdict: canary.Failed, Reason: "errors"}}
	holds    = Situation{Judgement: Judgement{Code: canary.HoldFewRequests, Reason: "few"}}
)

// federation runs the protocol over a network that the test controls.
type federation struct {
	now      time.Time
	rollouts []*canary.Rollout
	// written has every version of each ballot. received says how many of them each region has.
	written  map[ballotKey][]*canary.Ballot
	received map[string]map[ballotKey]int
}

type ballotKey struct{ rollout, region string }

func newFederation(regionByRegion bool, targets ...string) *federation {
	f := &federation{now: time.Unix(1e9, 0), written: map[ballotKey][]*canary.Ballot{}, received: map[string]map[ballotKey]int{}}
	for _, to := range targets {
		spec := canary.Spec{Strategy: canary.Strategy{Service: "checkout", To: to, Steps: []int32{10, 100}, Regions: members, RegionByRegion: regionByRegion}}
		f.rollouts = append(f.rollouts, &canary.Rollout{ID: to, Service: checkout, From: checkout, Sequence: 1, Spec: spec.WithDefaults(), Members: members, Region: "a"})
	}
	for _, region := range members {
		f.received[region] = map[ballotKey]int{}
	}
	return f
}

func (f *federation) history(region string) canary.History {
	var ballots []*canary.Ballot
	for key, n := range f.received[region] {
		if n > 0 {
			ballots = append(ballots, f.written[key][n-1])
		}
	}
	return canary.Merge(region, canary.Active{Service: checkout, Backend: checkout}, f.rollouts, ballots)
}

func (f *federation) view(region string) *canary.View { return f.history(region).Rollouts[0] }

func (f *federation) write(d *Decision) {
	if d != nil {
		key := ballotKey{d.Ballot.Rollout, d.Ballot.Region}
		f.written[key] = append(f.written[key], &d.Ballot)
		f.received[key.region][key]++
	}
}

func (f *federation) decide(region string, rollout int, s Situation) {
	f.now = f.now.Add(time.Second)
	s.Now, s.Region, s.History = f.now, region, f.history(region)
	s.View = s.History.Rollouts[rollout]
	f.write(Decide(s))
}

func (f *federation) command(region string, c Command) error {
	d, err := c.Apply(f.view(region), region, f.now)
	f.write(d)
	return err
}

// run lets some regions decide and exchange their ballots for a number of rounds.
func (f *federation) run(rounds int, s Situation, regions ...string) {
	for range rounds {
		for _, region := range regions {
			for key, versions := range f.written {
				if slices.Contains(regions, key.region) {
					f.received[region][key] = len(versions)
				}
			}
			for i := range f.rollouts {
				f.decide(region, i, s)
			}
		}
	}
}

// expect compares each region's own state and share, such as "running 10, paused 0, finished 100".
func (f *federation) expect(t *testing.T, want string) {
	t.Helper()
	var found []string
	for _, region := range members {
		found = append(found, fmt.Sprint(f.view(region).State, " ", f.view(region).Percent(region)))
	}
	if got := strings.Join(found, ", "); got != want {
		t.Fatalf("expected %s, found %s", want, got)
	}
}

func (f *federation) must(t *testing.T, region string, c Command) {
	t.Helper()
	if err := f.command(region, c); err != nil {
		t.Fatal(err)
	}
}

func TestRegionByRegionAdvancesOnlyOneRegion(t *testing.T) {
	f := newFederation(true, "v2")
	f.run(10, holds, members...)
	f.expect(t, "running 10, running 0, running 0")
	f.must(t, "c", Command{Verb: Promote})
	f.run(10, holds, members...)
	f.expect(t, "running 100, running 0, running 0")
	f.decide("a", 0, passes)
	f.run(10, holds, members...)
	f.expect(t, "running 100, running 10, running 0")
	f.decide("a", 0, fails) // a region that has passed still watches its clients
	f.run(1, holds, members...)
	f.expect(t, "rolled-back 0, rolled-back 0, rolled-back 0")
}

func TestNothingRaisesTheShareWhileTheRolloutMustWait(t *testing.T) {
	for name, s := range map[string]Situation{
		"disruption": {Disruption: "x"}, "gate": {ClosedGate: "x"}, "health": {Unhealthy: "x"}, "alarm": {AlarmPending: "x"}, "pause": {},
	} {
		f := newFederation(false, "v2")
		f.run(5, holds, members...)
		s.Judgement = passes.Judgement
		if name == "pause" {
			f.must(t, "a", Command{Verb: Pause})
		}
		f.run(10, s, members...)
		if v := f.view("b"); v.Percent("b") != 10 || v.Ballot("b").Hold.Code == "" {
			t.Errorf("%s: expected a hold at 10 %%, found %+v", name, v.Ballot("b"))
		}
		if err := f.command("c", Command{Verb: Resume}); (err == nil) != (name == "pause") {
			t.Errorf("%s: expected that only an operator's pause can be resumed, found the error %v", name, err)
		}
		f.run(10, passes, members...)
		f.expect(t, "finished 100, finished 100, finished 100")
	}
}

func TestAPassedStepLeadsNoFurtherIfTheNewVersionStopsAnswering(t *testing.T) {
	f := newFederation(false, "v2")
	f.run(5, holds, members...)
	for _, region := range members {
		f.decide(region, 0, passes)
	}
	isUnanswered := Situation{Judgement: Judgement{Code: canary.HoldFewRequests, Unanswered: true}}
	f.run(5, isUnanswered, members...)
	f.expect(t, "running 10, running 10, running 10")
	f.must(t, "a", Command{Verb: Promote, Full: true})
	f.run(5, isUnanswered, members...)
	f.expect(t, "finished 100, finished 100, finished 100")
}

func TestARegionWritesNoHoldWhileItsClientsPrepare(t *testing.T) {
	f := newFederation(false, "v2")
	f.decide("a", 0, holds)
	if d := Decide(Situation{Now: f.now.Add(time.Millisecond), Region: "a", History: f.history("a"), View: f.view("a")}); d != nil {
		t.Errorf("expected no write that delays the first step, found %+v", d.Ballot.Hold)
	}
}

func TestTheOtherReasonsToEndARollout(t *testing.T) {
	f := newFederation(false, "v2")
	f.run(2, Situation{Objection: "a route exists"}, members...)
	f.expect(t, "pending 0, pending 0, pending 0")
	f.run(10, Situation{Objection: "a route exists"}, members...)
	f.expect(t, "refused 0, refused 0, refused 0")

	f = newFederation(false, "v2")
	f.run(5, holds, members...)
	f.decide("a", 0, Situation{AlarmFailed: "alarm x"})
	f.expect(t, "rolled-back 0, running 10, running 10")

	f = newFederation(false, "v2")
	f.rollouts[0].Spec.StepTimeout = traffic.Duration(time.Minute)
	f.run(5, holds, members...)
	f.expect(t, "running 10, running 10, running 10")
	f.run(30, holds, members...)
	f.expect(t, "rolled-back 0, rolled-back 0, rolled-back 0")
}

func TestARegionThatIsCutOffBlocksTheEndAndItsAbortWins(t *testing.T) {
	f := newFederation(false, "v2")
	f.run(5, holds, members...)
	f.run(10, passes, "b", "c")
	f.run(10, passes, "a")
	f.expect(t, "running 10, running 10, running 10")
	f.decide("a", 0, fails)
	f.expect(t, "rolled-back 0, running 10, running 10")
	f.run(1, passes, members...)
	f.expect(t, "rolled-back 0, rolled-back 0, rolled-back 0")
}

func TestARegionThatWasLeftOutFollowsTheOthers(t *testing.T) {
	f := newFederation(false, "v2")
	f.run(5, holds, members...)
	f.decide("a", 0, fails)
	if err := f.command("b", Command{Verb: Promote, Without: members}); err == nil {
		t.Error("every region was left out")
	}
	f.must(t, "b", Command{Verb: Promote, Without: []string{"a"}})
	f.run(10, passes, "b", "c")
	f.expect(t, "rolled-back 0, finished 100, finished 100")
	f.run(1, passes, members...)
	f.expect(t, "finished 100, finished 100, finished 100")
}

func TestARegionCannotAbortAfterItsFinalVote(t *testing.T) {
	f := newFederation(false, "v2")
	f.run(5, holds, members...)
	f.must(t, "a", Command{Verb: Promote, Full: true})
	f.run(5, holds, "a", "b")
	f.decide("a", 0, fails)
	if err := f.command("a", Command{Verb: Abort}); err == nil || !strings.Contains(err.Error(), "has not voted: c") {
		t.Errorf("expected a refusal that names c, found %v", err)
	}
	f.expect(t, "finishing 10, finishing 10, running 10")
	f.must(t, "c", Command{Verb: Abort})
	f.run(1, holds, members...)
	f.expect(t, "aborted 0, aborted 0, aborted 0")
}

// randomEvent lets a region decide, receive an old or a new ballot, or obey an operator.
func (f *federation) randomEvent(random *rand.Rand, cutOff string, overrides bool) {
	region, other := members[random.IntN(3)], members[random.IntN(3)]
	rollout := random.IntN(len(f.rollouts))
	switch n := random.IntN(200); {
	case n < 90:
		key := (ballotKey{f.rollouts[rollout].ID, other})
		if region != cutOff && other != cutOff {
			f.received[region][key] += random.IntN(len(f.written[key]) - f.received[region][key] + 1)
		}
	case n < 190:
		f.decide(region, rollout, passes)
	case n < 191:
		f.decide(region, rollout, fails)
	case n < 192 && f.view(region).Ballot(other).Final != nil:
		_ = f.command(region, Command{Verb: Abort}) // a refusal is one of the outcomes
	case n < 196:
		_ = f.command(region, Command{Verb: Promote, Full: n == 195})
	case overrides:
		_ = f.command(region, Command{Verb: Promote, Without: []string{other}})
	}
}

func TestNoRegionEndsOnAVersionThatAnotherRolledBack(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	outcomes := map[canary.State]int{}
	for seed := range uint64(400) {
		random := rand.New(rand.NewPCG(seed, 0))
		overrides := seed%2 == 0
		f := newFederation(seed%3 == 0, []string{"v2", "v3"}[:1+seed%5/4]...)
		ended, cutOff := map[string]canary.State{}, ""
		for i := range 300 {
			if i%30 == 0 {
				cutOff = append([]string{"", ""}, members...)[random.IntN(5)]
			}
			f.randomEvent(random, cutOff, overrides)
			for _, region := range members {
				state := f.view(region).State
				if ended[region] == canary.Finished && state != canary.Finished && len(f.rollouts) == 1 {
					t.Fatalf("seed %d: %s went from finished to %s", seed, region, state)
				}
				if state.Ended() && ended[region] == "" {
					ended[region] = state
				}
			}
		}
		f.run(20, passes, members...)
		outcomes[f.view("a").State]++
		f.checkAgreement(t, seed, ended)
	}
	if outcomes[canary.Finished] < 40 || outcomes[canary.RolledBack] < 40 || outcomes[canary.Aborted] == 0 || outcomes[canary.Refused] == 0 {
		t.Errorf("the runs do not cover every outcome: %v", outcomes)
	}
}

// checkAgreement checks a healed federation. ended has the first end that each region saw.
func (f *federation) checkAgreement(t *testing.T, seed uint64, ended map[string]canary.State) {
	t.Helper()
	for _, region := range members {
		h := f.history(region)
		v := h.Rollouts[0]
		rolledBack := ended[region] != "" && ended[region] != canary.Finished
		switch {
		case h.Active != f.history("a").Active:
			t.Fatalf("seed %d: %s uses %v, and a uses %v", seed, region, h.Active, f.history("a").Active)
		case v.State == canary.Finished && rolledBack && !slices.Contains(v.Without, region):
			t.Fatalf("seed %d: the rollout finished although %s, which no operator left out, had ended it as %s", seed, region, ended[region])
		case !v.State.Ended() && len(v.Without) < len(members):
			t.Fatalf("seed %d: the rollout is still %s in %s: %+v", seed, v.State, region, v.Ballots)
		case len(h.Rollouts) == 2 && v.State == canary.Finished && h.Rollouts[1].State == canary.Finished && len(v.Without) == 0:
			t.Fatalf("seed %d: two competing rollouts finished", seed)
		}
	}
}
