package verdicts

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"
)

// The part of a document that is made by a run is between these lines.
const (
	opening = "<!-- verdicts -->"
	closing = "<!-- /verdicts -->"
)

// Table writes results as a table in Markdown, a column for each.
func Table(results []Result) string {
	var b strings.Builder
	row := startTable(&b, results)
	row("network conditions, alternating", func(r Result) string { return strings.Join(r.Weathers, "; ") })
	row("start, seed", func(r Result) string { return fmt.Sprintf("%s, %d", r.Date.Format("2006-01-02 15:04 UTC"), r.Seed) })
	row("time without a region failure, minimum over all pairs of regions", func(r Result) string { return minutes(r.Quiet) })
	row("**false alarms and false detours**", func(r Result) string { return fmt.Sprintf("**%d**", len(r.False)) })
	row("alarms caused by stalls of the simulated WAN", func(r Result) string {
		return fmt.Sprintf("%d, in %d stalls of 1 s or more; longest delay %.1f s", len(r.OfStalls), r.Stalls, r.Late.Seconds())
	})
	row("detours around a region that had failed", func(r Result) string { return fmt.Sprint(r.Detours) })
	row("region failures", func(r Result) string { return kinds(r.Losses) })
	row("**time until all other agents report `silent`** (median / worst)", func(r Result) string {
		return "**" + middleAndWorst(each(r.Losses, func(l SeenLoss) time.Duration { return l.Silent })) + "**"
	})
	row("**time until all other agents report `out`**", func(r Result) string {
		return "**" + middleAndWorst(each(r.Losses, func(l SeenLoss) time.Duration { return l.Out })) + "**"
	})
	row("time until all agents detect the recovery", func(r Result) string {
		return middleAndWorst(each(r.Losses, func(l SeenLoss) time.Duration { return l.Back }))
	})
	for i := range peers(results) {
		row(fmt.Sprintf("memberlist %s: members", results[0].Peers[i].Name), func(r Result) string { return fmt.Sprint(r.Peers[i].Members) })
		row("live members declared dead; reports of that", func(r Result) string {
			return fmt.Sprintf("%d; %d", r.Peers[i].FalseDeaths, r.Peers[i].Reports)
		})
		row("time until all other members detect a region failure", func(r Result) string { return middleAndWorst(r.Peers[i].Known) })
	}
	row("CPU of one agent", func(r Result) string {
		return fmt.Sprintf("%.1f %% of a core", 100*r.Counts.CPU/max(1, r.Elapsed.Seconds())/float64(max(1, r.Agents)))
	})
	return b.String()
}

// Conditions writes a table of what explains an unusual run. It is for the log, not for the manual.
func Conditions(results []Result) string {
	var b strings.Builder
	row := startTable(&b, results)
	row("duration", func(r Result) string { return minutes(r.Elapsed) })
	row("agents", func(r Result) string { return fmt.Sprintf("%d in 3 regions", r.Agents) })
	row("heartbeats sent; answered", func(r Result) string {
		return fmt.Sprintf("%.0f; %.0f %%", r.Counts.Sent, 100*r.Counts.Answered/max(1, r.Counts.Sent))
	})
	row("failures detected within 5 s plus CPU wait time", func(r Result) string { return inTime(r.Losses) })
	row("load average, mean / maximum", func(r Result) string {
		return fmt.Sprintf("%.1f / %.1f on %d cores", r.LoadMean, r.LoadMost, r.Cores)
	})
	row("scheduling priority", func(r Result) string { return r.Priority })
	row("agent pauses of 200 ms or more", func(r Result) string { return fmt.Sprintf("%.0f", r.Counts.Pauses) })
	return b.String()
}

// startTable writes the header of a table with a column for each result, and returns the function that adds a row.
func startTable(b *strings.Builder, results []Result) func(name string, cell func(Result) string) {
	row := func(name string, cell func(Result) string) {
		fmt.Fprintf(b, "| %s |", name)
		for _, r := range results {
			fmt.Fprintf(b, " %s |", cell(r))
		}
		b.WriteString("\n")
	}
	row("", func(r Result) string { return r.World })
	b.WriteString("|---" + strings.Repeat("|---", len(results)) + "|\n")
	return row
}

func minutes(d time.Duration) string { return fmt.Sprintf("%.1f min", d.Minutes()) }

// peers are as many as every result has.
func peers(results []Result) int {
	n := len(results[0].Peers)
	for _, r := range results {
		n = min(n, len(r.Peers))
	}
	return n
}

func inTime(losses []SeenLoss) string {
	late, open := 0, 0
	for _, l := range losses {
		isLate, judged := l.Late()
		if isLate {
			late++
		}
		if !judged {
			open++
		}
	}
	text := fmt.Sprintf("%d of %d", len(losses)-late-open, len(losses))
	if open > 0 {
		text += fmt.Sprintf(", %d not judged", open)
	}
	return text
}

func kinds(losses []SeenLoss) string {
	count := map[Kind]int{}
	for _, l := range losses {
		count[l.Kind]++
	}
	return fmt.Sprintf("%d: %d isolated, %d killed", len(losses), count[Isolated], count[Killed])
}

// WriteInto replaces the text between the markers of a document. If the document does not
// exist, it is created and starts with head.
func WriteInto(path, head, text string) error {
	b, err := os.ReadFile(path)
	document := string(b)
	if errors.Is(err, fs.ErrNotExist) {
		document, err = head+"\n"+opening+"\n"+closing+"\n", nil
	}
	if err != nil {
		return err
	}
	before, rest, found := strings.Cut(document, opening+"\n")
	_, after, ends := strings.Cut(rest, closing+"\n")
	if !found || !ends {
		return fmt.Errorf("%s: expected the lines %s and %s, found no such part; add them where the table is to be", path, opening, closing)
	}
	return os.WriteFile(path, []byte(before+opening+"\n"+text+closing+"\n"+after), 0o644)
}
