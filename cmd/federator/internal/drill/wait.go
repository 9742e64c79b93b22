package drill

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/wait"
)

const (
	pollInterval = 500 * time.Millisecond
	// unreachableTimeout is how long --wait tolerates an unreachable agent, which may be restarting.
	unreachableTimeout = 30 * time.Second
)

// follow implements --wait. It prints a drill's progress, and fails unless the drill passes.
func (a *app) follow(ctx context.Context, d *pb.DrillInfo) error {
	progress := progressPrinter{printf: func(format string, args ...any) { a.Say(fmt.Sprintf(format, args...)) }}
	if a.MachineReadable() {
		progress.printf = func(string, ...any) {}
	}
	progress.printf("drill %s: %s of %s; Ctrl-C leaves it running, \"federator drill stop %s\" ends it",
		d.GetId(), kindNoun(d.GetKind()), d.GetScope(), d.GetId())
	lastAnswer := time.Now()
	progress.update(d)
	for d.GetOutcome() == "" {
		if !wait.For(ctx, pollInterval) {
			return ctx.Err()
		}
		next, err := a.getDrill(ctx, d.GetId())
		if err == nil {
			d, lastAnswer = next, time.Now()
		} else if time.Since(lastAnswer) > unreachableTimeout {
			return err
		}
		progress.update(d)
	}
	if a.MachineReadable() {
		if err := a.Print(d, nil); err != nil {
			return err
		}
	}
	switch catalog.DrillOutcome(d.GetOutcome()) {
	case catalog.OutcomeSucceeded:
		return a.awaitObjective(ctx, d.GetId(), &progress)
	case catalog.OutcomeAborted: // the drill has found what it was looking for
		return fmt.Errorf("the drill was aborted; for advice: federator drill report %s%w", d.GetId(), cli.ErrProblems)
	}
	return fmt.Errorf("the drill did not complete: %s", outcomeText(d))
}

func (a *app) getDrill(ctx context.Context, id string) (d *pb.DrillInfo, err error) {
	err = a.Call(ctx, func(ctx context.Context, agent pb.OperatorClient) (err error) {
		d, err = agent.GetDrill(ctx, &pb.GetDrillRequest{Id: id})
		return err
	})
	return d, err
}

// awaitObjective prints the verdict. That is known only when each region has watched the calls after the return, and has sent its
// samples, which record where its clients were sent during the drill.
func (a *app) awaitObjective(ctx context.Context, id string, progress *progressPrinter) error {
	watchAfter := catalog.DefaultWatchAfter
	for began := time.Now(); ; {
		report, err := a.getReport(ctx, id)
		watchAfter = cmp.Or(time.Duration(report.WatchAfter), watchAfter)
		var missing []string
		for _, r := range report.Regions {
			if r.Samples == nil {
				missing = append(missing, r.Region)
			}
		}
		mayChange := report.Verdict == drill.Unproven && !report.Final && len(missing) > 0
		if (err == nil && !mayChange) || time.Since(began) > watchAfter+drill.EvidenceWithin {
			if err != nil {
				return err
			}
			for _, reason := range report.Why {
				progress.printf("  %s", reason)
			}
			progress.printf("verdict: %s; for details: federator drill report %s", report.Verdict, id)
			if report.Verdict != drill.Passed {
				return cli.ErrProblems
			}
			return nil
		}
		if err == nil {
			progress.once("calls are judged for up to %s after the return", watchAfter)
			progress.once("waiting for the samples of %s", strings.Join(missing, ", "))
		}
		if !wait.For(ctx, pollInterval) {
			return ctx.Err()
		}
	}
}

func (a *app) getReport(ctx context.Context, id string) (report drill.Report, err error) {
	err = a.Call(ctx, func(ctx context.Context, agent pb.OperatorClient) error {
		r, err := agent.ReportDrill(ctx, &pb.ReportDrillRequest{Id: id, Format: "json"})
		if err == nil {
			err = json.Unmarshal(r.GetReport(), &report)
		}
		report.Verdict = drill.Verdict(r.GetVerdict())
		return err
	})
	return report, err
}

// progressPrinter prints the changes in a drill's state.
type progressPrinter struct {
	printf  func(string, ...any)
	printed []string
	phase   string
}

// once prints a line unless it was printed before.
func (p *progressPrinter) once(format string, args ...any) {
	line := fmt.Sprintf(format, args...)
	if !slices.Contains(p.printed, line) {
		p.printed = append(p.printed, line)
		p.printf("%s", line)
	}
}

func (p *progressPrinter) update(d *pb.DrillInfo) {
	for _, b := range d.GetBallots() {
		switch b.GetVote() {
		case "granted":
			p.once("  %s approved the drill", b.GetRegion())
		case "refused":
			p.once("  %s refused the drill: %s", b.GetRegion(), b.GetReason())
		}
	}
	if d.GetState() == "running" && d.GetPhase() != p.phase {
		p.phase = d.GetPhase()
		p.printf("%s: phase %s, %s remaining", output.Rounded(d.GetElapsed()), p.phase, cmp.Or(output.Rounded(d.GetRemaining()), "0s"))
	}
	for _, b := range d.GetBallots() {
		for _, ack := range b.GetAcks() {
			if ack.GetPhase() == "over" {
				p.once("  %s: the drill is over", b.GetRegion())
			} else {
				p.once("  %s: phase %s is in effect", b.GetRegion(), ack.GetPhase())
			}
		}
		if b.GetEnd() != "" {
			p.once("  %s is ending the drill: %s", b.GetRegion(), b.GetEnd())
		}
	}
	if d.GetIgnored() != "" {
		p.once("  ignored %s", d.GetIgnored())
	}
	if d.GetOutcome() != "" {
		p.once("ended: %s", outcomeText(d))
	}
}

func outcomeText(d *pb.DrillInfo) string {
	text := drill.OutcomeText(catalog.DrillOutcome(d.GetOutcome()))
	if d.GetDetail() == "" {
		return text
	}
	return text + ", " + d.GetDetail()
}
