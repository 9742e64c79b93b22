package drill

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/calljudge"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/lists"
)

// Each region compares its clients' calls during a drill with a baseline from before it. Calls are "worse" if more of them fail or
// are slow. They are "stranded" if they still go into the drill's scope, and so would fail if the scope were really lost.

// worseCalls returns the reasons why a region fails because of its calls.
func (s *Story) worseCalls(r *RegionReport) (why []string) {
	if r.Calls == nil || !calljudge.Enforced(&s.Drill.Drill) {
		return nil
	}
	why = lists.Map(r.Calls.Worse, func(f calljudge.Finding) string { return stripControls(f.String()) })
	return brief.Most(why, 3)
}

type callTotals struct {
	calls, testRequests       uint64
	worse, stranded, unlisted int           // unlisted counts the findings that the regions' lists leave out
	judged                    int           // the number of regions that have compared their calls with the baseline
	unjudged                  []string      // the regions that have reported only their DNS answers
	partial                   []string      // the regions that have compared only a part of the drill
	baseline                  time.Duration // the shortest baseline of any region with calls
}

func (r *Report) callTotals() (t callTotals) {
	for _, region := range r.Regions {
		if region.Calls == nil {
			if region.Samples != nil {
				t.unjudged = append(t.unjudged, region.Region)
			}
			continue
		}
		if baseline := time.Duration(region.Calls.Baseline); region.Calls.Calls > 0 && (t.calls == 0 || baseline < t.baseline) {
			t.baseline = baseline
		}
		t.judged++
		t.calls += region.Calls.Calls
		t.testRequests += region.Calls.TestRequests
		t.worse += len(region.Calls.Worse)
		t.stranded += len(region.Calls.Stranded)
		t.unlisted += region.Calls.Unlisted
		if region.Calls.Partial {
			t.partial = append(t.partial, region.Region)
		}
	}
	return t
}

// caveats returns what a drill that has passed does not prove.
func (r *Report) caveats() (out []string) {
	t := r.callTotals()
	if t.judged == 0 {
		return nil
	}
	if t.calls == 0 && r.Kind != catalog.DrillFault && len(r.missingProof()) == 0 {
		out = append(out, "no calls were seen, so the drill does not show that the application worked")
	}
	if t.calls > 0 && t.testRequests == t.calls {
		out = append(out, "all calls were the replicas' test requests, which do not pass the clients' own routes and firewalls")
	}
	if t.worse > 0 {
		out = append(out, "calls got worse, which this drill only records")
	}
	if t.stranded > 0 {
		out = append(out, "some calls would fail in a real loss")
	}
	if len(t.unjudged) > 0 {
		out = append(out, "the calls of "+strings.Join(t.unjudged, ", ")+" were not judged")
	}
	return out
}

// describeCalls says what was judged. It returns "" while no region has reported anything.
func (r *Report) describeCalls() string {
	t := r.callTotals()
	var parts []string
	switch {
	case t.judged == 0: // only the notes below apply
	case t.calls == 0:
		parts = append(parts, "none were seen; only sidecars, gateways and gRPC clients report their calls, and no test request was sent")
	case t.baseline == 0 && t.worse == 0:
		parts = append(parts, fmt.Sprintf("%d were judged, and were within the budget", t.calls))
	case t.baseline == 0:
		parts = append(parts, fmt.Sprintf("%d were judged, and too many failed", t.calls))
	case t.worse == 0:
		parts = append(parts, fmt.Sprintf("%d were compared with the %s before the drill, and were no worse", t.calls, brief.About(t.baseline)))
	default:
		parts = append(parts, fmt.Sprintf("%d were compared with the %s before the drill, and some were worse", t.calls, brief.About(t.baseline)))
	}
	if t.testRequests > 0 {
		parts = append(parts, fmt.Sprintf("%d of them were test requests of the replicas", t.testRequests))
	}
	if len(t.partial) > 0 {
		parts = append(parts, "judged only in part in "+strings.Join(t.partial, ", ")+", whose leader changed")
	}
	if len(t.unjudged) > 0 {
		parts = append(parts, "not judged in "+strings.Join(t.unjudged, ", ")+", which may run an earlier release")
	}
	for _, region := range r.Regions {
		if region.Calls != nil && len(region.Calls.ToldToLeave) > 0 {
			services := stripControls(strings.Join(region.Calls.ToldToLeave, ", "))
			parts = append(parts, fmt.Sprintf("the provider of %s was told to leave %s", services, region.Region))
		}
	}
	if t.unlisted > 0 {
		parts = append(parts, fmt.Sprintf("%d more findings are not listed", t.unlisted))
	}
	return strings.Join(parts, "; ")
}

type callList struct {
	Title string
	Rows  []callRow
}

// callRow describes calls of the clients in one region.
type callRow struct{ Region, What string }

// callLists returns the calls that got worse, that would fail in a real loss, and that were not moved. It leaves out an empty list.
func (r *Report) callLists() []callList {
	worse := callList{Title: "Calls that got worse"}
	stranded := callList{Title: "Calls that would fail in a real loss"}
	unmoved := callList{Title: "Traffic that the drill did not test"}
	stayed := callList{Title: "Clients that did not follow in time"}
	for _, region := range r.Regions {
		if region.Calls == nil {
			continue
		}
		for _, text := range printable(slices.Concat(region.departure().Stayed, region.departure().Late)) {
			stayed.Rows = append(stayed.Rows, callRow{region.Region, text})
		}
		for _, f := range region.Calls.Worse {
			worse.Rows = append(worse.Rows, callRow{region.Region, stripControls(f.String())})
		}
		for _, s := range region.Calls.Stranded {
			stranded.Rows = append(stranded.Rows, callRow{region.Region, stripControls(s.String())})
		}
		for _, text := range slices.Concat(region.Calls.Unmoved, region.departure().Unknown) {
			unmoved.Rows = append(unmoved.Rows, callRow{region.Region, stripControls(text)})
		}
	}
	return slices.DeleteFunc([]callList{worse, stayed, stranded, unmoved}, func(l callList) bool { return len(l.Rows) == 0 })
}
