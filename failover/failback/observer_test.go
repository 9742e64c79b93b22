package failback

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/persistent"
)

var (
	start    = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	checkout = catalog.ServiceName{Namespace: "shop", Name: "checkout"}
	eastA    = catalog.Locality{Region: "east", Zone: "a"}
)

func minute(n int) time.Time { return start.Add(time.Duration(n) * time.Minute) }

// seenFromWest returns the conditions of three regions.
func seenFromWest(east, north catalog.Reach) *catalog.Conditions {
	return &catalog.Conditions{
		Region:   "west",
		Isolated: east == catalog.Out && north == catalog.Out,
		Reach:    map[string]catalog.Reach{"west": catalog.Reachable, "east": east, "north": north},
	}
}

func inEastA(health ...catalog.Health) *catalog.Service {
	set := &catalog.EndpointSet{}
	for range health {
		set.Endpoints = append(set.Endpoints, catalog.Endpoint{Zone: "a"})
	}
	return &catalog.Service{Name: checkout, Backends: []catalog.Backend{{Region: "east", Set: set, Health: health}}}
}

// podsInEastA returns the service that a catalog makes of one pod, given the health that its cluster publishes.
func podsInEastA(t *testing.T, health catalog.Health) *catalog.Service {
	set := &catalog.EndpointSet{
		SetKey: catalog.SetKey{Cluster: "east-1", Service: checkout}, Source: "kube",
		Endpoints: []catalog.Endpoint{{ID: "pod", Zone: "a", Health: health}},
	}
	c := catalog.New("east", "east")
	records := []catalog.Record{{Cluster: &catalog.Cluster{Name: "east-1"}}, {Set: set}}
	if err := c.Reset(catalog.Snapshot{Region: "east", Version: catalog.Version{Epoch: 1, Seq: 1}, Records: records}, start); err != nil {
		t.Fatal(err)
	}
	return c.Service(checkout)
}

func TestObserverRecordsTheFailuresOfAZone(t *testing.T) {
	up, down, gone := inEastA(catalog.Healthy, catalog.Unhealthy), inEastA(catalog.Unhealthy), inEastA()
	uncounted := podsInEastA(t, catalog.Unknown)
	failing := inEastA(catalog.Healthy)
	failing.Breakers = map[string]*catalog.BreakerDecision{"west": {Breakers: []catalog.Breaker{{Locality: eastA, State: catalog.BreakerOpen}}}}
	for _, tt := range []struct {
		name string
		// steps are the service in each minute.
		steps             []*catalog.Service
		failed, recovered time.Time
	}{
		{"it fails", []*catalog.Service{up, down, down}, minute(1), time.Time{}},
		{"it recovers", []*catalog.Service{up, down, up, up}, minute(1), minute(2)},
		{"it fails again", []*catalog.Service{up, down, up, down, up}, minute(3), minute(4)},
		{"its pods are replaced", []*catalog.Service{up, down, gone, down, up}, minute(1), minute(4)},
		{"it fails before the leader starts", []*catalog.Service{down, up}, minute(0), minute(1)},
		{"its breaker opens", []*catalog.Service{up, failing, up}, minute(1), minute(2)},
		{"it is scaled to zero, and starts again", []*catalog.Service{up, gone, down, up}, minute(1), minute(3)},
		{"it is new, and starts", []*catalog.Service{gone, down, up}, time.Time{}, time.Time{}},
		{"its last pod stops, and the next one starts", []*catalog.Service{up, uncounted, up}, time.Time{}, time.Time{}},
		{"it drains", []*catalog.Service{up, inEastA(catalog.Draining), up}, time.Time{}, time.Time{}},
	} {
		o := newObserver(catalog.FailureRecord{})
		for i, s := range tt.steps {
			o.observeService(s, seenFromWest(catalog.Reachable, catalog.Reachable), minute(i))
		}
		var want []catalog.Failure
		if !tt.failed.IsZero() {
			want = []catalog.Failure{{Locality: eastA, Service: checkout, Failed: tt.failed, Recovered: tt.recovered}}
		}
		if got := o.record().Failures; len(got)+len(want) > 0 && !cmp.Equal(want, got) {
			t.Errorf("%s: %s", tt.name, cmp.Diff(want, got))
		}
	}
}

func TestObserverRecordsTheOutageOfARegionOnce(t *testing.T) {
	o := newObserver(catalog.FailureRecord{})
	out := seenFromWest(catalog.Out, catalog.Reachable)
	o.observeRegions(out, minute(0))
	o.observeService(inEastA(catalog.Unhealthy), out, minute(0))
	o = newObserver(o.record()) // another replica becomes the leader
	o.observeRegions(seenFromWest(catalog.Reachable, catalog.ControlPlaneLost), minute(1))
	want := []catalog.Failure{{Locality: catalog.Locality{Region: "east"}, Failed: minute(0), Recovered: minute(1)}}
	if diff := cmp.Diff(want, o.record().Failures); diff != "" {
		t.Error(diff)
	}
	o.forgetEnded(minute(2), func(catalog.Failure) bool { return false })
	if got := o.record().Failures; len(got) > 0 {
		t.Errorf("got %v, although nothing is held any more", got)
	}
}

// east is the primary and west its standby. The region east is out from minute 0, and returns in minute 2.
func TestObserverMarksAPrimaryThatTheStandbyHasReplaced(t *testing.T) {
	policy := catalog.Policy{
		RegionOrder: []string{"east", "west"}, FixedOrder: new(true),
		Failback: &catalog.Failback{Manual: true}, PanicThresholdPercent: new(uint32(0)),
	}
	const up, down = catalog.Healthy, catalog.Unhealthy
	for name, tt := range map[string]struct {
		// primary and standby are the health in each minute.
		primary, standby []catalog.Health
		want             bool
	}{
		"it is never promoted":  {[]catalog.Health{up, up, up, up}, []catalog.Health{down, down, down, down}, false},
		"it is promoted":        {[]catalog.Health{up, up, up, up}, []catalog.Health{down, up, up, up}, true},
		"it fails later":        {[]catalog.Health{up, up, up, up}, []catalog.Health{down, up, down, down}, true},
		"the old one flaps too": {[]catalog.Health{up, up, up, down, up}, []catalog.Health{down, up, down, down, down}, true},
	} {
		o := newObserver(catalog.FailureRecord{})
		for i := range tt.standby {
			cond := seenFromWest(catalog.Reachable, catalog.Reachable)
			if i < 2 {
				cond.Reach["east"] = catalog.Out
			}
			cond.Policies = persistent.Of(map[string]catalog.Policy{checkout.String(): policy})
			s := inEastA(tt.primary[i])
			s.Backends = append(s.Backends, inEastA(tt.standby[i]).Backends[0])
			s.Backends[1].Region = "west"
			for _, f := range o.record().Failures {
				s.Holds = append(s.Holds, catalog.Hold{Failure: f, SeenBy: "west"})
			}
			o.observeRegions(cond, minute(i))
			o.observeService(s, cond, minute(i))
		}
		replaced := map[string]bool{}
		for _, f := range o.record().Failures {
			replaced[f.Region] = replaced[f.Region] || f.Replaced && f.Service == checkout
		}
		if replaced["east"] != tt.want || replaced["west"] {
			t.Errorf("%s: got the replaced regions %v, want east %t and west false", name, replaced, tt.want)
		}
	}
}

func TestObserverDoesNotBlameOthersForItsIsolation(t *testing.T) {
	o := newObserver(catalog.FailureRecord{})
	o.observeRegions(seenFromWest(catalog.Out, catalog.Out), start)
	o.observeRegions(seenFromWest(catalog.Out, catalog.Reachable), start.Add(time.Second))
	if got := o.record().Failures; len(got) > 0 {
		t.Errorf("got %v", got)
	}
}

func TestRecordFitsAnObjectAndKeepsRegionsFirst(t *testing.T) {
	o := newObserver(catalog.FailureRecord{})
	long := strings.Repeat("x", 58)
	for i := range 1000 {
		o.note(catalog.ServiceName{Namespace: long, Name: fmt.Sprint(long, i)}, catalog.Locality{Region: long, Zone: long}, true, minute(0))
	}
	o.observeRegions(seenFromWest(catalog.Out, catalog.Reachable), minute(1))
	record := o.record()
	encoded, _ := json.Marshal(record)
	if !record.Incomplete || len(encoded) > catalog.MaxSpec || record.Failures[0].Region != "east" {
		t.Errorf("got %d bytes, incomplete %t, and first %v", len(encoded), record.Incomplete, record.Failures[0])
	}
}

func TestFlapCounterCountsRecentOutages(t *testing.T) {
	const up, silent, out = catalog.Reachable, catalog.Silent, catalog.Out
	var c flapCounter
	for i, reach := range [][2]catalog.Reach{{out, up}, {up, up}, {silent, up}, {out, silent}, {out, up}, {up, up}, {out, out}, {out, up}, {up, up}, {out, up}} {
		c.step(seenFromWest(reach[0], reach[1]), minute(i))
	}
	want := map[string][]time.Time{"east": {minute(3), minute(9)}, "west": {minute(6)}, "north": nil}
	if diff := cmp.Diff(want, c.outages()); diff != "" {
		t.Error(diff)
	}
}

// Outages that are too short for a verdict show only in the detours.
func TestCheckReportsAPathThatFlaps(t *testing.T) {
	cond := &catalog.Conditions{Region: "west", Reach: map[string]catalog.Reach{"west": 0, "east": 0, "north": 0}}
	cond.Detours = map[string]catalog.Detour{"east": {Around: true, Flapping: true}, "north": {Around: true}}
	var c flapCounter
	c.step(cond, start)
	problems := (&Snapshot{Outages: c.outages()}).checkFlaps(&feature.Facts{Region: "west", Conditions: cond, Now: start})
	if len(problems) != 1 || problems[0].Code != codeRegionFlapping || !slices.Equal(problems[0].Affects.Regions, []string{"east"}) {
		t.Errorf("got %+v, want only that east flaps", problems)
	}
}

// A machine that dies loses its lease, so its endpoint is removed and never unhealthy.
func TestObserverRecordsAZoneWhoseEndpointsAreRemoved(t *testing.T) {
	serviceIn := func(source string, zones ...string) *catalog.Service {
		b := catalog.Backend{Region: "east", Set: &catalog.EndpointSet{Source: source}}
		for _, zone := range zones {
			b.Set.Endpoints = append(b.Set.Endpoints, catalog.Endpoint{Zone: zone})
			b.Health = append(b.Health, catalog.Healthy)
		}
		return &catalog.Service{Name: checkout, Backends: []catalog.Backend{b}}
	}
	for _, tt := range []struct {
		name          string
		before, after *catalog.Service
		wantHeld      bool
	}{
		{"the last machine of a region", serviceIn("machine", "a"), &catalog.Service{Name: checkout}, true},
		{"the last machine of a zone", serviceIn("machine", "a", "b"), serviceIn("machine", "b"), true},
		{"one machine of two in a zone", serviceIn("machine", "a", "a"), serviceIn("machine", "a"), false},
		{"the last pod of a region", serviceIn("kube", "a"), serviceIn("kube"), true},
		{"a pod that moves to another zone", serviceIn("kube", "a"), serviceIn("kube", "b"), false},
	} {
		o, cond := newObserver(catalog.FailureRecord{}), seenFromWest(catalog.Reachable, catalog.Reachable)
		o.observeService(tt.before, cond, start)
		o.observeService(tt.after, cond, minute(1))
		o.observeService(tt.after, cond, start.Add(48*time.Hour))
		if got := o.isFailing(checkout, eastA); got != tt.wantHeld {
			t.Errorf("%s: east/a has failed: %t, want %t", tt.name, got, tt.wantHeld)
		}
	}
}

func TestObserverRecordsNoPause(t *testing.T) {
	o := newObserver(catalog.FailureRecord{})
	cond := seenFromWest(catalog.Reachable, catalog.Reachable)
	paused := inEastA(catalog.Degraded)
	paused.Backends[0].Set.Source = catalog.SourceFile
	paused.Backends[0] = paused.Backends[0].Probed([]catalog.Health{catalog.Unhealthy}) // as a catalog shows it
	o.observeService(inEastA(catalog.Healthy), cond, minute(0))
	o.observeService(paused, cond, minute(1))
	if got := o.record().Failures; len(got) > 0 {
		t.Errorf("one refusal has started a hold: %v", got)
	}
}
