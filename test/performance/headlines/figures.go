package main

import (
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/federator/federator/test/performance/result"
)

// The columns of the table that "make bench-consul" writes.
const (
	ownColumn    = "federator"
	consulColumn = "Consul 1.7.3 (from 2020, no cluster peering)"
	tunedColumn  = "the same Consul, tuned"
)

// The rows of that table that the text and the chart both have.
const (
	recoveryRow    = "^A region goes dark: calls succeed again"
	failedCallsRow = "^A region goes dark: failed calls"
)

// headlines returns the README's figures as Markdown, and its chart as SVG, given the text of the two pages.
func headlines(performanceText, labText string) (text, svg string, err error) {
	performance := &page{path: performancePath, text: performanceText}
	lab := &page{path: labPath, text: labText}
	method := performance.parts(performance.text, `, (\d+ cores) of .*, median of ([5-9]|\d\d+) runs\.`)
	items := []string{
		darkRegion(performance), darkRegionOfPods(performance), overload(performance), costAtRest(performance),
		deadNode(performance), lostWrites(lab),
	}
	text = fmt.Sprintf("![%s](%s)\n\n- %s\n\nThe first four are rounded medians of %s runs on %s.\n",
		chartTitle, chartPath, strings.Join(items, "\n- "), method[1], method[0])
	svg = chart(performance)
	return text, svg, errors.Join(performance.err, lab.err)
}

// figure is a measured value, rounded to two significant digits.
type figure struct {
	value float64
	unit  string
}

func (f figure) String() string {
	return strings.TrimSpace(result.Count.Format(f.value) + " " + f.unit)
}

// leadingFigure reads the value with which a cell begins.
func leadingFigure(p *page, cell string) figure {
	parts := p.parts(cell, `^([\d,.]+) ?([^\s(]*)`)
	value := number(p, parts[0])
	if value > 0 {
		scale := math.Pow(10, 1-math.Floor(math.Log10(value)))
		value = math.Round(value*scale) / scale
	}
	return figure{value, parts[1]}
}

// median returns the figure of a cell that has a range, and refuses that of a single run.
func median(p *page, row, column string) figure {
	return leadingFigure(p, p.parts(p.cell(row, column), `^(.+ \(.+\))$`)[0])
}

const consulLink = "(" + performancePath + "#compared-with-consul)"

func darkRegion(p *page) string {
	return fmt.Sprintf("After a region goes dark, a DNS client's calls [succeed again in %s]%s. Consul 1.7.3, which is from 2020, needs %s when tuned, "+
		"and %s with its defaults.",
		median(p, recoveryRow, ownColumn), consulLink, median(p, recoveryRow, tunedColumn), median(p, recoveryRow, consulColumn))
}

// darkRegionOfPods also quotes the calls through gateways, which the node daemon cannot save.
func darkRegionOfPods(p *page) string {
	const calls, kept = "^20 new connections a second", "^a kept connection without a timeout"
	const daemon = "with [the node daemon](installation.md#the-node-daemon)"
	return fmt.Sprintf("A pod that calls such a region 20 times a second through kube-proxy [loses %s calls](%s#pods-in-a-dark-region), "+
		"and %s with the node daemon, which also frees a hanging connection in %s. Between separate networks, %s fail even then.",
		median(p, calls, "one network"), performancePath, median(p, calls, daemon), median(p, kept, daemon),
		median(p, calls, "with the daemon"))
}

func deadNode(p *page) string {
	text := strings.Join(strings.Fields(p.text), " ")
	times := p.parts(text, `kube-proxy failed for ([\d.]+ s) \(.*?without federator's probes for ([\d.]+ s) \(`)
	return fmt.Sprintf("After [a Kubernetes node dies](%s#dead-nodes), calls fail for %s, and for %s without federator's probes.",
		performancePath, times[0], times[1])
}

// overload quotes the DNS clients that keep their answers, which is what most programs do, and the worse result.
func overload(p *page) string {
	const envoy, dns = "^Failed requests: Envoy", "^Failed requests: DNS, keeping"
	return fmt.Sprintf("From 5 s after [the loss of a region at 70 %% load](%s#losing-a-region-at-70--load), %s of Envoy's requests fail, "+
		"and %s of those of DNS clients whose demand is declared. Without a declared capacity, %s and %s do.",
		performancePath, median(p, envoy, "result"), median(p, dns, "result"),
		leadingFigure(p, p.cell(envoy, "baseline")), leadingFigure(p, p.cell(dns, "baseline")))
}

func costAtRest(p *page) string {
	const cpu, memory = "^At rest: millicores of all", "^At rest: mean private memory"
	return fmt.Sprintf("[At rest]%s with 1,000 services, nine replicas use %s millicores together, and %s of private memory each. Consul uses %s and %s.",
		consulLink, median(p, cpu, ownColumn), median(p, memory, ownColumn), median(p, cpu, consulColumn), median(p, memory, consulColumn))
}

func lostWrites(p *page) string {
	scenarios := p.cells("", "writes acknowledged, lost")
	var lost float64
	for _, cell := range scenarios {
		lost += number(p, p.parts(cell, `^\d+, (\d+)$`)[0])
	}
	return fmt.Sprintf("In [%d scenarios](%s#results), which include crashes, partitions and damaged disks, %s acknowledged writes were lost.",
		len(scenarios), labPath, result.Count.Format(lost))
}

func number(p *page, text string) float64 {
	value, err := strconv.ParseFloat(strings.ReplaceAll(text, ",", ""), 64)
	if err != nil {
		p.fail("%q is not a number", text)
	}
	return value
}
