package rollout

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/internal/wait"
)

const (
	waitUsage    = "show progress until the rollout ends"
	pollInterval = 500 * time.Millisecond
	// unreachableTimeout is how long --wait tolerates an unreachable agent, which may be restarting.
	unreachableTimeout = 30 * time.Second
)

// follow prints a rollout's progress until it ends. It returns an error unless the rollout finished.
func (a *app) follow(ctx context.Context, s canary.Status) error {
	a.Say(fmt.Sprintf("rollout %s: %s; Ctrl-C leaves it running", s.ID, describe(&s.Rollout)))
	printed := map[string]bool{}
	lastAnswer := time.Now()
	for {
		for _, e := range progress(s) {
			if !printed[e.key] {
				printed[e.key] = true
				a.Say(output.Sanitize(fmt.Sprintf("%6s  %s: %s", sinceStart(s, e.at), e.region, e.text)))
			}
		}
		if s.State.Ended() {
			break
		}
		if !wait.For(ctx, pollInterval) {
			return ctx.Err()
		}
		if next, err := a.get(ctx, s.ID); err == nil {
			s, lastAnswer = next, time.Now()
		} else if time.Since(lastAnswer) > unreachableTimeout {
			return err
		}
	}
	a.Say(output.Sanitize(outcome(s)) + "\nfor details: federator rollout report " + s.ID)
	switch err := a.PrintResult(s, ""); {
	case err != nil || s.State == canary.Finished:
		return err
	case s.State == canary.RolledBack:
		return cli.ErrProblems
	}
	return fmt.Errorf("rollout %s was %s", s.ID, s.State)
}

type event struct {
	// key identifies the event across polls, so that it is printed only once.
	key          string
	at           time.Time
	region, text string
}

// progress returns the events so far, oldest first. Routine waits, for the interval or for other regions, are left out.
func progress(s canary.Status) (all []event) {
	for _, b := range s.Ballots { // a ballot is one region's record of the rollout
		add := func(key any, at time.Time, text string) {
			all = append(all, event{fmt.Sprint(b.Region, key, at.UnixNano()), at, b.Region, text})
		}
		for _, step := range b.Steps {
			add("began", step.Started, fmt.Sprintf("step %d of %d, %d %%", step.Number, len(s.Spec.Steps), step.Percent))
			if step.Verdict != "" {
				all = append(all, event{fmt.Sprint(b.Region, step.Number), step.Decided, b.Region, describeVerdict(step)})
			}
		}
		isRoutine := b.Hold.Code == canary.HoldInterval || b.Hold.Code == canary.HoldRegions // Hold is why the region waits
		if b.Hold.Code != "" && !isRoutine && !s.State.Ended() {
			add(b.Hold.Code, b.Hold.Since, "holds: "+b.Hold.Message)
		}
		if b.Final != nil {
			add("final", b.Final.At, "voted to finish")
		}
	}
	slices.SortStableFunc(all, func(a, b event) int { return a.at.Compare(b.at) })
	return all
}

// describeVerdict describes the result of a step. It adds the latency if the errors do not explain a failure.
func describeVerdict(step canary.Step) string {
	e := step.Evidence
	text := fmt.Sprintf("step %d %s: ", step.Number, step.Verdict)
	if e.Canary.Requests == 0 {
		return text + "no requests"
	}
	text += fmt.Sprintf("%d requests, %s errors against %s", e.Canary.Requests, errorRate(e.Canary), errorRate(e.Stable))
	hasLatency := e.Canary.Latency+e.Canary.P99 > 0 // each is zero unless it was measured
	if step.Verdict == canary.Failed && hasLatency && e.Canary.ErrorRate <= e.Stable.ErrorRate {
		text += fmt.Sprintf(", latency %s against %s", latency(e.Canary), latency(e.Stable))
	}
	return text
}

func sinceStart(s canary.Status, at time.Time) string {
	return output.Duration(max(0, at.Sub(s.Created)).Round(time.Second))
}
