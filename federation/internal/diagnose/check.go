package diagnose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/internal/signals/health"
	"github.com/federator/federator/peering/pb"
)

// The severities, worst first.
const (
	severe       = feature.Error
	warning      = feature.Warning
	info         = feature.Info
	maxSuggested = feature.MaxListed
	maxPerCode   = 20 // problems of one code that are listed one by one
	// maxCombined limits how many of the omitted problems contribute to the scope of their summary line.
	maxCombined = 200
)

// checkAll runs all examinations and sorts the problems by [health.Rank]. It also returns them unabridged.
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
	v.excuseStarting(found)
	slices.SortStableFunc(found, func(a, b feature.Problem) int {
		byRank := cmp.Compare(health.Rank(a.Severity, a.Code.String()), health.Rank(b.Severity, b.Code.String()))
		return cmp.Or(byRank, strings.Compare(a.Code.String(), b.Code.String()), strings.Compare(a.Subject, b.Subject))
	})
	for _, p := range abridged(found) {
		out.Problems = append(out.Problems, p.Proto(cmp.Or(examinationOf[p.Code.String()+" "+p.Subject], examinationOf[p.Code.String()])))
	}
	return out, found
}

// abridged lists at most maxPerCode problems of each code, so that they do not hide the other problems.
func abridged(found []feature.Problem) []feature.Problem {
	var out []feature.Problem
	for i := 0; i < len(found); {
		end := i
		for end < len(found) && found[end].Code == found[i].Code && found[end].Severity == found[i].Severity {
			end++
		}
		alike := found[i:end]
		out = append(out, alike[:min(len(alike), maxPerCode)]...)
		if rest := len(alike) - maxPerCode; rest > 0 {
			more := alike[maxPerCode]
			more.Found = "the same problem in " + more.Subject + " and others"
			more.Subject = fmt.Sprint(rest, health.MoreSuffix)
			more.Since = time.Time{}
			more.Affects = combinedScope(alike[maxPerCode:])
			out = append(out, more)
		}
		i = end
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
