package diagnose

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/signals/health"
)

const (
	severe     = feature.Error
	warning    = feature.Warning
	info       = feature.Info
	maxListed  = feature.MaxListed // names or addresses that one message lists
	maxPerCode = 20                // problems of one code that are listed one by one
	// maxCombined limits how many of the omitted problems contribute to the scope of their summary line.
	maxCombined = 200
)

// checkAll runs all examinations. It returns the abridged response and the full list of problems, both sorted by [health.Rank].
func (v *View) checkAll() (*pb.CheckResponse, []feature.Problem) {
	out := &pb.CheckResponse{}
	var found []feature.Problem
	examinationOf := map[string]string{} // the examination that found a problem, keyed by code and also by code and subject
	for _, e := range v.examine() {
		if len(e.Problems) > 0 || !e.Skipped {
			out.Checked = append(out.Checked, e.Name)
		}
		for _, p := range e.Problems {
			found = append(found, p)
			examinationOf[p.Code.String()+" "+p.Subject] = e.Name
			examinationOf[p.Code.String()] = e.Name // for the line that summarizes the omitted problems
		}
	}
	v.downgradeStarting(found)
	slices.SortStableFunc(found, func(a, b feature.Problem) int {
		byRank := cmp.Compare(health.Rank(a.Severity, a.Code.String()), health.Rank(b.Severity, b.Code.String()))
		return cmp.Or(byRank, strings.Compare(a.Code.String(), b.Code.String()), strings.Compare(a.Subject, b.Subject))
	})
	for _, p := range abridged(found) {
		out.Problems = append(out.Problems, p.Proto(cmp.Or(examinationOf[p.Code.String()+" "+p.Subject], examinationOf[p.Code.String()])))
	}
	return out, found
}

// abridged keeps maxPerCode problems of each code and severity, and replaces the rest with one summary. found must be sorted.
func abridged(found []feature.Problem) []feature.Problem {
	var out []feature.Problem
	for start := 0; start < len(found); {
		end := start
		for end < len(found) && found[end].Code == found[start].Code && found[end].Severity == found[start].Severity {
			end++
		}
		alike := found[start:end]
		out = append(out, alike[:min(len(alike), maxPerCode)]...)
		if omitted := len(alike) - maxPerCode; omitted > 0 {
			summary := alike[maxPerCode]
			summary.Subject, summary.Found = health.SummaryTexts(omitted, summary.Subject)
			summary.Since = time.Time{}
			summary.Affects = combinedScope(alike[maxPerCode:])
			out = append(out, summary)
		}
		start = end
	}
	return out
}

// combinedScope returns everything that the first maxCombined problems affect.
func combinedScope(problems []feature.Problem) (all feature.Scope) {
	for _, p := range problems[:min(len(problems), maxCombined)] {
		all.Add(p.Affects)
	}
	slices.SortFunc(all.Services, catalog.ServiceName.Compare)
	all.Services = slices.Compact(all.Services)
	for _, names := range []*[]string{&all.Regions, &all.Clusters, &all.Objects} {
		slices.Sort(*names)
		*names = slices.Compact(*names)
	}
	return all
}
