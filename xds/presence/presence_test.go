package presence

import (
	"fmt"
	"testing"
	"time"
)

var start = time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)

func at(seconds int) time.Time { return start.Add(time.Duration(seconds) * time.Second) }

func TestReviewReportsOnlyASidecarThatShouldBeConnected(t *testing.T) {
	runs, hasEnded := func() bool { return true }, func() bool { return false }
	// The stream lasts from the second 0 to the second 100.
	for _, c := range []struct {
		name    string
		runs    func() bool
		dropped bool
		// here and there are when another stream begins at this replica and at another one. Zero is never.
		here, there int
		alone       bool
		review      int
		lost        bool
	}{
		{name: "cut off", runs: runs, dropped: true, review: 110, lost: true},
		{name: "just cut off", runs: runs, dropped: true, review: 109},
		{name: "its Envoy has exited", runs: runs, review: 130, lost: true},
		{name: "its pod may be ending", runs: runs, review: 129},
		{name: "its pod has ended", runs: hasEnded, dropped: true, review: 200},
		{name: "a mere caller is cut off", dropped: true, review: 110, lost: true},
		{name: "a mere caller has exited", review: 200},
		{name: "a mere caller was cut off yesterday", dropped: true, review: 100 + 24*3600},
		{name: "it has come back", runs: runs, dropped: true, here: 105, review: 200},
		{name: "it came back before the end was noticed", runs: runs, dropped: true, here: 70, review: 200},
		{name: "it has moved", runs: runs, dropped: true, there: 70, review: 200},
		{name: "it was elsewhere before", runs: runs, dropped: true, there: -50, review: 200, lost: true},
		{name: "the replica is cut off", runs: runs, dropped: true, alone: true, review: 200},
	} {
		t.Run(c.name, func(t *testing.T) {
			var table, other Table
			sidecar := Sidecar{Identity: "web", Keys: []string{"key", "address"}, Runs: c.runs}
			replacement := Sidecar{Identity: "web", Keys: []string{"new key", "address"}}
			end := table.Open(sidecar, at(0))
			if c.here > 0 && c.here < 100 {
				table.Open(replacement, at(c.here))
			}
			end(c.dropped, at(100))
			if c.here > 100 {
				table.Open(replacement, at(c.here))
			}
			if c.there != 0 {
				other.Open(replacement, at(c.there))(false, at(c.there+10))
			}
			table.Review(at(c.review), func(keys []string) (map[string]time.Duration, bool) { return other.Ages(keys, at(c.review)), !c.alone })
			if lost := table.Lost(); (len(lost) == 1) != c.lost {
				t.Errorf("expected lost to be %v, found %v", c.lost, lost)
			}
		})
	}
}

func TestTableLimitsAndForgetsEndedStreams(t *testing.T) {
	var table Table
	for i := range 2 * maxEndedPerIdentity {
		table.Open(Sidecar{Identity: "job", Keys: []string{fmt.Sprint(i)}}, start)(false, start)
	}
	if len(table.latest) != maxEndedPerIdentity {
		t.Errorf("expected %d keys, found %d", maxEndedPerIdentity, len(table.latest))
	}
	table.Review(start.Add(rememberFor), nil)
	if left := len(table.latest) + len(table.ended) + len(table.endedKeys); left > 0 {
		t.Errorf("%d entries are left", left)
	}
}
