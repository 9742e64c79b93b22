package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/federator/federator/test/performance/result"
)

// lossColumn is the column of the results of "make verdicts" that the README quotes.
const lossColumn = "20 % loss"

// headlines returns the README's figures as Markdown, given the text of the two pages.
func headlines(performanceText, labText string) (string, error) {
	performance := &page{path: performancePath, text: performanceText}
	lab := &page{path: labPath, text: labText}
	cores := performance.parts(performance.text, `Measured on \S+ with (\d+ cores) `)[0]
	table := result.Table{
		Header: []string{"what", "result"},
		Rows: [][]string{
			regionLoss(performance),
			falseAlarms(performance),
			lostWrites(lab),
			dnsCPU(performance),
			sidecarCPU(performance),
			ingressCPU(performance),
			applicationRate(performance),
			gatewayThroughput(performance),
			peakMemory(performance),
		},
	}
	text := fmt.Sprintf("On %s. The linked pages give the machine, the method, the commands and the other results.\n\n%s", cores, table.Markdown())
	return text, errors.Join(performance.err, lab.err)
}

func regionLoss(p *page) []string {
	times := p.parts(p.cell("^time until all other agents report `out`$", lossColumn), `^(\S+ s) / (\S+ s)$`)
	failures := p.parts(p.cell("^region failures$", lossColumn), `^\d+: (\d+) isolated, (\d+) killed$`)
	return []string{
		"[Every replica detects the loss of a region](docs/performance.md#region-failure-detection), with 20 % packet loss",
		fmt.Sprintf("%s median, %s worst of %s partitions and %s crashes", times[0], times[1], failures[0], failures[1]),
	}
}

func falseAlarms(p *page) []string {
	minutes := p.parts(p.cell("^time without a region failure", lossColumn), `^(\d+)\.\d min$`)[0]
	return []string{
		fmt.Sprintf("[False alarms](docs/performance.md#region-failure-detection) in %s minutes of that packet loss", minutes),
		p.cell("^false alarms$", lossColumn),
	}
}

func lostWrites(p *page) []string {
	scenarios := p.cells("", "writes acknowledged, lost")
	var lost float64
	for _, cell := range scenarios {
		lost += number(p, p.parts(cell, `^\d+, (\d+)$`)[0])
	}
	return []string{
		fmt.Sprintf("[Acknowledged writes lost](test/lab/README.md#results) in %d scenarios with crashes, partitions and damaged disks",
			len(scenarios)),
		result.Count.Format(lost),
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
	return []string{
		"[CPU for a DNS answer](docs/performance.md#dns) with A or SRV records, beside NSD",
		fmt.Sprintf("%.2f to %.2f times as much", slices.Min(ratios), slices.Max(ratios)),
	}
}

func sidecarCPU(p *page) []string {
	return []string{
		"[CPU of two sidecars for a request](docs/performance.md#sidecars), beside two minimal Envoys that do the same work",
		fmt.Sprintf("%.2f times as much, and %.2f with a policy on paths",
			number(p, p.cell("^CPU of two sidecars for one HTTP request$", "ratio")),
			number(p, p.cell("^CPU of two sidecars for one HTTP request, with a policy on paths$", "ratio"))),
	}
}

func ingressCPU(p *page) []string {
	return []string{
		"[CPU of an ingress gateway for a request](docs/performance.md#ingress), beside a minimal Envoy",
		fmt.Sprintf("%.2f times as much", number(p, p.cell("^CPU for one request through a gateway with 30 routes$", "ratio"))),
	}
}

func applicationRate(p *page) []string {
	const row = "^Requests a second through a gateway and five services"
	return []string{
		"[Requests a second through a gateway and five services](docs/performance.md#a-whole-application), all on those cores",
		p.cell(row, "result") + ", beside " + p.cell(row, "baseline"),
	}
}

func gatewayThroughput(p *page) []string {
	const row = "^Throughput of one connection$"
	return []string{
		"[One connection between separate networks](docs/performance.md#gateways), through two gateways",
		p.cell(row, "result") + ", beside " + p.cell(row, "baseline"),
	}
}

// peakMemory is the highest peak of all shapes of catalog, because a user must provision that much.
func peakMemory(p *page) []string {
	peaks := p.cells("names: peak resident memory", "result")
	if len(peaks) == 0 {
		return nil
	}
	mebibytes := func(cell string) float64 {
		size := p.parts(cell, `^(\S+) (MiB|GiB)$`)
		if size[1] == "GiB" {
			return 1024 * number(p, size[0])
		}
		return number(p, size[0])
	}
	return []string{
		"[Peak memory of a replica with a million endpoints](docs/performance.md#a-million-endpoints), including a full resync",
		slices.MaxFunc(peaks, func(a, b string) int { return cmp.Compare(mebibytes(a), mebibytes(b)) }),
	}
}

func number(p *page, text string) float64 {
	value, err := strconv.ParseFloat(strings.ReplaceAll(text, ",", ""), 64)
	if err != nil {
		p.fail("%q is not a number", text)
	}
	return value
}
