// Package result records measurements for docs/reference/measurements.md. It imports only the standard
// library, so the tests of any package can use it.
//
// "make bench-report" runs every test of the module whose name starts with TestPerformance:
//
//	func TestPerformanceLookup(t *testing.T) {
//		result.Require(t)
//		services := result.Size(100_000, 100)
//		...
//		result.Record(t, result.Row{Table: "dns", What: "CPU for a lookup", Unit: result.Seconds,
//			Value: large, Baseline: small, BaselineName: "1,000 services", MaxRatio: 1.2})
//	}
//
// A missed target is reported in the test's log. It does not fail the test, and the page does not show it.
package result

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const (
	// ModeVariable enables the measurements: "1" at full size, "small" at a size that only shows that they work.
	ModeVariable = "FEDERATOR_PERFORMANCE"
	// DirVariable names the directory that receives the results. Without it they are only logged.
	DirVariable = "FEDERATOR_PERFORMANCE_RESULTS"
)

// Require skips the test unless measurements are enabled.
func Require(tb testing.TB) {
	tb.Helper()
	switch mode := os.Getenv(ModeVariable); mode {
	case "1", "small":
	case "":
		tb.Skipf("a measurement; run make bench-report, or set %s=1", ModeVariable)
	default:
		tb.Fatalf("%s is %q; set it to 1 or small", ModeVariable, mode)
	}
}

// Size returns full when measuring at full size, and small otherwise.
func Size[T any](full, small T) T {
	if os.Getenv(ModeVariable) == "1" {
		return full
	}
	return small
}

// Median returns the median of at least one sample.
func Median[T ~int | ~int64 | ~uint64 | ~float64](samples []T) T {
	sorted := slices.Sorted(slices.Values(samples))
	low, high := sorted[(len(sorted)-1)/2], sorted[len(sorted)/2]
	return low + (high-low)/2
}

// Row is one measurement beside its baseline and target.
type Row struct {
	Table string // the name in the page's marker, such as "dns"
	What  string
	Unit  Unit
	Value float64

	Baseline     float64
	BaselineName string // such as "NSD"; empty if there is no baseline

	MaxRatio float64 // the target for Value/Baseline; 0 for none
	MinRatio float64 // the same, where more is better
	Max      float64 // the target for Value; 0 for none
	Min      float64 // the same, where more is better

	// Runs has this row of each run, if the measurement was repeated. The page then shows their medians and ranges.
	Runs []Row `json:",omitempty"`
}

// IsRate reports whether a higher value is better, because its unit ends in "/s" or its text counts something "a second".
func (r Row) IsRate() bool {
	return strings.HasSuffix(string(r.Unit), "/s") || r.Unit == Count && strings.Contains(r.What, " a second")
}

// Table is a whole table with columns of its own.
type Table struct {
	Name   string // the name in the page's marker
	Header []string
	Rows   [][]string
}

// Entry is one line of a results file. Exactly one field is set.
type Entry struct {
	Row   *Row   `json:",omitempty"`
	Table *Table `json:",omitempty"`
}

// Record logs a row and stores it for the page.
func Record(tb testing.TB, row Row) {
	tb.Helper()
	tb.Log(strings.Join(append(row.Cells(), row.verdict()), " | "))
	store(tb, Entry{Row: &row})
}

// RecordTable logs a table and stores it for the page.
func RecordTable(tb testing.TB, table Table) {
	tb.Helper()
	tb.Log("\n" + table.Markdown())
	store(tb, Entry{Table: &table})
}

// File returns the path of the results of a top-level test.
func File(dir, test string) string { return filepath.Join(dir, test+".jsonl") }

func store(tb testing.TB, entry Entry) {
	tb.Helper()
	dir := os.Getenv(DirVariable)
	if dir == "" {
		return
	}
	test, _, _ := strings.Cut(tb.Name(), "/")
	file, err := os.OpenFile(File(dir, test), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err == nil {
		err = errors.Join(json.NewEncoder(file).Encode(entry), file.Close())
	}
	if err != nil {
		tb.Errorf("store the result: %v", err)
	}
}
