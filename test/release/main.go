// Command release is "make release-check". It runs the tests that CI does not run, one step after another, and records their
// results in test/release/RECORD.md. Run it at the top of the checkout.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	logDir   = "bin/release-check"
	pagePath = "test/release/RECORD.md"
)

func main() {
	only := flag.String("only", "", "run only these steps, even if they have passed; names separated by commas")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	c := check{steps: steps(), dir: logDir, page: pagePath, out: os.Stdout, checkout: ".", execute: execute}
	err := c.run(ctx, names(*only))
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}

func names(list string) []string { return strings.Fields(strings.ReplaceAll(list, ",", " ")) }

// check runs steps and records their results.
type check struct {
	steps     []step
	dir, page string
	out       io.Writer
	checkout  checkout
	execute   func(ctx context.Context, r run, log io.Writer) error
}

// run runs the steps named in only, or else those whose result does not stand. It goes on after a failure.
func (c check) run(ctx context.Context, only []string) error {
	for _, name := range only {
		if !slices.ContainsFunc(c.steps, func(s step) bool { return s.name == name }) {
			return fmt.Errorf("there is no step %q; %s lists them", name, c.page)
		}
	}
	rec, err := loadRecord(c.page)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(c.dir, 0o755); err != nil {
		return err
	}
	var failures, due []string
	for _, s := range c.steps {
		if !slices.Contains(only, s.name) {
			if c.stands(s, rec.of(s.name)) {
				continue
			}
			if len(only) > 0 {
				due = append(due, s.name)
				continue
			}
		}
		r, err := c.runStep(ctx, s, rec.of(s.name))
		if err != nil {
			return err
		}
		if r.outcome == failed {
			failures = append(failures, s.name)
		}
		rec.results[s.name] = r
		if err := rec.save(c.page, c.steps); err != nil {
			return err
		}
	}
	fmt.Fprintf(c.out, "\n%s\nthe recorded steps take %s\n", rec.table(c.steps), rec.duration(c.steps))
	if len(due) > 0 {
		fmt.Fprintf(c.out, "still to run: %s\n", strings.Join(due, ", "))
	}
	if len(failures) > 0 {
		return fmt.Errorf("these steps failed: %s; their logs are in %s", strings.Join(failures, ", "), c.dir)
	}
	return nil
}

// stands reports whether the step has passed, and nothing that it is about has changed since.
func (c check) stands(s step, last result) bool {
	return last.outcome == passed && c.checkout.unchangedSince(last.commit, s.paths())
}

// runStep returns an error only if the check cannot go on. An interrupted step has no result.
func (c check) runStep(ctx context.Context, s step, last result) (result, error) {
	commit, err := c.checkout.commit()
	if err != nil {
		return result{}, err
	}
	// The log of a failure outlives the next attempt.
	path := filepath.Join(c.dir, fmt.Sprintf("%s.%d.log", s.name, last.failures+1))
	log, err := os.Create(path)
	if err != nil {
		return result{}, err
	}
	defer log.Close()
	fmt.Fprintf(c.out, "== %s: started at %s, log in %s\n", s.name, time.Now().Format(time.TimeOnly), path)

	limited, cancel := context.WithTimeout(ctx, stepLimit)
	defer cancel()
	began := time.Now()
	for _, r := range s.runs {
		var output strings.Builder
		runErr := c.execute(limited, r, io.MultiWriter(log, &output))
		if ctx.Err() != nil {
			return result{}, fmt.Errorf("interrupted during %s; run the command again to resume", s.name)
		}
		if limited.Err() != nil {
			err = errors.Join(err, fmt.Errorf("the step did not end within %s", stepLimit))
			break
		}
		if runErr == nil {
			runErr = checkOutput(output.String(), r)
		}
		err = errors.Join(err, runErr)
	}
	r := result{outcome: passed, commit: commit, duration: time.Since(began).Round(time.Second), failures: last.failures}
	if err != nil {
		r.outcome = failed
		r.failures++
		printEnd(c.out, path)
		fmt.Fprintln(io.MultiWriter(log, c.out), err)
	}
	fmt.Fprintf(c.out, "== %s: %s after %s\n", s.name, r.outcome, r.duration)
	return r, nil
}

// printEnd prints the last lines of a log, which usually say why a step could not start.
func printEnd(out io.Writer, path string) {
	text, err := os.ReadFile(path)
	if err != nil {
		fmt.Fprintln(out, err)
		return
	}
	lines := slices.Collect(strings.Lines(string(text)))
	fmt.Fprint(out, strings.Join(lines[max(0, len(lines)-10):], ""))
}
