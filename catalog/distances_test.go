package catalog

import (
	"encoding/json"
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
	type millis = map[string]int
	westToAsia := distancesRecord("west", millis{"asia": 90})
	local := roundTrips{"asia": 50 * ms, "west": 60 * ms}
	for name, tt := range map[string]struct {
		records                  []Record
		clientRegion, measuredIn string
		want                     roundTrips
	}{
		"published": {
			records:      []Record{distancesRecord("west", millis{"asia": 90, "east": 60})},
			clientRegion: "west", measuredIn: "west", want: roundTrips{"asia": 90 * ms, "east": 60 * ms},
		},
		"unpublished uses the reverse direction": {
			records:      []Record{westToAsia, distancesRecord("east", millis{"asia": 70})},
			clientRegion: "asia", measuredIn: "asia", want: roundTrips{"west": 90 * ms, "east": 70 * ms},
		},
		"the region's own measurement wins": {
			records:      []Record{westToAsia, distancesRecord("asia", millis{"west": 95, "east": 70})},
			clientRegion: "west", measuredIn: "west", want: roundTrips{"asia": 90 * ms},
		},
		"the reverse direction fills a gap": {
			records:      []Record{westToAsia, distancesRecord("new", millis{"west": 30})},
			clientRegion: "west", measuredIn: "west", want: roundTrips{"asia": 90 * ms, "new": 30 * ms},
		},
		"local measurements fill a gap of the local region": {
			records:      []Record{distancesRecord("east", millis{"asia": 55})},
			clientRegion: "east", measuredIn: "east", want: roundTrips{"asia": 55 * ms, "west": 60 * ms},
		},
		// A valid time is positive, and at most a minute.
		"times out of bounds and to the region itself are dropped": {
			records:      []Record{distancesRecord("west", millis{"asia": -1, "far": 61_000, "west": 5, "east": 60})},
			clientRegion: "west", measuredIn: "west", want: roundTrips{"east": 60 * ms},
		},
		// Without valid published data, the catalog falls back to east's own measurements.
		"no data for another region":   {clientRegion: "west", measuredIn: "east", want: local},
		"no data for the local region": {clientRegion: "east", measuredIn: "east", want: local},
		"written by another region":    {records: []Record{forged}, clientRegion: "west", measuredIn: "east", want: local},
		"unreadable":                   {records: []Record{unreadable}, clientRegion: "west", measuredIn: "east", want: local},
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

// West publishes 90 ms to asia, then 40 ms, and then no distances. The cached distances must follow each change.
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
	const nextSeq = 3
	publish(t, c, "west", nextSeq, time.Unix(1, 0)) // no records
	if got := c.Conditions().Distances; len(got) != 0 {
		t.Errorf("expected nothing once it is withdrawn, found %v", got)
	}
}

// writtenRecord is an object as its region wrote it.
func writtenRecord(kind ObjectKind, name, region string, generation uint64, spec any) Record {
	raw, err := json.Marshal(spec)
	if err != nil {
		panic(err)
	}
	return Record{
		Object: &Object{ObjectKey: ObjectKey{kind, name}, Spec: raw, Version: ObjectVersion{Generation: generation, Region: region}},
	}
}

// publish replaces all records of a region.
func publish(t *testing.T, c *Catalog, region string, seq uint64, now time.Time, records ...Record) {
	t.Helper()
	if err := c.Reset(Snapshot{Region: region, Version: Version{Epoch: 1, Seq: seq}, Records: records}, now); err != nil {
		t.Fatal(err)
	}
}
