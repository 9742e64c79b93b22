package drill

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/lists"
)

// Text writes the report for a terminal. It removes control characters from text that operators
// entered.
func (r *Report) Text(to io.Writer) error {
	w := tabwriter.NewWriter(to, 0, 0, 2, ' ', 0)
	line := func(format string, args ...any) {
		for i, a := range args {
			if text, ok := a.(string); ok {
				args[i] = stripControls(text)
			}
		}
		fmt.Fprintf(w, format+"\n", args...)
	}
	line("%s: %s", strings.ToUpper(r.Verdict.Text()), strings.Join(r.Why, "; "))
	line("")
	line("drill\t%s, %s", r.ID, r.describeAction())
	line("by\t%s", r.describeActor())
	if r.Reason != "" {
		line("reason\t%s", r.Reason)
	}
	line("shape\t%s", describeShape(r.Shape))
	if r.Objective > 0 {
		line("objective\t%s after the ramp, no answer points to %s", time.Duration(r.Objective), r.Scope)
	}
	line("ran\t%s", r.describeTimes())
	line("outcome\t%s", r.outcome())
	line("answers\t%d lookups, %d failed, %d pointed to %s, %d of them late",
		r.Totals.Lookups, r.Totals.Failed, r.Totals.Scope, r.Scope, r.Totals.Late)
	if r.Totals.Requests.Total > 0 {
		line("requests\t%s", r.describeRequests())
	}
	if calls := r.describeCalls(); calls != "" {
		line("calls\t%s", calls)
	}
	line("")
	_ = w.Flush() // the final Flush returns any write error
	for _, list := range r.callLists() {
		line("%s, by the region that saw them:", list.Title)
		for _, row := range list.Rows {
			line("  %s\t%s", row.Region, row.What)
		}
		line("")
		_ = w.Flush()
	}
	line("REGION\tVOTE\tSHIFTED AFTER\tLOOKUPS\tFAILED\tTO SCOPE\tLATE\tP50\tP99\tVERDICT\tWHY")
	for i := range r.Regions {
		g := &r.Regions[i]
		line("%s\t%s\t%s\t%d\t%d\t%d\t%d\t%s\t%s\t%s\t%s", g.Region, g.Vote, cmp.Or(r.shiftedAfter(g), "-"), g.Tally.Lookups, g.Tally.Failed,
			g.Tally.Scope, g.Tally.Late, formatLatency(g.P50), formatLatency(g.P99), g.Verdict.Text(), strings.Join(append(reasonOf(g), g.Why...), "; "))
	}
	line("")
	_ = w.Flush()
	if r.Totals.Requests.Total > 0 {
		line("REGION\tXDS REQUESTS\tERRORS\tTO SCOPE\tLATE")
		for _, g := range r.Regions {
			line("%s\t%d\t%d\t%d\t%d", g.Region, g.Tally.Requests.Total, g.Tally.Requests.Errors, g.Tally.Requests.Scope, g.Tally.LateRequests)
		}
		line("")
		_ = w.Flush()
	}
	for _, e := range r.Events {
		line("%s\t%s\t%s", e.At.UTC().Format("2006-01-02 15:04:05.000"), e.Region, e.What)
	}
	return w.Flush()
}

// stripControls drops control characters, so that a reason can neither move the cursor nor
// pass for a line of its own.
func stripControls(s string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == '\n' || r == '\t':
			return ' '
		case unicode.IsControl(r) || unicode.Is(unicode.Cf, r):
			return -1
		}
		return r
	}, s)
}

func printable(texts []string) []string { return lists.Map(texts, stripControls) }

func reasonOf(g *RegionReport) []string {
	if g.Reason == "" {
		return nil
	}
	return []string{g.Vote + ": " + g.Reason}
}

func (r *Report) describeAction() string {
	if r.Kind == catalog.DrillIsolate {
		return "isolation of " + r.Scope
	}
	if r.Kind == catalog.DrillFault {
		return "fault injection in " + r.Scope + ": " + r.Fault
	}
	return "evacuation of " + r.Scope
}

func (r *Report) describeActor() string {
	out := r.Actor
	if r.Schedule != "" {
		out = "schedule " + r.Schedule
	}
	if r.Forced {
		out += ", forced although its plan was unsafe"
	}
	return out + ", coordinated by " + r.Coordinator
}

func describeShape(s catalog.Shape) string {
	return fmt.Sprintf("ramp %s, hold %s, return %s", time.Duration(s.Ramp), time.Duration(s.Hold), time.Duration(s.Return))
}

func (r *Report) describeTimes() string {
	switch {
	case r.Begun.IsZero():
		return "never"
	case r.Ended.IsZero():
		return fmt.Sprintf("since %s, now in phase %s", formatTime(r.Begun), r.Phase)
	}
	return fmt.Sprintf("%s to %s (%s)", formatTime(r.Begun), formatTime(r.Ended), brief.About(r.Ended.Sub(r.Begun)))
}

func (r *Report) outcome() string {
	out := cmp.Or(OutcomeText(r.Outcome), string(r.State))
	if r.Detail != "" {
		out += ": " + r.Detail
	}
	return out
}

// shiftedAfter returns how long after the start the region's traffic had shifted, or "" if the region did not
// report it.
func (r *Report) shiftedAfter(g *RegionReport) string {
	for _, a := range g.Acks {
		if a.Phase == catalog.PhaseHold && !r.Begun.IsZero() {
			return brief.About(a.At.Sub(r.Begun)).String()
		}
	}
	return ""
}

func formatTime(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") }

// formatLatency writes a short duration, "-" for none.
func formatLatency(d catalog.Duration) string {
	if d == 0 {
		return "-"
	}
	return time.Duration(d).Round(time.Microsecond).String()
}
