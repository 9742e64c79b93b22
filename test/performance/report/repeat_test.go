package main

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/federator/federator/test/performance/result"
)

func TestRepeatGivesMediansAndRanges(t *testing.T) {
	runs := []result.Row{{Value: 9, Baseline: 3}, {Value: 2, Baseline: 1}, {Value: 4, Baseline: 4}}
	entries, err := repeat(len(runs), func() ([]result.Entry, error) {
		row := runs[0]
		runs = runs[1:]
		row.What = "queries"
		row.BaselineName = "NSD"
		return []result.Entry{{Row: &row}}, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	want := []string{"queries", "4 (2 to 9)", "3 (NSD)", "2.00 (1.00 to 3.00)"}
	if diff := cmp.Diff(want, entries[0].Row.Cells()); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}
