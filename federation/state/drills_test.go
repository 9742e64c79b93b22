package state

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/federation/catalog"
)

// newDrillFixture returns a fixture whose region understands drills.
func newDrillFixture(t *testing.T) *fixture {
	fx := newFixture(t)
	f := foundUSWest()
	f.Replica.MaxProtocol = Protocol
	fx.accept(f)
	return fx
}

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
	if !(&change{State: f.s}).readSpec(drillKey(id), &d) {
		f.t.Fatalf("there is no drill %s", id)
	}
	return d
}

func (f *fixture) ballot(id string) (b catalog.Ballot) {
	f.t.Helper()
	c := &change{State: f.s}
	if !c.readSpec(c.ballotKey(id), &b) {
		f.t.Fatalf("there is no ballot for drill %s", id)
	}
	return b
}

func grant(d catalog.Drill) *CastBallot {
	return &CastBallot{Drill: d.ID, Scope: d.Scope, Granted: true}
}

func TestStartDrillCastsLocalVote(t *testing.T) {
	f := newDrillFixture(t)
	d := drillOf("west", "us-west")
	d.State, d.Outcome, d.Begun = catalog.DrillRunning, catalog.OutcomeSucceeded, testTime // StartDrill must ignore these fields
	_, delta := f.accept(&StartDrill{Drill: d})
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
	f.refuse(&StartDrill{Drill: d}, ErrConflict)
	f.refuse(&StartDrill{Drill: drillOf("other", "us-west", "checkout")}, ErrConflict)
	f.refuse(&StartDrill{Drill: drillOf("foreign", "eu-central")}, ErrInvalid)
	if _, _, err := f.do(&StartDrill{Drill: drillOf("other", "us-west")}); !strings.Contains(fmt.Sprint(err), "drill west") {
		t.Fatalf("the refusal does not name the other drill: %v", err)
	}
}

func TestCastBallotGrantsOneOfOverlappingDrills(t *testing.T) {
	f := newDrillFixture(t)
	shop, bank, all := drillOf("a", "eu-central", "shop"), drillOf("b", "eu-central", "bank"), drillOf("c", "eu-central")
	f.accept(grant(shop))
	f.accept(grant(bank)) // another service
	f.refuse(grant(all), ErrConflict)
	f.accept(&CastBallot{Drill: "c", Scope: all.Scope, Reason: "a and b are under way"})
	f.accept(&MarkBallot{Drill: "a", Release: true})
	f.accept(&MarkBallot{Drill: "b", Release: true})
	f.accept(grant(all))
	if f.ballot("c").Granted {
		t.Fatal("a vote that was cast was changed")
	}
	all.ID = "d"
	f.accept(grant(all))
	if !f.ballot("d").Granted {
		t.Fatal("released votes still stand in the way")
	}
}

func TestStartDrillPreemptsScheduledDrill(t *testing.T) {
	f := newDrillFixture(t)
	practice := drillOf("practice-1", "us-west")
	practice.Schedule = "practice"
	f.accept(&StartDrill{Drill: practice})
	again := drillOf("practice-2", "us-west")
	again.Schedule = "practice"
	f.refuse(&StartDrill{Drill: again}, ErrConflict)
	f.accept(&StartDrill{Drill: drillOf("mine", "us-west")})
	old := f.ballot("practice-1")
	if !old.Released || old.End == nil || old.End.Outcome != catalog.OutcomeInterrupted || !strings.Contains(old.End.Reason, "mine") {
		t.Fatalf("got %+v, want the scheduled drill to be released, and interrupted by the drill mine", old)
	}
	if !f.ballot("mine").Granted {
		t.Fatal("no vote for the operator's drill")
	}
}

func TestStartDrillRecordsFailure(t *testing.T) {
	f := newDrillFixture(t)
	f.accept(&StartDrill{Drill: drillOf("running", "us-west")})
	f.accept(&StartDrill{Drill: drillOf("nightly", "us-west"), Failed: "shop/checkout would have nothing left"})
	d := f.drill("nightly")
	if d.State != catalog.DrillEnded || d.Outcome != catalog.OutcomeFailed || d.Detail == "" || !d.Ended.Equal(testTime) {
		t.Fatalf("got %+v, want a drill that has failed now, with the reason", d)
	}
	if f.s.Object((&change{State: f.s}).ballotKey("nightly")) != nil {
		t.Fatal("it has a vote")
	}
}

func TestAdvanceDrillOnlyMovesForward(t *testing.T) {
	f := newDrillFixture(t)
	f.refuse(&AdvanceDrill{ID: "d", State: catalog.DrillRunning}, ErrNotFound)
	f.accept(&StartDrill{Drill: drillOf("d", "us-west")})
	f.now = f.now.Add(time.Second)
	f.accept(&AdvanceDrill{ID: "d", State: catalog.DrillRunning, Begun: f.now})
	version := f.s.Version()
	f.accept(&AdvanceDrill{ID: "d", State: catalog.DrillRunning, Begun: f.now.Add(time.Hour)})
	if f.s.Version() != version || !f.drill("d").Begun.Equal(f.now) {
		t.Fatal("a repeated update changed the ballot")
	}
	f.accept(&AdvanceDrill{ID: "d", State: catalog.DrillEnded, Outcome: catalog.OutcomeStopped, Detail: "by op", Ended: f.now})
	f.accept(&AdvanceDrill{ID: "d", State: catalog.DrillRunning, Begun: f.now})
	if d := f.drill("d"); d.State != catalog.DrillEnded || d.Outcome != catalog.OutcomeStopped || d.Begun.IsZero() {
		t.Fatalf("got %+v, want the drill to stay stopped and keep its start time", d)
	}
}

func TestAdvanceDrillRejectsLateStart(t *testing.T) {
	f := newDrillFixture(t)
	f.accept(&StartDrill{Drill: drillOf("d", "us-west")})
	f.now = f.now.Add(catalog.VoteWindow + startGrace + time.Second)
	f.refuse(&AdvanceDrill{ID: "d", State: catalog.DrillRunning, Begun: f.now}, ErrConflict)
	f.accept(&AdvanceDrill{ID: "d", State: catalog.DrillEnded, Outcome: catalog.OutcomeRefused, Ended: f.now})
}

func TestMarkBallotIsMonotonic(t *testing.T) {
	f := newDrillFixture(t)
	f.refuse(&MarkBallot{Drill: "d", Elapsed: catalog.Duration(time.Second)}, ErrNotFound)
	f.accept(&StartDrill{Drill: drillOf("d", "us-west")})
	ack := &catalog.PhaseAck{Phase: catalog.PhaseHold, At: testTime}
	f.accept(&MarkBallot{Drill: "d", Elapsed: catalog.Duration(20 * time.Second), Ack: ack})
	f.accept(&MarkBallot{Drill: "d", Elapsed: catalog.Duration(10 * time.Second), Ack: &catalog.PhaseAck{Phase: catalog.PhaseHold, At: testTime.Add(time.Hour)}})
	f.accept(&MarkBallot{Drill: "d", Extend: catalog.Duration(time.Minute)})
	f.accept(&MarkBallot{Drill: "d", Extend: catalog.Duration(time.Minute)})
	b := f.ballot("d")
	if time.Duration(b.Elapsed) != 20*time.Second || len(b.Acks) != 1 || !b.Acks[0].At.Equal(testTime) || time.Duration(b.Extended) != 2*time.Minute {
		t.Fatalf("got %+v, want the longest elapsed time, the first acknowledgement and the sum of the extensions", b)
	}
	f.refuse(&MarkBallot{Drill: "d", Extend: catalog.Duration(23*time.Hour + 58*time.Minute)}, ErrInvalid) // 24h1m in all, over the limit
	first := &catalog.DrillEnd{Outcome: catalog.OutcomeAborted, Reason: "first", At: testTime}
	f.accept(&MarkBallot{Drill: "d", End: first})
	f.accept(&MarkBallot{Drill: "d", End: &catalog.DrillEnd{Outcome: catalog.OutcomeStopped, Reason: "second", At: testTime}})
	if b = f.ballot("d"); b.End == nil || b.End.Reason != "first" {
		t.Fatalf("%+v", b.End)
	}
	f.refuse(&MarkBallot{Drill: "d", Extend: catalog.Duration(time.Minute)}, ErrConflict)
	version := f.s.Version()
	f.accept(&MarkBallot{Drill: "d", Elapsed: catalog.Duration(time.Second)})
	if f.s.Version() != version {
		t.Fatal("saying the same again was published")
	}
}

// An isolation drill may take at most ten minutes, including its extensions.
func TestMarkBallotLimitsExtensionOfIsolation(t *testing.T) {
	f := newDrillFixture(t)
	d := drillOf("d", "us-west")
	d.Kind, d.Shape.Hold = catalog.DrillIsolate, catalog.Duration(9*time.Minute)
	f.accept(&StartDrill{Drill: d})
	f.accept(&MarkBallot{Drill: "d", Extend: catalog.Duration(time.Minute)})
	f.refuse(&MarkBallot{Drill: "d", Extend: catalog.Duration(time.Second)}, ErrInvalid)
}

func TestMarkBallotEndsDrillWithoutVote(t *testing.T) {
	f := newDrillFixture(t)
	f.accept(&MarkBallot{Drill: "elsewhere", End: &catalog.DrillEnd{Outcome: catalog.OutcomeStopped, Reason: "enough", Actor: "op", At: testTime}})
	if b := f.ballot("elsewhere"); b.Granted || b.End == nil {
		t.Fatalf("got %+v, want a request to end without a vote", b)
	}
	f.accept(grant(drillOf("elsewhere", "eu-central")))
	if f.ballot("elsewhere").Granted {
		t.Fatal("a region granted what it wants to end")
	}
	f.accept(&StartDrill{Drill: drillOf("d", "us-west")})
	f.accept(&AdvanceDrill{ID: "d", State: catalog.DrillEnded, Outcome: catalog.OutcomeRefused, Ended: testTime})
	f.refuse(&MarkBallot{Drill: "d", End: &catalog.DrillEnd{Outcome: catalog.OutcomeStopped, Reason: "late", At: testTime}}, ErrConflict)
}

// A restored region may have forgotten its earlier votes, so it neither starts nor grants a drill. It can still end one.
func TestRestoredRegionDoesNotVote(t *testing.T) {
	f := newDrillFixture(t)
	f.s.about.ObjectsSuspect = true
	f.refuse(&StartDrill{Drill: drillOf("d", "us-west")}, ErrConflict)
	f.refuse(grant(drillOf("e", "eu-central")), ErrConflict)
	f.accept(&MarkBallot{Drill: "e", End: &catalog.DrillEnd{Outcome: catalog.OutcomeStopped, Reason: "enough", At: testTime}})
}

func TestDrillsAreRefusedWithOlderReplica(t *testing.T) {
	f := newDrillFixture(t)
	b := replica("b", "west-1")
	f.accept(&AdmitReplica{b})
	for _, cmd := range []Command{&StartDrill{Drill: drillOf("d", "us-west")}, grant(drillOf("e", "eu-central"))} {
		f.refuse(cmd, ErrProtocol)
	}
	if _, _, err := f.do(&StartDrill{Drill: drillOf("d", "us-west")}); !strings.Contains(fmt.Sprint(err), "oldest replica") {
		t.Fatalf("the refusal does not say why: %v", err)
	}
	b.MaxProtocol = Protocol
	f.accept(&UpdateReplica{b})
	f.accept(&StartDrill{Drill: drillOf("d", "us-west")})
}

// The clock steps back by far more than MaxClockSkew. The request to end is still accepted, and gets a newer version.
func TestDrillEndsDespiteClockSkew(t *testing.T) {
	f := newDrillFixture(t)
	f.accept(&StartDrill{Drill: drillOf("d", "us-west")})
	before := f.s.Object((&change{State: f.s}).ballotKey("d")).Version
	f.now = f.now.Add(-time.Hour)
	f.accept(&MarkBallot{Drill: "d", End: &catalog.DrillEnd{Outcome: catalog.OutcomeStopped, Reason: "enough", At: f.now}})
	if after := f.s.Object((&change{State: f.s}).ballotKey("d")).Version; after.Compare(before) <= 0 {
		t.Fatalf("%v does not follow %v", after, before)
	}
}

func TestDrillAuditOmitsProgress(t *testing.T) {
	f := newDrillFixture(t)
	start := f.s.auditSeq
	d := drillOf("d", "us-west")
	d.Forced, d.Reason = true, "practice"
	f.accept(&StartDrill{Drill: d})
	f.accept(&MarkBallot{Drill: "d", Elapsed: 1})
	f.accept(&MarkBallot{Drill: "d", Extend: catalog.Duration(time.Minute), End: &catalog.DrillEnd{Outcome: catalog.OutcomeStopped, Reason: "enough", At: f.now}})
	f.accept(&MarkBallot{Drill: "d", Release: true})
	f.accept(&AdvanceDrill{ID: "d", State: catalog.DrillEnded, Outcome: catalog.OutcomeStopped, Detail: "enough", Ended: f.now})
	var got []AuditEntry
	for _, e := range f.s.Audit(int(f.s.auditSeq - start)) {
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

func samples(n int) *PutSamples {
	return &PutSamples{Samples: catalog.DrillSamples{Drill: "d", Region: "us-west", Start: testTime, Step: catalog.Duration(time.Second), Buckets: make([]catalog.SampleBucket, n)}}
}

func TestSamplesAreBounded(t *testing.T) {
	f := newDrillFixture(t)
	f.accept(samples(catalog.MaxSampleBuckets))
	foreign := samples(1)
	foreign.Samples.Region = "eu-central"
	f.refuse(foreign, ErrInvalid)
}

func TestDrillCommandValidation(t *testing.T) {
	long, short := drillOf("d", "us-west"), drillOf("d", "us-west")
	long.Shape.Hold, short.Shape.Hold = catalog.Duration(25*time.Hour), 0
	fat := samples(1)
	fat.Samples.Buckets[0].Named = map[string]uint64{strings.Repeat("x", catalog.MaxSpec): 1}
	for name, cmd := range map[string]Command{
		"too long": &StartDrill{Drill: long}, "too short": &StartDrill{Drill: short},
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
		"backwards":                &MarkBallot{Drill: "d", Elapsed: -1},
		"shorter":                  &MarkBallot{Drill: "d", Extend: -1},
		"no buckets":               samples(0), "too many buckets": samples(catalog.MaxSampleBuckets + 1), "fat buckets": fat,
	} {
		if _, err := NewEnvelope(Meta{ID: "x"}, cmd); !errors.Is(err, ErrInvalid) {
			t.Errorf("%s: got %v, want ErrInvalid", name, err)
		}
	}
}
