package state

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
)

// drillOf returns a one-minute evacuation of eu-central, or of one service there. region is the coordinator.
func drillOf(id, region string, service ...string) catalog.Drill {
	d := catalog.Drill{
		ID: id, Kind: catalog.DrillEvacuate, Region: region, Actor: "op",
		Scope: catalog.Scope{Region: "eu-central"}, Shape: catalog.Shape{Hold: catalog.Duration(time.Minute)},
	}
	if len(service) > 0 {
		d.Scope.Service = catalog.ServiceName{Namespace: "shop", Name: service[0]}
	}
	return d
}

func (f *fixture) drill(id string) (d catalog.Drill) {
	f.t.Helper()
	if !(&change{State: f.state}).readSpec(drillKey(id), &d) {
		f.t.Fatalf("there is no drill %s", id)
	}
	return d
}

func (f *fixture) ballot(id string) (b catalog.Ballot) {
	f.t.Helper()
	c := &change{State: f.state}
	if !c.readSpec(c.ballotKey(id), &b) {
		f.t.Fatalf("there is no ballot for drill %s", id)
	}
	return b
}

func (f *fixture) ballotKey(id string) catalog.ObjectKey {
	return (&change{State: f.state}).ballotKey(id)
}

func grant(d catalog.Drill) *CastBallot {
	return &CastBallot{Drill: d.ID, Scope: d.Scope, Granted: true}
}

// Starting a drill in us-west, the fixture's region, also stores that region's vote for it. The same ID, an overlapping scope
// and another coordinator are then refused.
func TestStartDrillCastsLocalVote(t *testing.T) {
	f := newUpgradedFixture(t)
	// drillOf takes the ID and the coordinator. The scope is all of eu-central.
	d := drillOf("west", "us-west")
	// StartDrill must ignore these three fields.
	d.State = catalog.DrillRunning
	d.Outcome = catalog.OutcomeSucceeded
	d.Begun = testTime
	_, delta := f.mustApply(&StartDrill{Drill: d})
	if len(delta.Upserts) != 2 {
		t.Fatalf("expected the drill and the vote in one delta, found %d records", len(delta.Upserts))
	}
	got, vote := f.drill("west"), f.ballot("west")
	if got.State != catalog.DrillPending || got.Outcome != "" || !got.Begun.IsZero() || !got.Created.Equal(testTime) {
		t.Fatalf("got %+v, want a pending drill that was created now", got)
	}
	if !vote.Granted || vote.Region != "us-west" || vote.Scope != d.Scope {
		t.Fatalf("got %+v, want a granted vote of us-west for the drill's scope", vote)
	}
	f.mustRefuse(&StartDrill{Drill: d}, ErrConflict)
	f.mustRefuse(&StartDrill{Drill: drillOf("other", "us-west", "checkout")}, ErrConflict) // one service within that scope
	f.mustRefuse(&StartDrill{Drill: drillOf("foreign", "eu-central")}, ErrInvalid)
	if _, _, err := f.do(&StartDrill{Drill: drillOf("other", "us-west")}); !strings.Contains(fmt.Sprint(err), "drill west") {
		t.Fatalf("the refusal does not name the other drill: %v", err)
	}
}

// Drills a and b evacuate different services, so both get the vote. Drill c covers the whole region and overlaps them. Its
// refusal is final, but once a and b are released, a new drill d with the same scope gets the vote.
func TestCastBallotGrantsOneOfOverlappingDrills(t *testing.T) {
	f := newUpgradedFixture(t)
	shop, bank, all := drillOf("a", "eu-central", "shop"), drillOf("b", "eu-central", "bank"), drillOf("c", "eu-central")
	f.mustApply(grant(shop))
	f.mustApply(grant(bank)) // another service
	f.mustRefuse(grant(all), ErrConflict)
	f.mustApply(&CastBallot{Drill: "c", Scope: all.Scope, Reason: "a and b are under way"})
	f.mustApply(&MarkBallot{Drill: "a", Release: true})
	f.mustApply(&MarkBallot{Drill: "b", Release: true})
	f.mustApply(grant(all))
	if f.ballot("c").Granted {
		t.Fatal("a vote that was cast was changed")
	}
	all.ID = "d"
	f.mustApply(grant(all))
	if !f.ballot("d").Granted {
		t.Fatal("drill d was not granted, although the overlapping votes are released")
	}
}

// All three drills have the same scope. A second scheduled drill is refused, but an operator's drill interrupts the scheduled
// one.
func TestStartDrillPreemptsScheduledDrill(t *testing.T) {
	f := newUpgradedFixture(t)
	practice := drillOf("practice-1", "us-west")
	practice.Schedule = "practice"
	f.mustApply(&StartDrill{Drill: practice})
	again := drillOf("practice-2", "us-west")
	again.Schedule = "practice"
	f.mustRefuse(&StartDrill{Drill: again}, ErrConflict)
	f.mustApply(&StartDrill{Drill: drillOf("mine", "us-west")})
	old := f.ballot("practice-1")
	if !old.Released || old.End == nil || old.End.Outcome != catalog.OutcomeInterrupted || !strings.Contains(old.End.Reason, "mine") {
		t.Fatalf("got %+v, want the scheduled drill to be released, and interrupted by the drill mine", old)
	}
	if !f.ballot("mine").Granted {
		t.Fatal("no vote for the operator's drill")
	}
}

// A drill that could not start is stored as failed. It gets no vote, so it does not conflict with the overlapping drill
// "running".
func TestStartDrillRecordsFailure(t *testing.T) {
	f := newUpgradedFixture(t)
	f.mustApply(&StartDrill{Drill: drillOf("running", "us-west")})
	f.mustApply(&StartDrill{Drill: drillOf("nightly", "us-west"), Failed: "shop/checkout would have nothing left"})
	d := f.drill("nightly")
	if d.State != catalog.DrillEnded || d.Outcome != catalog.OutcomeFailed || d.Detail == "" || !d.Ended.Equal(testTime) {
		t.Fatalf("got %+v, want a drill that has failed now, with the reason", d)
	}
	if f.state.Object(f.ballotKey("nightly")) != nil {
		t.Fatal("the failed drill has a ballot, want none")
	}
}

// A drill goes from pending to running to ended. A command for its current or an earlier state succeeds, and changes nothing.
func TestAdvanceDrillOnlyMovesForward(t *testing.T) {
	f := newUpgradedFixture(t)
	f.mustRefuse(&AdvanceDrill{ID: "d", State: catalog.DrillRunning}, ErrNotFound)
	f.mustApply(&StartDrill{Drill: drillOf("d", "us-west")})
	f.now = f.now.Add(time.Second)
	f.mustApply(&AdvanceDrill{ID: "d", State: catalog.DrillRunning, Begun: f.now})
	version := f.state.Version()
	f.mustApply(&AdvanceDrill{ID: "d", State: catalog.DrillRunning, Begun: f.now.Add(time.Hour)})
	if f.state.Version() != version || !f.drill("d").Begun.Equal(f.now) {
		t.Fatal("a repeated update changed the drill")
	}
	f.mustApply(&AdvanceDrill{ID: "d", State: catalog.DrillEnded, Outcome: catalog.OutcomeStopped, Detail: "by op", Ended: f.now})
	f.mustApply(&AdvanceDrill{ID: "d", State: catalog.DrillRunning, Begun: f.now})
	if d := f.drill("d"); d.State != catalog.DrillEnded || d.Outcome != catalog.OutcomeStopped || d.Begun.IsZero() {
		t.Fatalf("got %+v, want the drill to stay stopped and keep its start time", d)
	}
}

// Regions hold their votes only for a limited time. After it, a pending drill can no longer start, but it can still end.
func TestAdvanceDrillRejectsLateStart(t *testing.T) {
	f := newUpgradedFixture(t)
	f.mustApply(&StartDrill{Drill: drillOf("d", "us-west")})
	f.now = f.now.Add(catalog.VoteWindow + startGrace + time.Second)
	f.mustRefuse(&AdvanceDrill{ID: "d", State: catalog.DrillRunning, Begun: f.now}, ErrConflict)
	f.mustApply(&AdvanceDrill{ID: "d", State: catalog.DrillEnded, Outcome: catalog.OutcomeRefused, Ended: f.now})
}

// Updates of a ballot never undo each other: the longest elapsed time, a phase's first acknowledgement and the first request to
// end stay, and extensions add up.
func TestMarkBallotIsMonotonic(t *testing.T) {
	f := newUpgradedFixture(t)
	f.mustRefuse(&MarkBallot{Drill: "d", Elapsed: catalog.Duration(time.Second)}, ErrNotFound)
	f.mustApply(&StartDrill{Drill: drillOf("d", "us-west")})
	ack := &catalog.PhaseAck{Phase: catalog.PhaseHold, At: testTime}
	f.mustApply(&MarkBallot{Drill: "d", Elapsed: catalog.Duration(20 * time.Second), Ack: ack})
	laterAck := &catalog.PhaseAck{Phase: catalog.PhaseHold, At: testTime.Add(time.Hour)}
	f.mustApply(&MarkBallot{Drill: "d", Elapsed: catalog.Duration(10 * time.Second), Ack: laterAck})
	f.mustApply(&MarkBallot{Drill: "d", Extend: catalog.Duration(time.Minute)})
	f.mustApply(&MarkBallot{Drill: "d", Extend: catalog.Duration(time.Minute)})
	b := f.ballot("d")
	if got := time.Duration(b.Elapsed); got != 20*time.Second {
		t.Errorf("elapsed time: got %v, want %v", got, 20*time.Second)
	}
	if got := time.Duration(b.Extended); got != 2*time.Minute {
		t.Errorf("sum of the extensions: got %v, want %v", got, 2*time.Minute)
	}
	if len(b.Acks) != 1 || !b.Acks[0].At.Equal(testTime) {
		t.Errorf("got %+v, want only the first acknowledgement", b.Acks)
	}
	// With the drill's own minute and the two extensions, this makes 24h1m. The limit is a day.
	f.mustRefuse(&MarkBallot{Drill: "d", Extend: catalog.Duration(23*time.Hour + 58*time.Minute)}, ErrInvalid)
	first := &catalog.DrillEnd{Outcome: catalog.OutcomeAborted, Reason: "first", At: testTime}
	f.mustApply(&MarkBallot{Drill: "d", End: first})
	f.mustApply(&MarkBallot{Drill: "d", End: &catalog.DrillEnd{Outcome: catalog.OutcomeStopped, Reason: "second", At: testTime}})
	if b = f.ballot("d"); b.End == nil || b.End.Reason != "first" {
		t.Fatalf("got %+v, want the first request to end", b.End)
	}
	// A drill that is ending cannot be extended.
	f.mustRefuse(&MarkBallot{Drill: "d", Extend: catalog.Duration(time.Minute)}, ErrConflict)
	version := f.state.Version()
	f.mustApply(&MarkBallot{Drill: "d", Elapsed: catalog.Duration(time.Second)})
	if f.state.Version() != version {
		t.Fatal("an update that changes nothing made a new version")
	}
}

// An isolation drill may take at most ten minutes, including its extensions.
func TestMarkBallotLimitsExtensionOfIsolation(t *testing.T) {
	f := newUpgradedFixture(t)
	d := drillOf("d", "us-west")
	d.Kind, d.Shape.Hold = catalog.DrillIsolate, catalog.Duration(9*time.Minute)
	f.mustApply(&StartDrill{Drill: d})
	f.mustApply(&MarkBallot{Drill: "d", Extend: catalog.Duration(time.Minute)})
	f.mustRefuse(&MarkBallot{Drill: "d", Extend: catalog.Duration(time.Second)}, ErrInvalid)
}

// A region can ask to end a drill that it has not voted on, and then never grants it. It cannot end a drill that is over.
func TestMarkBallotEndsDrillWithoutVote(t *testing.T) {
	f := newUpgradedFixture(t)
	f.mustApply(&MarkBallot{
		Drill: "elsewhere",
		End:   &catalog.DrillEnd{Outcome: catalog.OutcomeStopped, Reason: "enough", Actor: "op", At: testTime},
	})
	if b := f.ballot("elsewhere"); b.Granted || b.End == nil {
		t.Fatalf("got %+v, want a request to end without a vote", b)
	}
	f.mustApply(grant(drillOf("elsewhere", "eu-central")))
	if f.ballot("elsewhere").Granted {
		t.Fatal("a region granted what it wants to end")
	}
	f.mustApply(&StartDrill{Drill: drillOf("d", "us-west")})
	f.mustApply(&AdvanceDrill{ID: "d", State: catalog.DrillEnded, Outcome: catalog.OutcomeRefused, Ended: testTime})
	f.mustRefuse(&MarkBallot{
		Drill: "d",
		End:   &catalog.DrillEnd{Outcome: catalog.OutcomeStopped, Reason: "late", At: testTime},
	}, ErrConflict)
}

// A restored region may have forgotten its earlier votes, so it neither starts nor grants a drill. It can still end one.
func TestRestoredRegionDoesNotVote(t *testing.T) {
	f := newUpgradedFixture(t)
	// A restore from a backup sets this mark.
	f.state.about.ObjectsSuspect = true
	f.mustRefuse(&StartDrill{Drill: drillOf("d", "us-west")}, ErrConflict)
	f.mustRefuse(grant(drillOf("e", "eu-central")), ErrConflict)
	f.mustApply(&MarkBallot{Drill: "e", End: &catalog.DrillEnd{Outcome: catalog.OutcomeStopped, Reason: "enough", At: testTime}})
}

// A region can neither start a drill nor vote for one until all its replicas support drills.
func TestDrillsAreRefusedWithOlderReplica(t *testing.T) {
	f := newUpgradedFixture(t)
	b := replica("b", "west-1") // supports only protocol 1
	f.mustApply(&AdmitReplica{b})
	for _, cmd := range []Command{&StartDrill{Drill: drillOf("d", "us-west")}, grant(drillOf("e", "eu-central"))} {
		f.mustRefuse(cmd, ErrProtocol)
	}
	if _, _, err := f.do(&StartDrill{Drill: drillOf("d", "us-west")}); !strings.Contains(fmt.Sprint(err), "oldest replica") {
		t.Fatalf("the refusal does not say why: %v", err)
	}

	// Replica b is upgraded.
	b.MaxProtocol = Protocol
	f.mustApply(&UpdateReplica{b})
	f.mustApply(&StartDrill{Drill: drillOf("d", "us-west")})
}

// The clock steps back by far more than MaxClockSkew. The request to end is still accepted, and gets a newer version.
func TestDrillEndsDespiteClockSkew(t *testing.T) {
	f := newUpgradedFixture(t)
	f.mustApply(&StartDrill{Drill: drillOf("d", "us-west")})
	before := f.state.Object(f.ballotKey("d")).Version
	f.now = f.now.Add(-time.Hour)
	f.mustApply(&MarkBallot{Drill: "d", End: &catalog.DrillEnd{Outcome: catalog.OutcomeStopped, Reason: "enough", At: f.now}})
	if after := f.state.Object(f.ballotKey("d")).Version; after.Compare(before) <= 0 {
		t.Fatalf("%v does not follow %v", after, before)
	}
}

// Of the five commands, the two that only record elapsed time or release the vote get no audit entry.
func TestDrillAuditOmitsProgress(t *testing.T) {
	f := newUpgradedFixture(t)
	start := f.state.auditSeq
	d := drillOf("d", "us-west") // us-west coordinates a one-minute evacuation of eu-central
	d.Forced, d.Reason = true, "practice"
	f.mustApply(&StartDrill{Drill: d})
	f.mustApply(&MarkBallot{Drill: "d", Elapsed: 1})
	f.mustApply(&MarkBallot{
		Drill:  "d",
		Extend: catalog.Duration(time.Minute),
		End:    &catalog.DrillEnd{Outcome: catalog.OutcomeStopped, Reason: "enough", At: f.now},
	})
	f.mustApply(&MarkBallot{Drill: "d", Release: true})
	f.mustApply(&AdvanceDrill{ID: "d", State: catalog.DrillEnded, Outcome: catalog.OutcomeStopped, Detail: "enough", Ended: f.now})
	var got []AuditEntry
	for _, e := range f.state.Audit(int(f.state.auditSeq - start)) {
		got = append(got, AuditEntry{Action: e.Action, Target: e.Target, Detail: e.Detail})
	}
	want := []AuditEntry{
		{Action: "start-drill", Target: "drill/d", Detail: "evacuate eu-central for 1m0s, forced: practice"},
		{Action: "mark-ballot", Target: "drill/d", Detail: "extended by 1m0s, to end, stopped: enough"},
		{Action: "advance-drill", Target: "drill/d", Detail: "ended: stopped: enough"},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("audit entries (-want +got):\n%s", diff)
	}
}

// samples returns a command with n empty buckets of region us-west.
func samples(n int) *PutSamples {
	return &PutSamples{
		Samples: catalog.DrillSamples{
			Drill:   "d",
			Region:  "us-west",
			Start:   testTime,
			Step:    catalog.Duration(time.Second),
			Buckets: make([]catalog.SampleBucket, n),
		},
	}
}

// A region may store up to MaxSampleBuckets of a drill's samples, and only under its own name, here us-west.
func TestSamplesAreBounded(t *testing.T) {
	f := newUpgradedFixture(t)
	f.mustApply(samples(catalog.MaxSampleBuckets))
	foreign := samples(1)
	foreign.Samples.Region = "eu-central"
	f.mustRefuse(foreign, ErrInvalid)
}

// Each command has one defect. A drill must last longer than zero, and at most a day. It has an outcome exactly if it has ended, and a
// vote has a reason exactly if it is a refusal. samples(n) stores n buckets of a drill's measurements.
func TestDrillCommandValidation(t *testing.T) {
	long, short := drillOf("d", "us-west"), drillOf("d", "us-west")
	long.Shape.Hold, short.Shape.Hold = catalog.Duration(25*time.Hour), 0
	fat := samples(1)
	fat.Samples.Buckets[0].Named = map[string]uint64{strings.Repeat("x", catalog.MaxSpec): 1}
	for name, cmd := range map[string]Command{
		"too long":                 &StartDrill{Drill: long},
		"too short":                &StartDrill{Drill: short},
		"no id":                    &StartDrill{Drill: drillOf("", "us-west")},
		"failure too long":         &StartDrill{Drill: drillOf("d", "us-west"), Failed: strings.Repeat("x", maxDrillDetail+1)},
		"no such state":            &AdvanceDrill{ID: "d", State: "paused"},
		"no outcome":               &AdvanceDrill{ID: "d", State: catalog.DrillEnded},
		"outcome while running":    &AdvanceDrill{ID: "d", State: catalog.DrillRunning, Outcome: catalog.OutcomeStopped},
		"refused without a reason": &CastBallot{Drill: "d", Scope: catalog.Scope{Region: "a"}},
		"granted with a reason":    &CastBallot{Drill: "d", Scope: catalog.Scope{Region: "a"}, Granted: true, Reason: "x"},
		"no scope":                 &CastBallot{Drill: "d", Granted: true},
		"no such phase":            &MarkBallot{Drill: "d", Ack: &catalog.PhaseAck{Phase: "later"}},
		"end without a reason":     &MarkBallot{Drill: "d", End: &catalog.DrillEnd{Outcome: catalog.OutcomeStopped}},
		"negative elapsed time":    &MarkBallot{Drill: "d", Elapsed: -1},
		"negative extension":       &MarkBallot{Drill: "d", Extend: -1},
		"no buckets":               samples(0),
		"too many buckets":         samples(catalog.MaxSampleBuckets + 1),
		"oversized bucket":         fat,
	} {
		if _, err := NewEnvelope(Meta{ID: "x"}, cmd); !errors.Is(err, ErrInvalid) {
			t.Errorf("%s: got %v, want ErrInvalid", name, err)
		}
	}
}
