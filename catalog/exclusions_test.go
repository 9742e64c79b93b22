package catalog

import (
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog/policy/traffic"
)

func evacuationRecord(e ScopedEvacuation) Record {
	return jsonRecord(string(KindScopedEvacuation), e.Scope.Key(KindScopedEvacuation).Name, e)
}

func evacuatedShare(c *Catalog) (share uint32) {
	for _, e := range c.Service(checkout).Evacuations {
		share += e.Share
	}
	return share
}

// The evacuation takes half of the traffic (500,000 parts per million). Its ramp, hold and return last a minute each, and the ramp
// starts with the first of 20 steps.
func TestScopedEvacuationFollowsItsShape(t *testing.T) {
	const minute = Duration(time.Minute)
	// sharesAt are the expected shares, by the time since the catalog has read the evacuation.
	for name, tt := range map[string]struct {
		started  time.Time
		from     uint32 // the share at which the ramp starts
		sharesAt map[time.Duration]uint32
	}{
		// The first step is 500,000 / 20. The ramp is half done at 30 s, and the return at 150 s.
		"from the start": {t0, 0, map[time.Duration]uint32{
			0: 25_000, 30 * time.Second: 250_000, 90 * time.Second: 500_000, 150 * time.Second: 250_000, 3 * time.Minute: 0}},
		// The share falls from 900,000 to the target, and is halfway there at 30 s.
		"from an earlier share":            {t0, 900_000, map[time.Duration]uint32{30 * time.Second: 700_000, time.Minute: 500_000}},
		"a replica starts during the ramp": {t0.Add(-30 * time.Second), 0, map[time.Duration]uint32{0: 250_000, 150 * time.Second: 0}},
		// A start in the future counts as the time when the catalog read the evacuation.
		"the writer's clock is ahead": {t0.Add(time.Hour), 0, map[time.Duration]uint32{time.Minute: 500_000, 3 * time.Minute: 0}},
	} {
		c := New("west", "west")
		e := ScopedEvacuation{
			Scope:   Scope{Region: "west"},
			Target:  500_000,
			From:    tt.from,
			Started: tt.started,
			Shape:   Shape{minute, minute, minute},
		}
		_ = resetWest(c, firstSeq, namedSet("w1", checkout, asExported), evacuationRecord(e))
		for elapsed := time.Duration(0); elapsed <= 3*time.Minute; elapsed += 30 * time.Second {
			c.Advance(t0.Add(elapsed))
			if want, listed := tt.sharesAt[elapsed]; listed && evacuatedShare(c) != want {
				t.Errorf("%s: after %s, got the share %d, want %d", name, elapsed, evacuatedShare(c), want)
			}
			c.SetSigners(nil) // reads all objects again, which must not restart it
		}
	}
}

// An evacuation of one service advances along its ramp. Watchers must see a change of that service alone, and none of the conditions.
func TestScopedEvacuationChangesOnlyItsServices(t *testing.T) {
	c := New("west", "west")
	e := ScopedEvacuation{
		Scope:   Scope{Region: "west", Service: checkout},
		Target:  1_000_000,
		Started: t0,
		Shape:   Shape{Ramp: Duration(time.Minute)},
	}
	_ = resetWest(c, firstSeq, namedSet("w1", checkout, asExported), namedSet("w1", canaryName, asExported), evacuationRecord(e))
	w := c.Watch()
	defer w.Close()
	w.Take()
	c.Advance(t0.Add(30 * time.Second))
	if ch := w.Take(); ch.Conditions || !slices.Equal(ch.Services, []ServiceName{checkout}) {
		t.Errorf("got the changes %+v, want only %s", ch, checkout)
	}
}

// A user creates an evacuation in the namespace shop of cluster w1. It applies only if it names a service of that namespace which
// w1 may export, is not forced, and lasts at most a day.
func TestClusterEvacuationIsLimitedToItsNamespace(t *testing.T) {
	for _, tt := range []struct {
		name    string
		change  func(*ScopedEvacuation)
		others  []Record
		applies bool
	}{
		{name: "its own service", change: func(*ScopedEvacuation) {}, applies: true},
		{name: "another namespace", change: func(e *ScopedEvacuation) { e.Scope.Service.Namespace = "bank" }, applies: false},
		{name: "all services", change: func(e *ScopedEvacuation) { e.Scope.Service = ServiceName{} }, applies: false},
		{name: "forced", change: func(e *ScopedEvacuation) { e.Forced = true }, applies: false},
		{name: "too long", change: func(e *ScopedEvacuation) { e.Shape.Hold = Duration(25 * time.Hour) }, applies: false},
		{
			name:    "an export rule refuses the cluster",
			change:  func(*ScopedEvacuation) {},
			others:  []Record{jsonRecord(string(KindExportRule), "shop", map[string][]string{"services": {"shop/*"}, "clusters": {"w2"}})},
			applies: false,
		},
	} {
		e := ScopedEvacuation{
			Scope:   Scope{Region: "west", Service: checkout},
			Target:  1_000_000,
			Started: t0,
			Shape:   Shape{Hold: Duration(time.Hour)},
		}
		tt.change(&e)
		c := New("west", "west")
		copied := jsonRecord(string(KindClusterEvacuation), "w1/shop/work", traffic.FromCluster[ScopedEvacuation]{Spec: e})
		_ = resetWest(c, firstSeq, append(tt.others, namedSet("w1", checkout, asExported), copied)...)
		if got := len(c.ScopedEvacuations()) == 1; got != tt.applies {
			t.Errorf("%s: it applies: got %t, want %t", tt.name, got, tt.applies)
		}
	}
}

// A hold keeps traffic from returning after a failure. heldNow is checked a second before the delay of ten minutes ends, and
// heldLater when it ends.
func TestHoldLastsAsThePolicySays(t *testing.T) {
	failed := t0.Add(-time.Minute)
	delayed, manual := &Failback{After: new(Duration(10 * time.Minute))}, &Failback{Manual: true}
	// release is an operator's order to end the holds of the failures that began no later than through.
	release := func(through time.Time) []Record {
		r := FailbackRelease{Scope: Scope{Region: "west"}, Through: map[string]time.Time{"west": through}}
		return []Record{jsonRecord(string(KindFailbackRelease), "west", r)}
	}
	for _, tt := range []struct {
		name               string
		failback           *Failback
		recovered          time.Time
		others             []Record
		heldNow, heldLater bool
	}{
		{name: "no failback", recovered: t0, heldLater: false},
		{name: "a delay", failback: delayed, recovered: t0, heldNow: true, heldLater: false},
		// The locality has not recovered, so the delay has not begun.
		{name: "a delay before the recovery", failback: delayed, recovered: time.Time{}, heldNow: true, heldLater: true},
		{name: "manual", failback: manual, recovered: t0, heldNow: true, heldLater: true},
		{name: "released", failback: manual, recovered: t0, others: release(failed), heldLater: false},
		{
			name:      "an earlier failure was released",
			failback:  manual,
			recovered: t0,
			others:    release(failed.Add(-time.Second)),
			heldNow:   true,
			heldLater: true,
		},
	} {
		c := New("west", "west")
		record := FailureRecord{Failures: []Failure{{Locality: Locality{Region: "west"}, Failed: failed, Recovered: tt.recovered}}}
		_ = resetWest(c, firstSeq, append(tt.others, namedSet("w1", checkout, asExported), jsonRecord(string(KindFailures), "west", record),
			jsonRecord(string(KindPolicy), DefaultPolicy, Policy{Failback: tt.failback}))...)
		c.Advance(t0.Add(10*time.Minute - time.Second))
		now := len(c.Service(checkout).Holds) > 0
		c.Advance(t0.Add(10 * time.Minute))
		if later := len(c.Service(checkout).Holds) > 0; now != tt.heldNow || later != tt.heldLater {
			t.Errorf("%s: got held %t and then %t, want %t and %t", tt.name, now, later, tt.heldNow, tt.heldLater)
		}
	}
}

// A hold keeps traffic from returning to a locality that failed. It applies to the clients of all regions only if most other regions
// saw the failure. West is one of three regions, so both east and north must have seen it. West's own report is ignored.
func TestShareHoldsNeedsMostOfTheOtherRegions(t *testing.T) {
	seenBy := func(regions ...string) (holds []Hold) {
		for _, region := range regions {
			holds = append(holds, Hold{Failure: Failure{Locality: Locality{Region: "west"}}, SeenBy: region})
		}
		return holds
	}
	const regions = 3
	for _, tt := range []struct {
		holds      []Hold
		everywhere bool
	}{
		{seenBy("east", "north"), true},
		{seenBy("east", "west"), false},
	} {
		shareHolds(tt.holds, regions)
		if tt.holds[0].Everywhere != tt.everywhere {
			t.Errorf("got %+v, want Everywhere = %t", tt.holds, tt.everywhere)
		}
	}
}
