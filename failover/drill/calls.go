package drill

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/failover/ledger"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/lists"
)

type callTotals struct {
	calls, testRequests uint64
	worse, unlisted     int           // unlisted counts the findings that the regions' lists leave out
	judged              int           // the number of regions that have compared their calls with the baseline
	unjudged            []string      // the regions that have reported only their DNS answers
	partial             []string      // the regions that have compared only a part of the drill
	baseline            time.Duration // the shortest baseline of any region with calls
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
		t.unlisted += region.Calls.Unlisted
		if region.Calls.Partial {
			t.partial = append(t.partial, region.Region)
		}
	}
	return t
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

// callLists returns the calls that got worse, and the ledger of callers. It leaves out an empty list.
func (r *Report) callLists() []callList {
	worse := callList{Title: "Calls that got worse"}
	callers := callList{Title: "Callers of the scope"}
	for _, region := range r.Regions {
		e := region.Calls
		if e == nil {
			continue
		}
		for _, f := range e.Worse {
			worse.Rows = append(worse.Rows, callRow{region.Region, stripControls(f.String())})
		}
		sentences := e.sentences()
		if l := e.Ledger; l != nil {
			place, _, _ := strings.Cut(r.Scope, ", service ")
			sentences = lists.Map(l.Entries, func(entry ledger.Entry) string { return entry.Describe(place) })
			if l.Unlisted > 0 {
				sentences = append(sentences, brief.Count(l.Unlisted, "more caller")+" did no worse")
			}
			sentences = append(sentences, lists.Map(l.Limits, ledger.Limit.String)...)
		}
		for _, text := range printable(sentences) {
			callers.Rows = append(callers.Rows, callRow{region.Region, text})
		}
	}
	return slices.DeleteFunc([]callList{worse, callers}, func(l callList) bool { return len(l.Rows) == 0 })
}
