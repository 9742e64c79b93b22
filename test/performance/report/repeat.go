package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/test/performance/result"
)

// repeat runs a measurement several times, and returns its rows with the results of all runs. No run is discarded.
func repeat(runs int, measure func() ([]result.Entry, error)) ([]result.Entry, error) {
	sameRow := func(a, b result.Entry) bool { return a.Row != nil && b.Row != nil && a.Row.What == b.Row.What }
	var first []result.Entry
	for run := range runs {
		entries, err := measure()
		if err != nil {
			return nil, fmt.Errorf("run %d: %w", run+1, err)
		}
		if run == 0 {
			first = entries
		}
		if !slices.EqualFunc(first, entries, sameRow) {
			return nil, fmt.Errorf("run %d: -runs requires a measurement that records the same rows each time", run+1)
		}
		for i, e := range entries {
			first[i].Row.Runs = append(first[i].Row.Runs, *e.Row)
		}
	}
	return first, nil
}

// hasRange reports whether the page's row is the result of several runs.
func hasRange(page, what string) bool {
	_, rest, _ := strings.Cut(page, "| "+what+" | ")
	value, _, _ := strings.Cut(rest, " |")
	return strings.HasSuffix(value, ")")
}
