package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/federator/federator/internal/test/fleet"
	"github.com/federator/federator/test/performance/result"
)

const (
	// tolerance is how much worse than that of the earlier commit a row may be.
	tolerance = 0.15
	// A measurement is repeated up to maxTurns times for each commit while one of its rows looks worse. One run is too noisy.
	maxTurns = 3
)

// compare runs each measurement for an earlier commit and for the working tree in turns, and fails if a row has become worse.
//
// The earlier commit runs its own tests, because many measurements link the code that they measure. So the rows of both are
// matched by their tables and texts, and a test that changes its method must change the text of its row.
func compare(commit, only string, small bool) error {
	measurements, err := findMeasurements(".", only)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "federator-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	earlier, earlierMeasurements, err := checkOut(commit, dir, small)
	if err != nil {
		return err
	}
	current, err := prepare(small)
	if err != nil {
		return err
	}
	var all []comparison
	var failures []error
	for _, m := range measurements {
		i := slices.IndexFunc(earlierMeasurements, func(other measurement) bool { return other.name == m.name })
		if i < 0 {
			fmt.Printf("%s has no measurement %s\n", commit, m.name)
			continue
		}
		rows, err := inTurns(
			func() ([]result.Entry, error) { return earlier.run(earlierMeasurements[i]) },
			func() ([]result.Entry, error) { return current.run(m) })
		if err != nil {
			failures = append(failures, fmt.Errorf("%s is not compared: %w", m.name, err))
		}
		all = append(all, rows...)
	}
	fmt.Print("\n", tableOf(all, commit).Markdown(), "\n")
	for _, c := range all {
		if c.isWorse() {
			failures = append(failures, fmt.Errorf("%.0f %% worse than %s: %s", 100*(c.ratio()-1), commit, c.what))
		}
	}
	return errors.Join(failures...)
}

// checkOut clones a commit into an empty directory, and builds it.
func checkOut(commit, dir string, small bool) (tree, []measurement, error) {
	for _, args := range [][]string{{"clone", "--quiet", "--shared", "--no-checkout", ".", dir}, {"-C", dir, "checkout", "--quiet", commit}} {
		if out, err := exec.Command("git", args...).CombinedOutput(); err != nil {
			return tree{}, nil, fmt.Errorf("check out %s: %w: %s", commit, err, out)
		}
	}
	measurements, err := findMeasurements(dir, "")
	if err != nil {
		return tree{}, nil, err
	}
	binary := filepath.Join(dir, "federator")
	if err := fleet.Build(context.Background(), dir, binary); err != nil {
		return tree{}, nil, err
	}
	t, err := newTree(dir, binary, small)
	return t, measurements, err
}

// comparison has the values of one row in each turn.
type comparison struct {
	table, what     string
	unit            result.Unit
	moreIsBetter    bool
	earlier, latest []float64
}

// ratio is above 1 if the row has become worse. It is 1 for a row that only one commit has, or that is inconclusive.
func (c comparison) ratio() float64 {
	if len(c.earlier) == 0 || len(c.latest) == 0 {
		return 1
	}
	earlier, latest := result.Median(c.earlier), result.Median(c.latest)
	switch {
	case earlier < 0 || latest < 0 || earlier == latest:
		return 1
	case c.moreIsBetter:
		return earlier / latest
	}
	return latest / earlier
}

func (c comparison) isWorse() bool { return c.ratio() > 1+tolerance }

// inTurns runs the two versions of one measurement.
func inTurns(earlier, latest func() ([]result.Entry, error)) (all []comparison, err error) {
	add := func(entries []result.Entry, values func(*comparison) *[]float64) {
		for _, e := range entries {
			if e.Row == nil {
				continue
			}
			i := slices.IndexFunc(all, func(c comparison) bool { return c.table == e.Row.Table && c.what == e.Row.What })
			if i < 0 {
				i = len(all)
				all = append(all, comparison{table: e.Row.Table, what: e.Row.What, unit: e.Row.Unit, moreIsBetter: e.Row.IsRate()})
			}
			*values(&all[i]) = append(*values(&all[i]), e.Row.Value)
		}
	}
	for turn := 0; turn == 0 || turn < maxTurns && slices.ContainsFunc(all, comparison.isWorse); turn++ {
		before, err := earlier()
		if err != nil {
			return nil, fmt.Errorf("at the earlier commit, %w", err)
		}
		after, err := latest()
		if err != nil {
			return nil, err
		}
		add(before, func(c *comparison) *[]float64 { return &c.earlier })
		add(after, func(c *comparison) *[]float64 { return &c.latest })
	}
	return all, nil
}

func tableOf(all []comparison, commit string) result.Table {
	t := result.Table{Header: []string{"measurement", "result", commit, "turns", "verdict"}}
	for _, c := range all {
		median := func(values []float64) string {
			if len(values) == 0 {
				return "no such row"
			}
			return c.unit.Format(result.Median(values))
		}
		verdict := ""
		if c.isWorse() {
			verdict = "WORSE"
		}
		t.Rows = append(t.Rows, []string{c.what, median(c.latest), median(c.earlier), fmt.Sprint(len(c.latest)), verdict})
	}
	return t
}
