package main

import (
	"fmt"
	"io"
	"strings"
	"time"
)

const (
	// manyPackages is the number of packages from which the progress is shown.
	manyPackages = 30
	reportEvery  = 15 * time.Second
)

// costOf predicts the compiler's work on a package, in bytes of ordinary source. Each package has to read what it imports.
// This module's packages cost more, because they instantiate many generic functions.
func costOf(size, dependencies int64, own bool) int64 {
	if own {
		return 200*dependencies + 3*size
	}
	return 200*dependencies + size
}

// meter prints the progress of a compilation.
type meter struct {
	out io.Writer
	// costs has the packages that the compiler has not begun yet.
	costs           map[string]int64
	done, total     int64
	began, reported time.Time
}

func newMeter(costs map[string]int64, now time.Time, out io.Writer) *meter {
	m := &meter{out: out, costs: costs, began: now, reported: now}
	for _, cost := range costs {
		m.total += cost
	}
	fmt.Fprintf(out, "Compiling %d packages. Go caches them for later commands.\n", len(costs))
	return m
}

// read handles one line of the go command, which is the name of a package or a part of an error.
func (m *meter) read(line string, now time.Time) {
	cost, listed := m.costs[line]
	if !listed {
		if isMessage(line) {
			fmt.Fprintln(m.out, line)
		}
		return
	}
	delete(m.costs, line)
	m.done += cost
	if now.Sub(m.reported) < reportEvery {
		return
	}
	m.reported = now
	left := time.Duration(float64(now.Sub(m.began)) * float64(m.total-m.done) / float64(m.done))
	fmt.Fprintf(m.out, "%3d %% compiled, about %s left\n", 100*m.done/m.total, max(left.Round(10*time.Second), 10*time.Second))
}

// isMessage reports whether a line is anything but an import path.
func isMessage(line string) bool { return strings.ContainsAny(line, " \t:") }

func (m *meter) finish(now time.Time) {
	fmt.Fprintf(m.out, "Compiled in %s.\n", now.Sub(m.began).Round(time.Second))
}
