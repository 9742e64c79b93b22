package main

import (
	"errors"
	"math"
	"reflect"
	"testing"

	"github.com/federator/federator/test/performance/result"
)

func TestARowIsWorseOnlyIfItsMedianIs(t *testing.T) {
	latency := result.Row{What: "A lookup, at 1,000 a second", Unit: result.Seconds}
	requests := result.Row{What: "Requests a second"}
	throughput := result.Row{What: "One flow", Unit: "MiB/s"}
	for name, test := range map[string]struct {
		row             result.Row
		earlier, latest []float64
		worse           bool
	}{
		"within the tolerance": {latency, []float64{100}, []float64{114}, false},
		"faster":               {latency, []float64{100}, []float64{50}, false},
		"slower":               {latency, []float64{100, 100, 100}, []float64{116, 120, 90}, true},
		"one noisy run":        {latency, []float64{100, 100, 100}, []float64{200, 100, 100}, false},
		"inconclusive":         {latency, []float64{-1}, []float64{5}, false},
		"no longer zero":       {result.Row{What: "False alarms"}, []float64{0, 0, 0}, []float64{1, 1, 1}, true},
		"still zero":           {result.Row{What: "False alarms"}, []float64{0}, []float64{0}, false},
		"more requests":        {requests, []float64{100}, []float64{200}, false},
		"fewer requests":       {requests, []float64{100, 100, 100}, []float64{80, 80, 80}, true},
		"less throughput":      {throughput, []float64{575, 575, 575}, []float64{242, 242, 242}, true},
		"a new row":            {latency, []float64{math.NaN()}, []float64{1}, false},
	} {
		runs := func(values *[]float64) func() ([]result.Entry, error) {
			return func() ([]result.Entry, error) {
				row := test.row
				row.Value = (*values)[0]
				if *values = (*values)[1:]; math.IsNaN(row.Value) {
					return nil, nil
				}
				return []result.Entry{{Row: &row}, {Table: &result.Table{}}}, nil
			}
		}
		rows, err := inTurns(runs(&test.earlier), runs(&test.latest), never)
		if err != nil || len(rows) != 1 || rows[0].isWorse() != test.worse || len(test.latest) > 0 {
			t.Errorf("%s: found %+v and %v, with %d runs left", name, rows, err, len(test.latest))
		}
	}
}

func never(comparison) bool { return false }

func TestExtraTurnsOutlastASlowMachineButNotSlowerCode(t *testing.T) {
	slowFor := func(turns int) func() ([]result.Entry, error) {
		return func() ([]result.Entry, error) {
			row := result.Row{What: "CPU", Unit: result.Seconds, Value: 10}
			if turns > 0 {
				row.Value = 16
			}
			turns--
			return []result.Entry{{Row: &row}}, nil
		}
	}
	for _, test := range []struct {
		slowTurns, turns int
		worse            bool
	}{
		{0, 1, false},
		{3, 7, false},
		{100, 7, true},
	} {
		rows, err := inTurns(slowFor(0), slowFor(test.slowTurns), comparison.isWorse)
		if err != nil || rows[0].isWorse() != test.worse || len(rows[0].latest.values) != test.turns {
			t.Errorf("expected %+v, found %+v and %v", test, rows, err)
		}
	}
}

func TestAFailedTurnOfTheEarlierCommitLeavesItsOthers(t *testing.T) {
	entries := func(value float64) []result.Entry {
		return []result.Entry{{Row: &result.Row{What: "CPU", Unit: result.Seconds, Value: value}}}
	}
	failingAfter := func(turns int) func() ([]result.Entry, error) {
		return func() ([]result.Entry, error) {
			if turns--; turns < 0 {
				return entries(1000), errors.New("the test failed")
			}
			return entries(10), nil
		}
	}
	slower := func() ([]result.Entry, error) { return entries(20), nil }

	rows, err := inTurns(failingAfter(1), slower, never)
	if err != nil || len(rows) != 1 || !rows[0].isWorse() || len(rows[0].latest.values) != maxTurns {
		t.Errorf("expected a worse row after %d turns, found %+v and %v", maxTurns, rows, err)
	}
	attempts := 0
	recovering := func() ([]result.Entry, error) {
		if attempts++; attempts < maxTurns {
			return nil, errors.New("the test failed")
		}
		return entries(20), nil
	}
	if rows, err := inTurns(recovering, slower, never); err != nil || len(rows[0].earlier.values) != 1 {
		t.Errorf("expected the result of the earlier commit's last attempt, found %+v and %v", rows, err)
	}
	if _, err := inTurns(failingAfter(0), slower, never); err == nil {
		t.Error("expected an error if the earlier commit has no result")
	}
	if _, err := inTurns(failingAfter(maxTurns), failingAfter(0), never); err == nil {
		t.Error("expected an error if the working tree fails")
	}
}

func TestThePageGetsEachRowFromItsMedianTurn(t *testing.T) {
	table := &result.Table{}
	turn := func(cpu, memory float64) []result.Entry {
		return []result.Entry{
			{Row: &result.Row{What: "CPU", Value: cpu, Baseline: cpu / 2}},
			{Table: table},
			{Row: &result.Row{What: "Memory", Value: memory}},
		}
	}
	found := medianRows([][]result.Entry{turn(40, 2), turn(20, 3), turn(10, 1)})
	if expected := turn(20, 2); !reflect.DeepEqual(found, expected) {
		t.Errorf("expected a CPU of 20 beside 10 and a memory of 2, found %+v and %+v", found[0].Row, found[2].Row)
	}
}

func TestOnlyASteadyBaselineExcusesASlowerRun(t *testing.T) {
	for name, test := range map[string]struct {
		baselineName    string
		value, baseline float64
		worse           bool
	}{
		"a slower machine":                {"NSD", 15, 15, false},
		"slower than before beside it":    {"NSD", 15, 10, true},
		"the same on a faster machine":    {"NSD", 10, 5, true},
		"slower at both sizes of its own": {"30 routes", 15, 15, true},
	} {
		run := func(value, baseline float64) func() ([]result.Entry, error) {
			row := result.Row{What: "CPU", Unit: result.Seconds, Value: value, Baseline: baseline, BaselineName: test.baselineName}
			return func() ([]result.Entry, error) { return []result.Entry{{Row: &row}}, nil }
		}
		rows, err := inTurns(run(10, 10), run(test.value, test.baseline), never)
		if err != nil || len(rows) != 1 || rows[0].isWorse() != test.worse {
			t.Errorf("%s: found %+v and %v", name, rows, err)
		}
	}
}

func TestRowsWithTheSameTextAreComparedSeparately(t *testing.T) {
	run := func(first, second float64) func() ([]result.Entry, error) {
		return func() ([]result.Entry, error) {
			return []result.Entry{
				{Row: &result.Row{What: "The slowest of those", Value: first}},
				{Row: &result.Row{What: "The slowest of those", Value: second}},
			}, nil
		}
	}
	rows, err := inTurns(run(10, 100), run(20, 90), never)
	if err != nil || len(rows) != 2 || !rows[0].isWorse() || rows[1].isWorse() {
		t.Errorf("found %+v and %v; expected two rows, of which only the first is worse", rows, err)
	}
}

func TestAnAcceptedCostHoldsForOneCommitAndUpToItsLimit(t *testing.T) {
	cost := acceptedCost{commit: "old", what: "Memory"}
	acceptedCosts[cost] = 1.25
	defer delete(acceptedCosts, cost)
	for _, test := range []struct {
		commit, what string
		latest       float64
		failures     int
	}{
		{"old", "Memory", 120, 0},
		{"old", "Memory", 130, 1},
		{"old", "Time", 120, 1},
		{"new", "Memory", 120, 1},
	} {
		row := comparison{what: test.what, earlier: samples{values: []float64{100}}, latest: samples{values: []float64{test.latest}}}
		e := earlierCommit{name: test.commit, rows: []comparison{row}}
		if failures := e.report(); len(failures) != test.failures {
			t.Errorf("%+v: found the failures %v", test, failures)
		}
	}
}
