package locality

import (
	"fmt"
	"math"
	"strings"
)

// prioritySummary holds the fields of a [Priority] that most tests compare.
type prioritySummary struct {
	Load       uint32
	Panic      bool
	Localities []localityShare
}

// localityShare is a locality with its rounded percentage of all traffic.
type localityShare struct {
	At      string
	Percent int
	Stale   bool
}

func prioritiesOf(res Resolution) (out []prioritySummary) {
	for _, p := range res.Priorities {
		summary := prioritySummary{Load: p.Load, Panic: p.Panic}
		for _, l := range p.Localities {
			percent := int(math.RoundToEven(float64(l.Weight) / 10_000))
			summary.Localities = append(summary.Localities, localityShare{At: l.String(), Percent: percent, Stale: l.Stale})
		}
		out = append(out, summary)
	}
	return out
}

// exclusionSummary holds the fields of an [Omission] that tests compare.
type exclusionSummary struct {
	At    string
	Cause Cause
	Rule  string
}

func exclusionsOf(omissions []Omission) (out []exclusionSummary) {
	for _, o := range omissions {
		out = append(out, exclusionSummary{At: o.String(), Cause: o.Cause, Rule: o.Rule})
	}
	return out
}

// formatPriorities formats a resolution on one line, for failure messages and golden files. Each priority is written
// as LOAD[LOCALITY PERCENT, ...]. "!" marks panic mode, and "~" a stale locality.
func formatPriorities(res Resolution) string {
	var out []string
	for _, p := range res.Priorities {
		var in []string
		for _, l := range p.Localities {
			stale := ""
			if l.Stale {
				stale = "~"
			}
			in = append(in, fmt.Sprintf("%s%s %.0f", stale, l, float64(l.Weight)/10_000))
		}
		mark := ""
		if p.Panic {
			mark = "!"
		}
		out = append(out, fmt.Sprintf("%d%s[%s]", p.Load, mark, strings.Join(in, ", ")))
	}
	return strings.Join(out, " ")
}
