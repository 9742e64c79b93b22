package rollout

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/internal/api/rolloutpb"
)

func describe(r *canary.Rollout) string {
	if r.From == r.Service {
		return fmt.Sprintf("%s to %s", r.Service, r.To())
	}
	return fmt.Sprintf("%s from %s to %s", r.Service, r.From, r.To())
}

func describeSteps(s canary.Spec) string {
	order := "in " + strings.Join(s.Regions, ", ") + " together"
	if s.RegionByRegion || len(s.Regions) == 1 {
		order = "in " + strings.Join(s.Regions, ", then ")
	}
	return fmt.Sprintf("%s %%, at least %s each, %s", canary.FormatSteps(s.Steps), output.Duration(time.Duration(s.Interval)), order)
}

func describeLimits(s canary.Spec) string {
	a := s.Analysis
	text := fmt.Sprintf("%d requests a step; errors up to %g %%, and %g points above the stable version",
		a.MinRequests, float64(a.MaxErrorPercent)/100, float64(a.MaxErrorIncreasePercent)/100) // stored in hundredths of a percent
	if a.MaxLatency > 0 {
		text += "; latency up to " + a.MaxLatency.String()
	}
	if a.MaxLatencyIncreasePercent > 0 {
		text += fmt.Sprintf("; latency up to %d %% above the stable version", a.MaxLatencyIncreasePercent)
	}
	return text
}

func outcome(s canary.Status) string {
	switch {
	case s.State == canary.Finished:
		return fmt.Sprintf("finished: %s answers for %s", s.To(), s.Service)
	case s.State == canary.Aborted:
		return s.Abort.Reason
	case s.State == canary.RolledBack:
		return fmt.Sprintf("rolled back by %s: %s", s.Abort.Region, s.Abort.Reason)
	case s.Abort != nil:
		return fmt.Sprintf("%s by %s: %s", s.State, s.Abort.Region, s.Abort.Reason)
	}
	return string(s.State)
}

// confirmation returns the message for a successful pause, abort, resume or promote.
func confirmation(r *rolloutpb.CommandRequest, s canary.Status) string {
	text := "rollout " + s.ID
	switch {
	case r.GetVerb() == "pause":
		return text + " is paused; continue it with: federator rollout resume " + s.ID
	case r.GetVerb() == "abort":
		return text + " is aborted; all reachable regions return to " + s.From.String()
	case r.GetVerb() == "resume":
		text += " is resumed"
	case r.GetFull(): // this and the following cases are forms of promote
		text += " skips all remaining steps"
	case len(r.GetWithout()) > 0: // the regions whose votes the rollout no longer waits for
		text += " goes on"
	default:
		text += " skips its current step"
	}
	if len(r.GetWithout()) > 0 {
		text += " without " + strings.Join(s.Without, ", ")
	}
	if s.Pause.Paused {
		return text + " when you run: federator rollout resume " + s.ID
	}
	return text + "; watch it: federator rollout status " + s.ID
}

func errorRate(m canary.Measurement) string {
	if m.Samples == 0 {
		return "-"
	}
	return fmt.Sprintf("%.1f %%", 100*m.ErrorRate)
}

// latency shows the mean latency (or the result of --latency-query) and the 99th percentile, each if it was measured.
func latency(m canary.Measurement) string {
	var parts []string
	if m.Latency > 0 {
		parts = append(parts, time.Duration(m.Latency).Round(10*time.Microsecond).String())
	}
	if m.P99 > 0 {
		parts = append(parts, "p99 "+time.Duration(m.P99).Round(100*time.Microsecond).String())
	}
	return cmp.Or(strings.Join(parts, ", "), "-")
}

func timestamp(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// facts returns the settings and the state of a rollout, as labels and texts.
func facts(s canary.Status) [][2]string {
	all := [][2]string{
		{"rollout", s.ID + ", " + describe(&s.Rollout)},
		{"started", fmt.Sprintf("%s by %s in %s", timestamp(s.Created), s.Actor, s.Region)},
		{"reason", s.Reason}, {"steps", describeSteps(s.Spec)}, {"limits", describeLimits(s.Spec)},
		{"without", strings.Join(s.Without, ", ")}, {"state", outcome(s)},
	}
	for _, b := range s.Ballots { // a ballot is one region's record of the rollout
		if s.State == canary.Finished && b.Abort != nil {
			all = append(all, [2]string{"overruled", fmt.Sprintf("%s had rolled back while it was left out: %s", b.Region, b.Abort.Reason)})
		}
	}
	return slices.DeleteFunc(all, func(fact [2]string) bool { return fact[1] == "" })
}

func showStatus(p *output.Printer, s canary.Status) {
	for _, fact := range facts(s) {
		p.Line("%s\t%s", fact[0], fact[1])
	}
	p.Gap()
	p.Row("REGION", "STEP", "SHARE", "VERDICT", "REQUESTS", "ERRORS", "STABLE", "WAITING")
	for _, b := range s.Ballots {
		waiting := b.Hold.Message // why the region does not advance
		share := fmt.Sprint(s.Percents[b.Region], " %")
		if s.State.Ended() {
			waiting = ""
		} else if b.Granted.IsZero() && waiting == "" { // Granted is when the region agreed to the rollout
			waiting = "has not voted"
		}
		if step := b.Current(); step == nil {
			p.Row(b.Region, "", share, "", "", "", "", output.Remark(waiting))
		} else {
			e := step.Evidence
			p.Row(b.Region, fmt.Sprintf("%d/%d", step.Number, len(s.Spec.Steps)), share, string(step.Verdict),
				e.Canary.Requests, errorRate(e.Canary), errorRate(e.Stable), output.Remark(waiting))
		}
	}
}

func showList(p *output.Printer, all []canary.Summary) {
	p.Heading("ROLLOUT", "SERVICE", "TO", "STATE", "SHARE", "STARTED", "BY", "NOTE")
	for _, s := range all {
		share, note := "", s.Reason
		if percents := slices.Sorted(maps.Values(s.Percents)); !s.State.Ended() && len(percents) > 0 {
			share = fmt.Sprint(percents[len(percents)-1], " %")
			if percents[0] != percents[len(percents)-1] {
				share = fmt.Sprint(percents[0], "-", share)
			}
		}
		if s.Active { // the rollout has finished, and its version still gets the service's traffic
			note = "active"
		}
		p.Row(s.ID, s.Service.String(), s.To.String(), string(s.State), share, timestamp(s.Created), s.Actor, output.Remark(note))
	}
}

// expectedDuration is how long the steps take in a region with a steady rate of requests.
// A step lasts at least the interval, and until the new version, at its share of that rate, has answered MinRequests.
func expectedDuration(s canary.Spec, perSecond float64) (total time.Duration) {
	for _, percent := range s.Steps {
		secondsForMinRequests := float64(s.Analysis.MinRequests) * 100 / float64(percent) / perSecond
		total += max(time.Duration(s.Interval), time.Duration(min(secondsForMinRequests, 1e8)*float64(time.Second))) // 1e8 avoids overflow
	}
	return total.Round(time.Second)
}

func showPlan(p *output.Printer, plan canary.Plan) {
	r := &plan.Rollout
	if plan.Unneeded != "" {
		p.Line("nothing would start: %s", plan.Unneeded)
		return
	}
	p.Line("rollout\t%s", describe(r))
	p.Line("steps\t%s", describeSteps(r.Spec))
	p.Line("limits\t%s", describeLimits(r.Spec))
	p.Gap()
	p.Row("CLIENTS IN", "REQUESTS/S", "HEALTHY NEW ENDPOINTS", "STEPS TAKE")
	for _, region := range plan.Regions {
		rate, takes := "unknown", ""
		if region.Known {
			rate = fmt.Sprintf("%.1f", region.PerSecond)
		}
		if region.PerSecond > 0 {
			takes = output.Duration(expectedDuration(r.Spec, region.PerSecond))
		}
		p.Row(region.Region, rate, fmt.Sprintf("%d of %d", region.Healthy, region.Endpoints), takes)
	}
	p.Gap()
	output.ShowWarnings(p, plan.Warnings)
	for _, problem := range plan.Problems {
		p.Line("BLOCKS: %s", problem)
	}
	if len(plan.Problems) == 0 {
		p.Line("nothing blocks the rollout")
	}
}
