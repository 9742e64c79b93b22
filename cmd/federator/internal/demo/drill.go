package demo

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// The timings of the drill in the scenario of "dev --story", which is kept short.
const (
	drillRamp       = 4 * time.Second
	drillHold       = 10 * time.Second
	drillReturn     = 4 * time.Second
	drillWatchAfter = 3 * time.Second
	drillObjective  = 2 * time.Second // how long after the ramp DNS may still answer with the evacuated region
	// drillStart is how long the vote and its replication to every region may take before the ramp begins.
	drillStart = 5 * time.Second
	// maxRefusals limits the retries of a refused drill. A region that is briefly unreachable is enough to cause a refusal.
	maxRefusals = 3
	// seemsLost is how long a region must be unreachable to count as lost, which aborts a drill.
	seemsLost = 2 * time.Second
	// reportWithin limits the time for the drill and for collecting the regions' samples.
	reportWithin = 2 * time.Minute
)

// drillReport holds the fields of a drill's report that the scenario checks.
type drillReport struct {
	Verdict  string    `json:"verdict"`
	Why      []string  `json:"why"`
	Outcome  string    `json:"outcome"`
	Detail   string    `json:"detail"`
	Begun    time.Time `json:"begun"`    // zero if the drill never began
	Deadline time.Time `json:"deadline"` // the end of the ramp plus the objective
	Restored time.Time `json:"restored"` // when traffic was allowed to return
	Totals   struct {
		Lookups, Failed, Late uint64 // a late answer named the evacuated region after Deadline
	} `json:"totals"`

	Regions []struct {
		Samples *struct{} `json:"samples"` // nil until the region has reported
	} `json:"regions"`
	id    string
	start time.Time // when the command was started
}

// refusal is why a drill did not begin.
type refusal string

func (r refusal) Error() string { return "it did not begin: " + string(r) }

// runDrillStep evacuates the victim region, us-west, in a drill, and compares the drill's report with the scenario's own lookups.
func (s *Story) runDrillStep(ctx context.Context) error {
	if !s.awaitRecovery(ctx) {
		return ctx.Err()
	}
	socket := s.replicasIn("eu-central")[0].Socket
	start := time.Now()
	report, err := s.drill(ctx, socket, s.awaitRecovery)
	var refused refusal
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.As(err, &refused), onlyLate(err): // a refusal or a timeout is recorded, and the scenario continues
		s.record(measurement{what: "a drill runs", since: start, took: time.Since(start), err: err})
		return nil
	case err != nil:
		return err
	}
	s.recordNoFailedLookups(report.start, "DNS lookups during the drill")
	s.record(measurement{what: "the regions agree on a drill", since: report.start, took: report.Begun.Sub(report.start), limit: drillStart})
	s.record(s.checkObjective(report))
	fromReport := report.measurement()
	if cpuWait := s.waits(report.Begun, time.Now()); report.Outcome == "aborted" && cpuWait >= seemsLost {
		fromReport.cpuWait = cpuWait // a region that got no CPU looked lost, which excuses the abort
	}
	s.record(fromReport)
	return s.saveHTMLReport(ctx, socket, report.id)
}

// drill runs a drill to its end, and retries if it is refused.
func (s *Story) drill(ctx context.Context, socket string, awaitRecovery func(context.Context) bool) (*drillReport, error) {
	for retries := 0; ; retries++ {
		report, err := s.attemptDrill(ctx, socket)
		var refused refusal
		if !errors.As(err, &refused) {
			return report, err
		}
		if retries >= maxRefusals || !awaitRecovery(ctx) {
			return nil, err
		}
		s.progress("   %v; retrying", err)
	}
}

// attemptDrill starts a drill and waits until it is over everywhere. It returns a [refusal] if the drill did not begin.
func (s *Story) attemptDrill(ctx context.Context, socket string) (*drillReport, error) {
	s.drills++
	id := fmt.Sprintf("story-%d", s.drills)
	// The plan may be unproven. If it is unsafe, the start is refused.
	if _, err := s.Federator(ctx, "drill", "plan", "--evacuate", victim, "--socket", socket); isFailure(err) {
		return nil, err
	}
	start := time.Now()
	if _, err := s.Federator(ctx, "drill", "start", "--evacuate", victim, "--id", id, "--reason", "the story",
		"--ramp", drillRamp.String(), "--hold", drillHold.String(), "--return", drillReturn.String(), "--objective", drillObjective.String(),
		"--watch-after", drillWatchAfter.String(),
		"--socket", socket); err != nil {
		return nil, asRefusal(err)
	}
	report, err := s.awaitReport(ctx, socket, id, (*drillReport).isFinal)
	if err != nil || !report.Begun.IsZero() {
		report.id, report.start = id, start
		return report, err
	}
	for _, r := range s.Replicas { // the drill was refused; a replica that does not know that yet would refuse the retry
		if _, err := s.awaitReport(ctx, r.Socket, id, func(d *drillReport) bool { return d.Outcome != "" }); err != nil {
			return nil, err
		}
	}
	return nil, refusal(fmt.Sprintf("%s: %s", report.Outcome, report.Detail))
}

// isFailure reports whether a command did not print its result. The exit code 3 only says that the result is not "passed".
func isFailure(err error) bool {
	const notPassed = 3
	exit, hasExited := errors.AsType[*exec.ExitError](err)
	return err != nil && (!hasExited || exit.ExitCode() != notPassed)
}

// asRefusal converts the command's error to a [refusal] if the plan was unsafe.
func asRefusal(err error) error {
	if strings.Contains(err.Error(), "the plan of this drill is unsafe") {
		return refusal(err.Error())
	}
	return err
}

// isFinal reports whether the report is final. Either the drill will never start, or it has ended and every region has sent its
// samples, which takes about ten more seconds.
func (d *drillReport) isFinal() bool {
	hasVerdict := d.Verdict != "unproven" && d.Verdict != "open" || d.lacksOnlyMachines()
	return d.Outcome != "" && (d.Begun.IsZero() || hasVerdict)
}

// lacksOnlyMachines reports whether the drill has proven all that it can in the demo, whose servers no machine reports.
func (d *drillReport) lacksOnlyMachines() bool {
	for _, region := range d.Regions {
		if region.Samples == nil {
			return false
		}
	}
	return d.Verdict == "unproven" && len(d.Why) > 0 && strings.Contains(d.Why[0], "no machine reports the connections")
}

// awaitReport waits until a replica's report of a drill satisfies a condition.
func (s *Story) awaitReport(ctx context.Context, socket, id string, done func(*drillReport) bool) (*drillReport, error) {
	ctx, cancel := withTimeLimit(ctx, reportWithin)
	defer cancel()
	report := &drillReport{}
	return report, s.await(ctx, "the regions to report their DNS answers", func() error {
		out, err := s.runUnrecorded(ctx, "drill", "report", id, "-o", "json", "--socket", socket)
		if isFailure(err) {
			return err
		}
		*report = drillReport{}
		if err := json.Unmarshal(out, report); err != nil {
			return fmt.Errorf("federator drill report -o json: %w", err)
		}
		if !done(report) {
			return fmt.Errorf("the report is %s: %v", report.Verdict, report.Why)
		}
		return nil
	})
}

// checkObjective checks in the scenario's own lookups that no answer contained the victim after the objective's deadline.
func (s *Story) checkObjective(report *drillReport) measurement {
	m := measurement{what: "answers that still named us-west after its traffic had to be gone", since: report.Deadline.Add(-drillObjective)}
	asked, late := 0, 0
	network := networkOf(victimNumber)
	for _, l := range s.watch.since(report.Deadline, func(l *lookup) bool { return l.err == nil }) {
		if l.asked.Before(report.Deadline) || l.answered.After(report.Restored) {
			continue
		}
		asked++
		if l.has(network) {
			late++
			m.took = max(m.took, l.asked.Sub(m.since))
		}
	}
	m.note = fmt.Sprintf("0 of %d", asked)
	switch {
	case asked == 0:
		m.err = errNoLookups
		m = m.until(report.Restored) // the measurement covers the whole period without lookups
	case late > 0:
		m.limit = drillObjective
		m.err = tooLate(fmt.Sprintf("%d of %d, the last after %v", late, asked, m.took.Round(time.Millisecond)))
	}
	return m
}

// measurement turns the report's verdict into a result of the scenario. If answers were only late, the result gets a period and
// a limit, so that [measurement.excuseCPUStarvation] can tell whether a busy machine explains the delay.
func (d *drillReport) measurement() measurement {
	m := measurement{what: "the drill's own report"}
	m.note = fmt.Sprintf("%s; %d lookups, %d failed, %d late", d.Verdict, d.Totals.Lookups, d.Totals.Failed, d.Totals.Late)
	if d.lacksOnlyMachines() {
		m.note += "; no machine reports the demo's listed servers"
	}
	if d.Verdict != "passed" && !d.lacksOnlyMachines() || d.Outcome != "succeeded" || d.Totals.Lookups == 0 {
		m.err = fmt.Errorf("%s, %s: %v", d.Outcome, m.note, d.Why)
		if d.Totals.Failed == 0 && d.Totals.Late > 0 { // the report does not say how late, so assume twice the objective
			m.err = tooLate(m.err.Error())
			m.since, m.took, m.limit = d.Deadline.Add(-drillObjective), 2*drillObjective, drillObjective
		}
	}
	return m
}

func (s *Story) saveHTMLReport(ctx context.Context, socket, id string) error {
	path := filepath.Join(s.dir, "drill-report.html")
	if _, err := s.Federator(ctx, "drill", "report", id, "-o", "html", "--file", path, "--socket", socket); isFailure(err) {
		return err
	}
	page, err := os.Stat(path)
	if err != nil {
		return err
	}
	s.record(measurement{what: "the drill's report as a page", note: fmt.Sprintf("%d KiB", page.Size()>>10)})
	return nil
}
