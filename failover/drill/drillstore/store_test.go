package drillstore

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// oneMinuteDrill returns a drill that started at noon, ramps for 10 s and lasts one minute.
func oneMinuteDrill() catalog.Drill {
	return catalog.Drill{
		ID: "d", Kind: catalog.DrillEvacuate, Scope: catalog.Scope{Region: "us-west"}, Region: "us-west",
		Created: noon, State: catalog.DrillRunning, Begun: noon,
		Shape: catalog.Shape{Ramp: catalog.Duration(10 * time.Second), Hold: catalog.Duration(50 * time.Second)},
	}
}

// A pending drill counts as refused after 90 s: 15 s for the vote, 15 s for its result to arrive, and the drill's own minute. A
// replica that learns of a running drill late also uses the wall clock, but subtracts 300 s (clockSkew), by which clocks may differ.
//
// A replica derives a drill's state from the coordinator's record, the regions' ballots and its own timer. The drill was created at
// noon, ramps for 10 s and holds for 50 s. Each case views it twice: at seen, which starts the timer, and at the time of the check.
func TestViewDrill(t *testing.T) {
	sec := func(n int) time.Time { return noon.Add(time.Duration(n) * time.Second) }
	state := func(s catalog.DrillState) catalog.Drill {
		d := oneMinuteDrill()
		d.State = s
		if s == catalog.DrillPending {
			d.Begun = time.Time{}
		}
		return d
	}
	end := func(at int, region string, o catalog.DrillOutcome) catalog.Ballot {
		return catalog.Ballot{Drill: "d", Region: region, End: &catalog.DrillEnd{Outcome: o, Reason: "said " + region, At: sec(at)}}
	}
	progress := func(n int) catalog.Ballot {
		return catalog.Ballot{Drill: "d", Region: "eu", Granted: true, Elapsed: catalog.Duration(n) * catalog.Duration(time.Second)}
	}
	for _, tt := range []struct {
		name    string
		drill   catalog.Drill
		ballots []catalog.Ballot
		seen    int // when the replica first saw the drill, in seconds after noon
		at      int // the current time, in seconds after noon

		// The expected view, with elapsed in seconds.
		state   catalog.DrillState
		phase   catalog.DrillPhase
		elapsed int
		outcome catalog.DrillOutcome
	}{
		{
			name:    "pending",
			drill:   state(catalog.DrillPending),
			seen:    0,
			at:      14,
			state:   catalog.DrillPending,
			phase:   catalog.PhasePending,
			elapsed: 0,
			outcome: "",
		},
		{
			name:    "pending, and no decision arrives",
			drill:   state(catalog.DrillPending),
			seen:    0,
			at:      90, // VoteWindow, voteGrace and the drill's length
			state:   catalog.DrillEnded,
			phase:   catalog.PhaseOver,
			elapsed: 0,
			outcome: catalog.OutcomeRefused,
		},
		{
			name:    "pending, found in an old cache",
			drill:   state(catalog.DrillPending),
			seen:    4000,
			at:      4000,
			state:   catalog.DrillEnded,
			phase:   catalog.PhaseOver,
			elapsed: 0,
			outcome: catalog.OutcomeRefused,
		},
		{
			name:    "pending and stopped",
			drill:   state(catalog.DrillPending),
			ballots: []catalog.Ballot{end(3, "eu", catalog.OutcomeStopped)},
			seen:    0,
			at:      4,
			state:   catalog.DrillEnded,
			phase:   catalog.PhaseOver,
			elapsed: 0,
			outcome: catalog.OutcomeStopped,
		},
		{name: "ramping", drill: state(catalog.DrillRunning), seen: 0, at: 5, state: catalog.DrillRunning, phase: catalog.PhaseRamp, elapsed: 5},
		{name: "holding", drill: state(catalog.DrillRunning), seen: 0, at: 10, state: catalog.DrillRunning, phase: catalog.PhaseHold, elapsed: 10},
		{
			name:    "the local timer ends a running drill",
			drill:   state(catalog.DrillRunning),
			seen:    0,
			at:      60,
			state:   catalog.DrillEnded,
			phase:   catalog.PhaseOver,
			elapsed: 60,
			outcome: catalog.OutcomeSucceeded,
		},
		{
			name:    "a late replica continues from recorded progress",
			drill:   state(catalog.DrillRunning),
			ballots: []catalog.Ballot{progress(40)},
			seen:    50,
			at:      55,
			state:   catalog.DrillRunning,
			phase:   catalog.PhaseHold,
			elapsed: 45, // 40 s recorded, and 5 s since it was seen
			outcome: "",
		},
		{
			name:    "without recorded progress the wall clock applies",
			drill:   state(catalog.DrillRunning),
			seen:    340,
			at:      340,
			state:   catalog.DrillRunning,
			phase:   catalog.PhaseHold,
			elapsed: 40, // 340 s minus the tolerated clockSkew
			outcome: "",
		},
		{
			name:    "found in an old cache",
			drill:   state(catalog.DrillRunning),
			seen:    4000,
			at:      4000,
			state:   catalog.DrillEnded,
			phase:   catalog.PhaseOver,
			elapsed: 60,
			outcome: catalog.OutcomeSucceeded,
		},
		{
			name:    "the furthest progress of any region applies",
			drill:   state(catalog.DrillRunning),
			ballots: []catalog.Ballot{progress(57)},
			seen:    9,
			at:      10,
			state:   catalog.DrillRunning,
			phase:   catalog.PhaseHold,
			elapsed: 58, // 57 s recorded, and 1 s since it was seen
			outcome: "",
		},
		{
			name:    "extended",
			drill:   state(catalog.DrillRunning),
			ballots: []catalog.Ballot{{Drill: "d", Region: "eu", Extended: catalog.Duration(time.Minute)}},
			seen:    0,
			at:      100,
			state:   catalog.DrillRunning,
			phase:   catalog.PhaseHold,
			elapsed: 100,
			outcome: "",
		},
		{
			name:    "the earliest end counts",
			drill:   state(catalog.DrillRunning),
			ballots: []catalog.Ballot{end(9, "asia", catalog.OutcomeAborted), end(8, "eu", catalog.OutcomeStopped)},
			seen:    0,
			at:      10,
			state:   catalog.DrillEnded,
			phase:   catalog.PhaseOver,
			elapsed: 10,                     // the timer runs until the coordinator records the end
			outcome: catalog.OutcomeStopped, // eu's end at 8 s precedes asia's at 9 s
		},
		{
			name:    "ended by its coordinator",
			drill:   state(catalog.DrillEnded),
			ballots: []catalog.Ballot{progress(20)},
			seen:    0,
			at:      10,
			state:   catalog.DrillEnded,
			phase:   catalog.PhaseOver,
			elapsed: 20, // the timer no longer runs, so only the recorded progress counts
			outcome: "",
		},
	} {
		var clock drillTimer
		viewDrill(tt.drill, tt.ballots, &clock, sec(tt.seen), sec(tt.seen))
		v := viewDrill(tt.drill, tt.ballots, &clock, sec(tt.at), sec(tt.at))
		if v.State != tt.state || v.Phase != tt.phase || v.Elapsed != time.Duration(tt.elapsed)*time.Second || v.Outcome != tt.outcome {
			t.Errorf("%s: expected %s, %s after %ds, %q; found %s, %s after %s, %q", tt.name,
				tt.state, tt.phase, tt.elapsed, tt.outcome, v.State, v.Phase, v.Elapsed, v.Outcome)
		}
		if v.Recorded != tt.drill.State {
			t.Errorf("%s: expected the recorded state %s, found %s", tt.name, tt.drill.State, v.Recorded)
		}
	}
}

// The replica's timer ends the drill after its minute. An extension that arrives a second later must not restart the drill.
func TestViewDrillIgnoresExtensionAfterEnd(t *testing.T) {
	var clock drillTimer
	d := oneMinuteDrill()
	viewDrill(d, nil, &clock, noon, noon)
	viewDrill(d, nil, &clock, noon.Add(time.Minute), noon.Add(time.Minute))
	late := []catalog.Ballot{{Drill: "d", Region: "eu", Extended: catalog.Duration(time.Hour)}}
	if v := viewDrill(d, late, &clock, noon.Add(61*time.Second), noon.Add(61*time.Second)); v.Phase != catalog.PhaseOver || v.Share() != 0 {
		t.Fatalf("got %+v, want the drill to stay over and move no traffic", v)
	}
}

// Two regions each add 40 s to nine minutes, which together exceeds the ten minutes of MaxIsolate.
func TestDrillExtensionsAreLimited(t *testing.T) {
	d := oneMinuteDrill()
	d.Kind = catalog.DrillIsolate
	d.Shape = catalog.Shape{Hold: catalog.Duration(9 * time.Minute)}
	both := []catalog.Ballot{{Extended: catalog.Duration(40 * time.Second)}, {Extended: catalog.Duration(40 * time.Second)}}
	if got := extended(d, both).Length(); got != catalog.MaxIsolate {
		t.Fatalf("expected %s, found %s", catalog.MaxIsolate, got)
	}
}

// writtenRecord is an object as its region wrote it.
func writtenRecord(kind catalog.ObjectKind, name, region string, generation uint64, spec any) catalog.Record {
	raw, err := json.Marshal(spec)
	if err != nil {
		panic(err)
	}
	return catalog.Record{
		Object: &catalog.Object{
			ObjectKey: catalog.ObjectKey{Kind: kind, Name: name}, Spec: raw, Version: catalog.ObjectVersion{Generation: generation, Region: region},
		},
	}
}

// publish replaces all records of a region.
func publish(t *testing.T, c *catalog.Catalog, region string, seq uint64, now time.Time, records ...catalog.Record) {
	t.Helper()
	if err := c.Reset(catalog.Snapshot{Region: region, Version: catalog.Version{Epoch: 1, Seq: seq}, Records: records}, now); err != nil {
		t.Fatal(err)
	}
}

// The drill ramps for 10 s and ends after a minute. Tick must update the share of moved traffic (in parts per million), and rebuild
// the conditions only when the drill's effect changes.
func TestConditionsFollowTheShapeOfARunningDrill(t *testing.T) {
	const seq, generation = 1, 1
	c := NewCatalog("eu", "us-west")
	watch := c.Watch()
	defer watch.Close()
	publish(t, c, "us-west", seq, noon, writtenRecord(catalog.KindDrill, "d", "us-west", generation, oneMinuteDrill()))
	share := func() uint32 {
		if drills := c.Conditions().Drills; len(drills) > 0 {
			return drills[0].Share
		}
		return 0
	}
	watch.Take()
	rebuilt := 0
	for _, step := range []struct {
		at   time.Duration
		want uint32
	}{
		{0, 50_000}, // unchanged: a drill starts with one step of 5 %
		{time.Second, 100_000},
		{5 * time.Second, 500_000},
		{10 * time.Second, 1_000_000},
		{59 * time.Second, 1_000_000}, // unchanged
		{time.Minute, 0},
	} {
		c.Tick(noon.Add(step.at))
		if share() != step.want {
			t.Errorf("after %s: expected a share of %d, found %d", step.at, step.want, share())
		}
		if watch.Take().Conditions {
			rebuilt++
		}
	}
	if rebuilt != 4 {
		t.Errorf("expected the watch to be woken by each of 4 changes, found %d", rebuilt)
	}
	before := c.Conditions()
	c.Tick(noon.Add(time.Hour))
	if c.Conditions() != before {
		t.Error("a tick without a drill rebuilt the conditions")
	}
}

// us-west coordinates a drill, and asia stops it in its ballot. A replica in eu must end the drill without waiting for us-west.
func TestDrillEndsWhenAnyRegionAborts(t *testing.T) {
	const seq, generation = 1, 1
	c := NewCatalog("eu", "us-west")
	publish(t, c, "us-west", seq, noon, writtenRecord(catalog.KindDrill, "d", "us-west", generation, oneMinuteDrill()))
	c.Tick(noon.Add(time.Second))
	publish(t, c, "asia", seq, noon.Add(2*time.Second),
		writtenRecord(catalog.KindBallot, "d@asia", "asia", generation,
			catalog.Ballot{Drill: "d", Region: "asia", End: &catalog.DrillEnd{Outcome: catalog.OutcomeStopped, Reason: "enough", At: noon}}))
	if got := c.Conditions().Drills; len(got) != 0 {
		t.Fatalf("still in force: %+v", got)
	}
	v, ok := c.Drill("d")
	if !ok || v.Ballot("asia") == nil || v.Ballot("eu") != nil {
		t.Fatalf("got %+v, want the drill with a ballot of asia and none of eu", v)
	}
	if v.State != catalog.DrillEnded || v.Recorded != catalog.DrillRunning || v.End == nil {
		t.Fatalf("got %+v, want the ballot of asia to end the drill although its coordinator still records it as running", v)
	}
}

// Only the first record is valid. The others are a drill that its coordinator did not write, a drill that is too long, a ballot of
// eu that asia wrote, and a ballot that is not JSON.
func TestDrillObjectsRequireTheNamedWriter(t *testing.T) {
	const seq, generation = 1, 1
	c := NewCatalog("eu", "us-west")
	other := oneMinuteDrill()
	other.ID = "other"
	long := oneMinuteDrill()
	long.ID = "long"
	long.Shape.Hold = catalog.Duration(1000 * time.Hour)
	publish(t, c, "us-west", seq, noon,
		writtenRecord(catalog.KindDrill, "d", "us-west", generation, oneMinuteDrill()),
		writtenRecord(catalog.KindDrill, "other", "asia", generation, other),
		writtenRecord(catalog.KindDrill, "long", "us-west", generation, long),
		writtenRecord(catalog.KindBallot, "d@eu", "asia", generation,
			catalog.Ballot{Drill: "d", Region: "eu", End: &catalog.DrillEnd{Outcome: catalog.OutcomeStopped, Reason: "forged"}}),
		catalog.Record{
			Object: &catalog.Object{
				ObjectKey: catalog.ObjectKey{Kind: catalog.KindBallot, Name: "d@us-west"},
				Spec:      []byte(`{`),
				Version:   catalog.ObjectVersion{Generation: 1, Region: "us-west"},
			},
		})
	drills := c.Drills()
	if len(drills) != 1 || drills[0].ID != "d" {
		t.Fatalf("got %+v, want only the drill d", drills)
	}
	if len(drills[0].Ballots) != 0 || drills[0].State != catalog.DrillRunning {
		t.Fatalf("got %+v, want it running and without ballots", drills[0])
	}
}

// The drill "d" isolates us-west for 30 s. Only that region's replicas get its ID in Conditions.CutOff, and no replica moves traffic.
func TestIsolationDrillCutsOffOnlyItsRegion(t *testing.T) {
	const seq, generation = 1, 1
	d := oneMinuteDrill()
	d.Kind = catalog.DrillIsolate
	d.Shape = catalog.Shape{Hold: catalog.Duration(30 * time.Second)}
	for region, want := range map[string]string{"us-west": "d", "eu": ""} {
		c := NewCatalog(region, "us-west")
		publish(t, c, "us-west", seq, noon, writtenRecord(catalog.KindDrill, "d", "us-west", generation, d))
		if got := c.Conditions(); got.CutOff != want || len(got.Drills) != 0 {
			t.Errorf("%s: expected %q and no traffic taken away, found %q and %v", region, want, got.CutOff, got.Drills)
		}
		c.Tick(noon.Add(31 * time.Second))
		if got := c.Conditions().CutOff; got != "" {
			t.Errorf("%s: still cut off after its end", region)
		}
	}
}

// The catalog returns the published samples, gates and schedules, except samples that us-west wrote in the name of eu.
func TestSamplesGatesAndSchedulesAreRead(t *testing.T) {
	const seq, generation = 1, 1
	c := NewCatalog("eu", "us-west")
	sample := catalog.DrillSamples{
		Drill: "d", Region: "us-west", Start: noon, Step: catalog.Duration(time.Second), Buckets: []catalog.SampleBucket{{Lookups: 3}},
	}
	forged := sample
	forged.Region = "eu"
	gate := catalog.Gate{Operators: []string{"ann"}}
	schedule := catalog.Schedule{Region: "eu", At: []string{"10:00"}}
	publish(t, c, "us-west", seq, noon,
		writtenRecord(catalog.KindDrillSamples, "d@us-west", "us-west", generation, sample),
		writtenRecord(catalog.KindDrillSamples, "d@eu", "us-west", generation, forged),
		writtenRecord(catalog.KindGate, "payments", "us-west", generation, gate),
		writtenRecord(catalog.KindSchedule, "nightly", "us-west", generation, schedule))
	if diff := cmp.Diff([]catalog.DrillSamples{sample}, Samples(c, "d")); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	if diff := cmp.Diff(map[string]catalog.Gate{"payments": gate}, Gates(c)); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	if diff := cmp.Diff(map[string]catalog.Schedule{"nightly": schedule}, Schedules(c)); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

// Times can arrive out of order: callers read the clock before they get the lock, and a ticker reports when it was due.
// The catalog receives the times 30 s, 10 s and 31 s. The step back must not make the drill count 20 s twice.
func TestDrillTimerIgnoresOutOfOrderTimes(t *testing.T) {
	const seq, generation = 1, 1
	for name, setTime := range map[string]func(*catalog.Catalog, time.Time){
		"Tick":            (*catalog.Catalog).Tick,
		"Advance":         (*catalog.Catalog).Advance,
		"ApplyHealth":     func(c *catalog.Catalog, at time.Time) { c.ApplyHealth(catalog.HealthDelta{}, at) },
		"SetReachability": func(c *catalog.Catalog, at time.Time) { c.SetReachability(catalog.Reachability{}, at) },
		"Reset":           func(c *catalog.Catalog, at time.Time) { publish(t, c, "asia", seq, at) },
		"Apply": func(c *catalog.Catalog, at time.Time) {
			if err := c.Apply(catalog.Delta{Region: "us-west", Version: catalog.Version{Epoch: 1, Seq: 2}}, at); err != nil {
				t.Fatal(err)
			}
		},
	} {
		c := NewCatalog("eu", "us-west")
		publish(t, c, "us-west", seq, noon, writtenRecord(catalog.KindDrill, "d", "us-west", generation, oneMinuteDrill()))
		c.Tick(noon.Add(30 * time.Second))
		setTime(c, noon.Add(10*time.Second))
		c.Drills() // updates the drill's timer
		c.Tick(noon.Add(31 * time.Second))
		if v, _ := c.Drill("d"); v.Elapsed != 31*time.Second {
			t.Errorf("%s: expected 31s of the drill to have elapsed, found %s", name, v.Elapsed)
		}
	}
}

// The drill fails 40 % of west's requests. Its ramp of 10 s starts at a twentieth of that, and it ends after 70 s.
func TestFaultFollowsTheShapeOfItsDrill(t *testing.T) {
	d := oneMinuteDrill()
	begun := noon
	d.Kind = catalog.DrillFault
	d.Scope = catalog.Scope{Region: "west", Service: catalog.ServiceName{Namespace: "shop", Name: "checkout"}}
	d.Shape.Hold = catalog.Duration(time.Minute)
	d.Fault = &traffic.Fault{Abort: &traffic.FaultAbort{HTTPStatus: 503, Percentage: 40}}
	var timer drillTimer // starts at the first call of viewDrill
	var noBallots []catalog.Ballot
	for _, step := range []struct {
		after        time.Duration
		region, want string
	}{
		{0, "west", "status 503 for 2% of the requests"},
		{5 * time.Second, "west", "status 503 for 20% of the requests"},
		{30 * time.Second, "west", "status 503 for 40% of the requests"},
		{30 * time.Second, "east", ""},
		{70 * time.Second, "west", ""},
	} {
		v := viewDrill(d, noBallots, &timer, begun.Add(step.after), begun.Add(step.after))
		cond := &catalog.Conditions{Region: step.region}
		noteFault(&v, cond)
		if got := cond.Faults[d.Scope.Service].Describe(); got != step.want || v.Share() != 0 {
			t.Errorf("after %s in %s: expected %q and no moved traffic, found %q and %d",
				step.after, step.region, step.want, got, v.Share())
		}
	}
}
