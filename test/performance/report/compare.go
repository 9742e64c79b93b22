package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/federator/federator/test/performance/result"
	"github.com/federator/federator/test/support/fleet"
)

const (
	// tolerance is how much worse than that of the earlier commit a row may be.
	tolerance = 0.15
	// A measurement is repeated up to maxTurns times for each commit while one of its rows looks worse. One run is too noisy.
	maxTurns = 3
	// A shared machine can be slow for minutes, and so in all turns of one commit. A measurement that would fail
	// gets up to maxExtraTurns more, unless it has taken extraTurnsUntil.
	maxExtraTurns   = 4
	extraTurnsUntil = 40 * time.Minute
)

// earlierCommit is a clone of the commit that the working tree is compared with.
//
// It runs its own tests, because many measurements link the code that they measure. So the rows of both are matched by their
// tables and texts. A test that changes its method must change the text of its row, and that text must contain no result.
type earlierCommit struct {
	tree
	name         string
	measurements []measurement
	rows         []comparison
	failures     []error
}

// checkOut clones a commit into a temporary directory, and builds it.
func checkOut(commit string, small bool) (*earlierCommit, error) {
	dir, err := os.MkdirTemp("", "federator-")
	if err != nil {
		return nil, err
	}
	e := &earlierCommit{tree: tree{root: dir}, name: commit}
	if err := e.build(small); err != nil {
		e.remove()
		return nil, err
	}
	return e, nil
}

func (e *earlierCommit) build(small bool) (err error) {
	clone := []string{"clone", "--quiet", "--shared", "--no-checkout", ".", e.root}
	for _, args := range [][]string{clone, {"-C", e.root, "checkout", "--quiet", e.name}} {
		if out, err := exec.Command("git", args...).CombinedOutput(); err != nil {
			return fmt.Errorf("check out %s: %w: %s", e.name, err, out)
		}
	}
	if e.measurements, err = findMeasurements(e.root, ""); err != nil {
		return err
	}
	binary := filepath.Join(e.root, "federator")
	if err := fleet.Build(context.Background(), e.root, binary); err != nil {
		return err
	}
	built, err := newTree(e.root, binary, small)
	if err != nil {
		return err
	}
	e.tree = built
	return nil
}

func (e *earlierCommit) remove() { _ = os.RemoveAll(e.root) }

// runBeside runs a measurement for the commit and for the working tree in turns. It returns the tree's median results.
func (e *earlierCommit) runBeside(current tree, m measurement) ([]result.Entry, error) {
	i := slices.IndexFunc(e.measurements, func(other measurement) bool { return other.name == m.name })
	if i < 0 {
		fmt.Printf("%s has no measurement %s\n", e.name, m.name)
		return current.run(m)
	}
	var turns [][]result.Entry
	var failure error
	began := time.Now()
	needsExtraTurn := func(c comparison) bool { return e.fails(c) && time.Since(began) < extraTurnsUntil }
	rows, err := inTurns(
		func() ([]result.Entry, error) { return e.run(e.measurements[i]) },
		func() ([]result.Entry, error) {
			var entries []result.Entry
			entries, failure = current.run(m)
			turns = append(turns, entries)
			return entries, failure
		},
		needsExtraTurn)
	if failure != nil {
		return nil, failure
	}
	if err != nil {
		e.failures = append(e.failures, fmt.Errorf("%s is not compared: %w", m.name, err))
	}
	e.rows = append(e.rows, rows...)
	return medianRows(turns), nil
}

// medianRows takes each row, with its baseline, from the turn in which it has its median value. The last turn alone would
// flatter, because only a bad result is repeated.
func medianRows(turns [][]result.Entry) []result.Entry {
	entries := slices.Clone(turns[0])
	for i, first := range entries {
		if first.Row == nil {
			continue
		}
		var rows []*result.Row
		for _, turn := range turns {
			if i < len(turn) && turn[i].Row != nil && turn[i].Row.What == first.Row.What {
				rows = append(rows, turn[i].Row)
			}
		}
		slices.SortFunc(rows, func(a, b *result.Row) int { return cmp.Compare(a.Value, b.Value) })
		entries[i].Row = rows[len(rows)/2]
	}
	return entries
}

// report prints all rows, and returns an error for each that has become worse.
func (e *earlierCommit) report() []error {
	fmt.Print("\n", tableOf(e.rows, e.name).Markdown(), "\n")
	failures := e.failures
	for _, c := range e.rows {
		if e.fails(c) {
			failures = append(failures, fmt.Errorf("%.0f %% worse than %s: %s", 100*(c.ratio()-1), e.name, c.what))
		}
	}
	return failures
}

func (e *earlierCommit) fails(c comparison) bool { return c.isWorse() && !c.isAccepted(e.name) }

// comparison has the values of one row in each turn.
type comparison struct {
	table, what string
	// occurrence tells apart the rows of one measurement that have the same text. The first has 0.
	occurrence      int
	unit            result.Unit
	moreIsBetter    bool
	earlier, latest samples
}

// samples are the results of one row of one commit.
type samples struct {
	values []float64
	// ratios has each value divided by its baseline, if that is one of [steadyBaselines].
	ratios []float64
}

// steadyBaselines cannot become slower unnoticed. They are programs that no commit changes, and a plain request through a
// gateway, which has rows of its own. A ratio to them cancels the changing speed of a shared machine.
var steadyBaselines = []string{"NSD", "CoreDNS", "a minimal Envoy", "without a limit"}

func (s *samples) add(row *result.Row) {
	s.values = append(s.values, row.Value)
	if row.Baseline > 0 && slices.Contains(steadyBaselines, row.BaselineName) {
		s.ratios = append(s.ratios, row.Value/row.Baseline)
	}
}

// ratio is above 1 if the row has become worse. It is 1 for a row that only one commit has, or that is inconclusive.
func (c comparison) ratio() float64 {
	if len(c.earlier.values) == 0 || len(c.latest.values) == 0 {
		return 1
	}
	earlier := result.Median(c.earlier.values)
	latest := result.Median(c.latest.values)
	if len(c.earlier.ratios) > 0 && len(c.latest.ratios) > 0 {
		earlier = result.Median(c.earlier.ratios)
		latest = result.Median(c.latest.ratios)
	}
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
func inTurns(earlier, latest func() ([]result.Entry, error), needsExtraTurn func(comparison) bool) (all []comparison, err error) {
	add := func(entries []result.Entry, side func(*comparison) *samples) {
		seen := map[[2]string]int{}
		for _, e := range entries {
			if e.Row == nil {
				continue
			}
			text := [2]string{e.Row.Table, e.Row.What}
			occurrence := seen[text]
			seen[text]++
			i := slices.IndexFunc(all, func(c comparison) bool {
				return c.table == e.Row.Table && c.what == e.Row.What && c.occurrence == occurrence
			})
			if i < 0 {
				i = len(all)
				all = append(all, comparison{
					table: e.Row.Table, what: e.Row.What, occurrence: occurrence, unit: e.Row.Unit, moreIsBetter: e.Row.IsRate(),
				})
			}
			side(&all[i]).add(e.Row)
		}
	}
	needs := func(turn int) bool {
		if turn < maxTurns {
			return turn == 0 || slices.ContainsFunc(all, comparison.isWorse)
		}
		return turn < maxTurns+maxExtraTurns && slices.ContainsFunc(all, needsExtraTurn)
	}
	for turn := 0; needs(turn); turn++ {
		after, err := latest()
		if err != nil {
			return nil, err
		}
		before, err := earlier()
		for attempt := 1; err != nil && turn == 0 && attempt < maxTurns; attempt++ {
			fmt.Printf("at the earlier commit, %v; trying again\n", err)
			before, err = earlier()
		}
		switch {
		case err == nil:
			add(before, func(c *comparison) *samples { return &c.earlier })
		case turn == 0:
			return nil, fmt.Errorf("at the earlier commit, %w", err)
		default: // a release cannot be fixed any more
			fmt.Printf("at the earlier commit, %v; its other turns decide\n", err)
		}
		add(after, func(c *comparison) *samples { return &c.latest })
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
			if c.isAccepted(commit) {
				verdict = "worse, and accepted"
			}
		}
		t.Rows = append(t.Rows, []string{c.what, median(c.latest.values), median(c.earlier.values), fmt.Sprint(len(c.latest.values)), verdict})
	}
	return t
}
