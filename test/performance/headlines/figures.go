package main

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/federator/federator/test/performance/result"
)

// headlines returns the README's figures as Markdown, given the text of the two pages.
func headlines(performanceText, labText string) (string, error) {
	performance := &page{path: performancePath, text: performanceText}
	lab := &page{path: labPath, text: labText}
	method := performance.parts(performance.text, `, (\d+ cores) of .*, median of ([5-9]|\d\d+) runs\.`)
	table := result.Table{
		Header: []string{"question", "federator", "compared with"},
		Rows: [][]string{
			overload(performance),
			besideConsul(performance, "[How soon do a DNS client's calls succeed again]"+consulLink+" after a region goes dark?",
				"^A region goes dark: calls succeed again"),
			besideConsul(performance, "How many of its 20 calls a second fail until then?", "^A region goes dark: failed calls"),
			besideConsul(performance, "How soon do they succeed after a region's processes are killed?", "^A region is killed: calls succeed again"),
			besideConsul(performance, "How many calls stay with a healthy region whose control plane has died?", "^Only a region's servers are killed: calls that"),
			besideConsul(performance, "How many false failovers in ten minutes of 20 % packet loss?", "^Ten minutes of 20 % loss: false failovers"),
			dnsCPU(performance),
			lostWrites(lab),
		},
	}
	text := fmt.Sprintf("%s\n%s\nA figure with parentheses is the median of %s runs on %s, with its range. "+
		"That Consul is from 2020, and has no cluster peering.\n",
		table.Markdown(), sidecarCost(performance), method[1], method[0])
	return text, errors.Join(performance.err, lab.err)
}

// medianOfRuns returns a result with its range, and refuses that of a single run.
func medianOfRuns(p *page, row string) string {
	return p.parts(p.cell(row, "result"), `^(.+ \(.+\))$`)[0]
}

// baseline returns the value of a row's baseline, without its name.
func baseline(p *page, row string) string {
	return p.parts(p.cell(row, "baseline"), `^(.+) \(`)[0]
}

// overload quotes the DNS clients that keep their answers, which is what most programs do, and the worse result.
func overload(p *page) []string {
	clients := func(figure func(*page, string) string) string {
		const row = "^Failed requests: "
		return fmt.Sprintf("Envoy %s, gRPC %s, DNS %s", figure(p, row+"Envoy"), figure(p, row+"gRPC"), figure(p, row+"DNS, keeping"))
	}
	return []string{
		"[How many requests fail](docs/reference/measurements.md#losing-a-region-at-70--load) from 5 s after the largest of five regions is lost at 70 % load?",
		clients(medianOfRuns),
		"failover without a capacity: " + clients(baseline),
	}
}

const consulLink = "(docs/reference/measurements.md#compared-with-consul)"

// besideConsul quotes a row of "make bench-consul".
func besideConsul(p *page, question, row string) []string {
	return []string{
		question,
		p.cell(row, "federator"),
		fmt.Sprintf("Consul 1.7.3: %s with its defaults, %s tuned",
			p.cell(row, "Consul 1.7.3 (from 2020, no cluster peering)"), p.cell(row, "the same Consul, tuned")),
	}
}

func lostWrites(p *page) []string {
	scenarios := p.cells("", "writes acknowledged, lost")
	var lost float64
	for _, cell := range scenarios {
		lost += number(p, p.parts(cell, `^\d+, (\d+)$`)[0])
	}
	return []string{
		"[Does a region lose its acknowledged writes](test/lab/README.md#results) in crashes, partitions or disk damage?",
		fmt.Sprintf("%s in %d scenarios", result.Count.Format(lost), len(scenarios)),
		"-",
	}
}

func dnsCPU(p *page) []string {
	const row = "^CPU for an A query, compared with "
	return []string{
		"[How much CPU does a DNS answer take?](docs/reference/measurements.md#dns)",
		medianOfRuns(p, row+"CoreDNS"),
		fmt.Sprintf("CoreDNS from its cache: %s; NSD: %s", baseline(p, row+"CoreDNS"), baseline(p, row+"NSD")),
	}
}

func sidecarCost(p *page) string {
	return fmt.Sprintf("Two [sidecars](docs/reference/measurements.md#sidecars) add %s of CPU and %s of latency to an HTTP request, "+
		"and each Envoy has %s of resident memory. The sidecars of a node share all but %s of that. Each also has a helper process.",
		medianOfRuns(p, "^CPU of two sidecars for one HTTP request$"),
		medianOfRuns(p, "the latency that they add at the 50th percentile$"),
		medianOfRuns(p, "^Resident memory of a sidecar's Envoy"),
		medianOfRuns(p, "^The part of it that other Envoys on the node do not share$"))
}

func number(p *page, text string) float64 {
	value, err := strconv.ParseFloat(strings.ReplaceAll(text, ",", ""), 64)
	if err != nil {
		p.fail("%q is not a number", text)
	}
	return value
}
