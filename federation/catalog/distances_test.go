package catalog

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

const ms = time.Millisecond

// distancesRecord returns the record with a region's round-trip times, given in milliseconds.
func distancesRecord(region string, rtt map[string]int) Record {
	d := Distances{RTT: map[string]Duration{}}
	for to, n := range rtt {
		d.RTT[to] = Duration(time.Duration(n) * ms)
	}
	return writtenRecord(KindDistances, region, region, 1, d)
}

// The catalog belongs to east, which has measured 50 ms to asia and 60 ms to west. Each case asks for the distances of a client
// region, and expects them together with the region that measured them.
func TestDistancesFromClientRegion(t *testing.T) {
	type roundTrips = map[string]time.Duration
	forged := distancesRecord("west", map[string]int{"asia": 1})
	forged.Object.Version = ObjectVersion{Generation: 9, Region: "asia"}
	unreadable := distancesRecord("west", nil)
	unreadable.Object.Spec = []byte(`{"rtt":{"asia":"near"}}`)
	for name, tt := range map[string]struct {
		records                  []Record
		clientRegion, measuredIn string
		want                     roundTrips
	}{
		"published":                              {[]Record{distancesRecord("west", map[string]int{"asia": 90, "east": 60})}, "west", "west", roundTrips{"asia": 90 * ms, "east": 60 * ms}},
		"unpublished uses the reverse direction": {[]Record{distancesRecord("west", map[string]int{"asia": 90}), distancesRecord("east", map[string]int{"asia": 70})}, "asia", "asia", roundTrips{"west": 90 * ms, "east": 70 * ms}},
		"the region's own measurement wins":      {[]Record{distancesRecord("west", map[string]int{"asia": 90}), distancesRecord("asia", map[string]int{"west": 95, "east": 70})}, "west", "west", roundTrips{"asia": 90 * ms}},
		"one that is new to the region":          {[]Record{distancesRecord("west", map[string]int{"asia": 90}), distancesRecord("new", map[string]int{"west": 30})}, "west", "west", roundTrips{"asia": 90 * ms, "new": 30 * ms}},
		"no data uses the local measurements":    {nil, "west", "east", roundTrips{"asia": 50 * ms, "west": 60 * ms}},
		"the own region, not published":          {nil, "east", "east", roundTrips{"asia": 50 * ms, "west": 60 * ms}},
		"the own region, in part":                {[]Record{distancesRecord("east", map[string]int{"asia": 55})}, "east", "east", roundTrips{"asia": 55 * ms, "west": 60 * ms}},
		"written by another region":              {[]Record{forged}, "west", "east", roundTrips{"asia": 50 * ms, "west": 60 * ms}},
		"unreadable":                             {[]Record{unreadable}, "west", "east", roundTrips{"asia": 50 * ms, "west": 60 * ms}},
		"out of bounds, and to itself":           {[]Record{distancesRecord("west", map[string]int{"asia": -1, "far": 61_000, "west": 5, "east": 60})}, "west", "west", roundTrips{"east": 60 * ms}},
	} {
		c := New("east", "east")
		c.SetReachability(Reachability{RTT: roundTrips{"asia": 50 * ms, "west": 60 * ms}}, time.Unix(1, 0))
		publish(t, c, "west", 1, time.Unix(1, 0), tt.records...)
		got, measuredIn := c.Conditions().DistancesFrom(tt.clientRegion)
		if diff := cmp.Diff(tt.want, got); diff != "" || measuredIn != tt.measuredIn {
			t.Errorf("%s: measured in %s, expected %s; (-want +got):\n%s", name, measuredIn, tt.measuredIn, diff)
		}
	}
}

func TestDistancesFollowWhatIsPublished(t *testing.T) {
	c := New("east", "east")
	for seq, n := range []int{90, 40} {
		r := distancesRecord("west", map[string]int{"asia": n})
		r.Object.Version.Generation = uint64(seq + 1)
		publish(t, c, "west", uint64(seq+1), time.Unix(1, 0), r)
		if got, _ := c.Conditions().DistancesFrom("west"); got["asia"] != time.Duration(n)*ms {
			t.Errorf("expected %d ms, found %v", n, got)
		}
	}
	publish(t, c, "west", 3, time.Unix(1, 0))
	if got := c.Conditions().Distances; len(got) != 0 {
		t.Errorf("expected nothing once it is withdrawn, found %v", got)
	}
}
