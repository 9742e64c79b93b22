package main

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

type outcome string

const (
	notRun outcome = "not run"
	passed outcome = "passed"
	failed outcome = "failed"
)

// result is that of a step's last attempt.
type result struct {
	outcome  outcome
	commit   string
	duration time.Duration
	// failures counts all failed attempts, so that a repetition hides none.
	failures int
}

// record is the page with the table of results. It is the only state of the check, so another clone can resume from it.
type record struct {
	introduction string
	results      map[string]result
}

// tableHeader begins the table, which is the end of the page.
const tableHeader = "| step | result | commit | duration | failed attempts |\n|---|---|---|---|---|\n"

func loadRecord(page string) (record, error) {
	text, err := os.ReadFile(page)
	if err != nil {
		return record{}, err
	}
	introduction, table, found := strings.Cut(strings.ReplaceAll(string(text), "\r\n", "\n"), tableHeader)
	if !found {
		return record{}, fmt.Errorf("%s lacks the header of its table; restore it with git", page)
	}
	r := record{introduction: introduction, results: map[string]result{}}
	for row := range strings.Lines(strings.TrimSpace(table)) {
		name, last, err := parseRow(row)
		if err != nil {
			return record{}, fmt.Errorf("%s: row %q: %w; correct or delete the row", page, strings.TrimSpace(row), err)
		}
		r.results[name] = last
	}
	return r, nil
}

func parseRow(row string) (name string, r result, err error) {
	cells := strings.Split(row, "|")
	if len(cells) != 7 {
		return "", r, errors.New("expected 5 columns")
	}
	for i, cell := range cells {
		cells[i] = strings.Trim(cell, " `")
	}
	r = result{outcome: outcome(cells[2]), commit: cells[3]}
	switch r.outcome {
	case notRun:
	case passed, failed:
		r.duration, err = time.ParseDuration(cells[4])
		if err == nil {
			r.failures, err = strconv.Atoi(cells[5])
		}
	default:
		err = fmt.Errorf("unknown result %q", r.outcome)
	}
	return cells[1], r, err
}

// of returns the result of a step.
func (r record) of(name string) result {
	last, found := r.results[name]
	if !found {
		return result{outcome: notRun}
	}
	return last
}

func (r record) save(page string, steps []step) error {
	if err := os.WriteFile(page+".new", []byte(r.introduction+r.table(steps)), 0o644); err != nil {
		return err
	}
	return os.Rename(page+".new", page)
}

func (r record) table(steps []step) string {
	var table strings.Builder
	table.WriteString(tableHeader)
	for _, s := range steps {
		last := r.of(s.name)
		if last.outcome == notRun {
			fmt.Fprintf(&table, "| `%s` | %s | | | |\n", s.name, last.outcome)
			continue
		}
		fmt.Fprintf(&table, "| `%s` | %s | `%s` | %s | %d |\n", s.name, last.outcome, last.commit, last.duration, last.failures)
	}
	return table.String()
}

// duration returns how long the steps took together.
func (r record) duration(steps []step) (sum time.Duration) {
	for _, s := range steps {
		sum += r.of(s.name).duration
	}
	return sum
}
