package catalog

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

const ms = time.Millisecond

// says returns the record with a region's round-trip times, given in milliseconds.
func says(region string, rtt map[string]int) Record {
	d := Distances{RTT: map[string]Duration{}}
	for to, n := range rtt {
		d.RTT[to] = Duration(time.Duration(n) * ms)
	}
	return published(KindDistances, region, region, 1, d)
}

func TestDistancesFromClientRegion(t *testing.T) {
	type ways = map[string]time.Duration
	forged := says("west", map[string]int{"asia": 1})
	forged.Object.Version = ObjectVersion{Generation: 9, Region: "asia"}
	unreadable := says("west", nil)
	unreadable.Object.Spec = []byte(`{"rtt":{"asia":"near"}}`)
	for name, tt := range map[string]struct {
		records  []Record
		from, by string
		want     ways
	}{
		"published":                      {[]Record{says("west", map[string]int{"asia": 90, "east": 60})}, "west", "west", ways{"asia": 90 * ms, "east": 60 * ms}},
		"not published, so the way back": {[]Record{says("west", map[string]int{"asia": 90}), says("east", map[string]int{"asia": 70})}, "asia", "asia", ways{"west": 90 * ms, "east": 70 * ms}},
		"both ways, and the own counts":  {[]Record{says("west", map[string]int{"asia": 90}), says("asia", map[string]int{"west": 95, "east": 70})}, "west", "west", ways{"asia": 90 * ms}},
		"one that is new to the region":  {[]Record{says("west", map[string]int{"asia": 90}), says("new", map[string]int{"west": 30})}, "west", "west", ways{"asia": 90 * ms, "new": 30 * ms}},
		"nothing: as measured here":      {nil, "west", "east", ways{"asia": 50 * ms, "west": 60 * ms}},
		"the own region, not published":  {nil, "east", "east", ways{"asia": 50 * ms, "west": 60 * ms}},
		"the own region, in part":        {[]Record{says("east", map[string]int{"asia": 55})}, "east", "east", ways{"asia": 55 * ms, "west": 60 * ms}},
		"written by another region":      {[]Record{forged}, "west", "east", ways{"asia": 50 * ms, "west": 60 * ms}},
		"unreadable":                     {[]Record{unreadable}, "west", "east", ways{"asia": 50 * ms, "west": 60 * ms}},
		"out of bounds, and to itself":   {[]Record{says("west", map[string]int{"asia": -1, "far": 61_000, "west": 5, "east": 60})}, "west", "west", ways{"east": 60 * ms}},
	} {
		c := New("east", "east")
		c.SetReachability(Reachability{RTT: ways{"asia": 50 * ms, "west": 60 * ms}}, time.Unix(1, 0))
		publish(t, c, "west", 1, time.Unix(1, 0), tt.records...)
		got, by := c.Conditions().DistancesFrom(tt.from)
		if diff := cmp.Diff(tt.want, got); diff != "" || by != tt.by {
			t.Errorf("%s: measured in %s, expected %s; (-want +got):\n%s", name, by, tt.by, diff)
		}
	}
}

func TestDistancesFollowWhatIsPublished(t *testing.T) {
	c := New("east", "east")
	for seq, n := range []int{90, 40} {
		r := says("west", map[string]int{"asia": n})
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
