package main

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/federator/federator/test/performance/result"
)

// lossColumn is the column of the results of "make verdicts" that the README quotes.
const lossColumn = "20 % loss"

// headlines returns the README's figures as Markdown, given the text of the three pages.
func headlines(performanceText, failoverText, labText string) (string, error) {
	performance := &page{path: performancePath, text: performanceText}
	failover := &page{path: failoverPath, text: failoverText}
	lab := &page{path: labPath, text: labText}
	cores := performance.parts(performance.text, `Measured on \S+ with (\d+ cores) `)[0]
	table := result.Table{
		Header: []string{"question, on " + cores, "answer", "compared with"},
		Rows: [][]string{
			overload(failover),
			regionLoss(performance),
			falseAlarms(performance),
			lostWrites(lab),
			dnsCPU(performance),
			sidecarCPU(performance),
			ingressCPU(performance),
		},
	}
	text := table.Markdown() + "\n" + sidecarCost(performance)
	return text, errors.Join(performance.err, failover.err, lab.err)
}

// overload quotes the DNS clients that keep their answers, which is what most programs do, and the worse result.
func overload(p *page) []string {
	clients := func(column string) string {
		return fmt.Sprintf("Envoy %s, gRPC %s, DNS %s", p.cell("^Envoy$", column), p.cell("^gRPC$", column), p.cell("^DNS, keeping", column))
	}
	return []string{
		"[How many requests fail](docs/failover.md#losing-a-region-at-70--load) from 5 s after the largest of five regions is lost at 70 % load?",
		clients("with it") + ", in one run",
		"the same failover without a capacity: " + clients("without a capacity"),
	}
}

func regionLoss(p *page) []string {
	times := p.parts(p.cell("^time until all other agents report `out`$", lossColumn), `^(\S+ s) / (\S+ s)$`)
	failures := p.parts(p.cell("^region failures$", lossColumn), `^(\d+): `)[0]
	return []string{
		"[How soon is a lost region detected](docs/performance.md#region-failure-detection), with 20 % packet loss?",
		fmt.Sprintf("%s median, %s worst of %s failures", times[0], times[1], failures),
		"memberlist: " + memberlist(p, "^time until all other members detect", `^(\S+ s) / \S+ s$`),
	}
}

func falseAlarms(p *page) []string {
	minutes := p.parts(p.cell("^time without a region failure", lossColumn), `^(\d+)\.\d min$`)[0]
	stalled := p.parts(p.cell("^alarms caused by stalls", lossColumn), `^(\d+)`)[0]
	return []string{
		fmt.Sprintf("[How many false alarms](docs/performance.md#region-failure-detection) in %s minutes of that loss?", minutes),
		fmt.Sprintf("%s, not counting %s alarms attributed to stalls of the network simulator", p.cell("^false alarms$", lossColumn), stalled),
		"live members that memberlist declared dead: " + memberlist(p, "^live members declared dead", `^(\d+); `),
	}
}

// memberlist quotes a row that the table has twice: for memberlist's LAN defaults, and then for its WAN defaults.
func memberlist(p *page, row, form string) string {
	cells := p.cells(row, lossColumn)
	if len(cells) != 2 {
		p.fail("%d rows match %q, expected two", len(cells), row)
		return ""
	}
	return fmt.Sprintf("%s with LAN defaults, %s with WAN defaults", p.parts(cells[0], form)[0], p.parts(cells[1], form)[0])
}

func lostWrites(p *page) []string {
	scenarios := p.cells("", "writes acknowledged, lost")
	var lost float64
	for _, cell := range scenarios {
		lost += number(p, p.parts(cell, `^\d+, (\d+)$`)[0])
	}
	return []string{
		"[Are acknowledged writes lost](test/lab/README.md#results) in crashes, partitions or disk damage?",
		fmt.Sprintf("%s in %d scenarios", result.Count.Format(lost), len(scenarios)),
		"-",
	}
}

// dnsCPU leaves out NXDOMAIN, which is cheaper than the answers that clients wait for.
func dnsCPU(p *page) []string {
	var ratios []float64
	for _, cell := range p.cells("^CPU for a query: (A|SRV),", "ratio") {
		ratios = append(ratios, number(p, cell))
	}
	if len(ratios) == 0 {
		return nil
	}
	return []string{"[How much CPU does a DNS answer take?](docs/performance.md#dns)", span(ratios...), "NSD"}
}

func sidecarCPU(p *page) []string {
	return []string{
		"[How much CPU do two sidecars take?](docs/performance.md#sidecars)",
		fmt.Sprintf("%.2f times as much; with a policy on paths, %s",
			number(p, p.cell("^CPU of two sidecars for one HTTP request$", "ratio")),
			overRuns(p, "^CPU of two sidecars for one HTTP request, with a policy on paths$", "That ratio is the least steady")),
		"two minimal Envoys with mTLS",
	}
}

func ingressCPU(p *page) []string {
	return []string{
		"[How much CPU does an ingress gateway take?](docs/performance.md#ingress)",
		overRuns(p, "^CPU for one request through a gateway with 30 routes$", "ratio of the CPU time with 30 routes"),
		"a minimal Envoy",
	}
}

// overRuns returns the range of a ratio that varies from run to run. The table has only the latest run, which may be
// the best one. The sentence that contains the words introduction has the range of the earlier runs.
func overRuns(p *page, row, introduction string) string {
	prose := strings.Join(strings.Fields(p.text), " ")
	ends := p.parts(prose, introduction+`[^.]* between (\d+\.\d+) and (\d+\.\d+)`)
	return span(number(p, ends[0]), number(p, ends[1]), number(p, p.cell(row, "ratio"))) + ", depending on the run"
}

func span(ratios ...float64) string {
	return fmt.Sprintf("%.2f to %.2f times as much", slices.Min(ratios), slices.Max(ratios))
}

func sidecarCost(p *page) string {
	return fmt.Sprintf("Two sidecars add %s of CPU and a median of %s to an HTTP request, and each needs its own memory: %s.\n",
		p.cell("^CPU of two sidecars for one HTTP request$", "result"),
		p.cell("the latency that they add at the 50th percentile$", "result"),
		p.cell("^Private resident memory$", "result"))
}

func number(p *page, text string) float64 {
	value, err := strconv.ParseFloat(strings.ReplaceAll(text, ",", ""), 64)
	if err != nil {
		p.fail("%q is not a number", text)
	}
	return value
}
