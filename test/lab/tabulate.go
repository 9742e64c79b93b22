package lab

import (
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/test/lab/checker"
)

// The markers that enclose the table on its page.
const (
	TableBegin = "<!-- the table of the failure lab begins: make lab writes it -->"
	TableEnd   = "<!-- the table of the failure lab ends -->"
)

// Scenarios returns all scenarios of the lab, in the order in which they run.
func Scenarios() []Scenario { return slices.Concat(WideScenarios(), DeepScenarios()) }

// Rewrite replaces the text between the markers of a page with table.
func Rewrite(page, table string) (string, error) {
	before, rest, begins := strings.Cut(page, TableBegin)
	_, after, ends := strings.Cut(rest, TableEnd)
	if !begins || !ends {
		return "", fmt.Errorf("expected the lines %q and %q, found not both; put them where the table has to be", TableBegin, TableEnd)
	}
	return before + TableBegin + "\n" + table + TableEnd + after, nil
}

// Listed returns the names of the scenarios in a page's table.
func Listed(page string) []string {
	_, rest, _ := strings.Cut(page, TableBegin)
	table, _, _ := strings.Cut(rest, TableEnd)
	var names []string
	for line := range strings.Lines(table) {
		cells := strings.Split(line, "|")
		name := strings.TrimSpace(cells[min(1, len(cells)-1)])
		if len(cells) == columns+2 && name != "scenario" && !strings.HasPrefix(name, "---") {
			names = append(names, name)
		}
	}
	return names
}

const columns = 9

// Table formats the results of runs as Markdown. Every scenario must be in one of the runs.
func Table(runs []Run) (string, error) {
	rows := map[string]Row{}
	var b strings.Builder
	for _, run := range runs {
		fmt.Fprintf(&b, "World `%s`: %s, seed %d%s.  \n", run.World, run.Date.UTC().Format("2006-01-02 15:04 UTC"), run.Seed, run.summary())
		for _, row := range run.Rows {
			rows[row.Scenario] = row
		}
	}
	b.WriteString("\n| scenario | DNS queries, failed | longest stale answer | linearizable operations; slowest | writes acknowledged, lost | handshakes, failed | reported by check within | converged; check clean | other timings |\n")
	b.WriteString(strings.Repeat("|---", columns) + "|\n")
	for _, sc := range Scenarios() {
		row, ok := rows[sc.Name]
		if !ok {
			return "", fmt.Errorf("expected a result of the scenario %q, found none; run all of make lab", sc.Name)
		}
		b.WriteString(row.line())
	}
	return b.String(), nil
}

// line is the row as Markdown.
func (r Row) line() string {
	dns, mtls, kept := r.of("DNS"), r.of("mTLS"), r.of("acknowledged writes")
	check, whole := r.of("check"), r.of("convergence")
	operations, slowest := 0.0, 0.0
	for _, report := range r.Reports {
		if strings.HasPrefix(report.Checker, "linearizability") {
			operations += report.Checked.Value
			slowest = max(slowest, report.Worst.Value)
		}
	}
	named := "-"
	if check.Worst.Value > 0 {
		named = inSeconds(check.Worst.Value)
	}
	var also []string
	for _, f := range r.Figures {
		also = append(also, f.Name+" "+inSeconds(f.Value))
	}
	if n := r.notJudged(); n > 0 {
		also = append(also, fmt.Sprintf("**%d not judged**", n))
	}
	cells := []string{
		r.Scenario,
		fmt.Sprintf("%.0f, %d", dns.Checked.Value, dns.Total),
		inSeconds(dns.Worst.Value),
		fmt.Sprintf("%.0f; %s", operations, inSeconds(slowest)),
		fmt.Sprintf("%.0f, %d", kept.Checked.Value, kept.Total),
		fmt.Sprintf("%.0f, %d", mtls.Checked.Value, mtls.Total),
		named,
		fmt.Sprintf("%s; %s", inSeconds(whole.Worst.Value), inSeconds(more(check, "quiet within"))),
		strings.Join(also, ", "),
	}
	return "| " + strings.Join(cells, " | ") + " |\n"
}

// notJudged counts the missed deadlines that waiting for a CPU may explain.
func (r Row) notJudged() int {
	n := 0
	for _, report := range r.Reports {
		n += len(report.NotJudged)
	}
	return n
}

func inSeconds(v float64) string { return fmt.Sprintf("%.1f s", v) }

// of returns the report of a checker.
func (r Row) of(name string) checker.Report {
	for _, report := range r.Reports {
		if report.Checker == name {
			return report
		}
	}
	return checker.Report{}
}

// more returns one of a report's other figures.
func more(r checker.Report, name string) float64 {
	for _, f := range r.More {
		if f.Name == name {
			return f.Value
		}
	}
	return 0
}

// summary gives the duration of a complete run, and any violations of the growth limits.
// It omits the steepest growth rate: that comes from an agent that has just started,
// and does not indicate a leak.
func (run Run) summary() string {
	for _, row := range run.Rows {
		if !strings.HasPrefix(row.Scenario, longRun) {
			continue
		}
		text := fmt.Sprintf(", ran for %.0f s", row.Seconds)
		if n := row.of("growth").Total; n > 0 {
			text += fmt.Sprintf(", **violations of the growth limits: %d**", n)
		}
		return text
	}
	return ""
}
