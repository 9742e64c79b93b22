package loadreport

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/internal/api/loadpb"
)

func TestJournalMergesWithinABatchAndForgetsUnusedKeys(t *testing.T) {
	j := newJournal(&arrivals{}, func(a, b int) int { return a + b }, func(int, int) int { return 1 })
	const steady = -1
	now := time.Now()
	var cursor *loadpb.Cursor
	for i := range 1000 {
		now = now.Add(time.Second)
		j.add(now, []entry[int, int]{{key: steady, counts: 1}, {key: i, counts: 5}, {key: steady, counts: 2}})
		var batches []batch[int, int]
		batches, cursor, _ = j.after(cursor, now)
		found := map[int]int{}
		for _, e := range batches[0].entries {
			found[*e.key] = e.counts
		}
		if diff := cmp.Diff(map[int]int{steady: 3, i: 5}, found); diff != "" {
			t.Fatalf("batch %d (-want +found):\n%s", i, diff)
		}
	}
	if len(j.keys) > 2*j.rows {
		t.Errorf("found %d keys for %d rows", len(j.keys), j.rows)
	}
}
