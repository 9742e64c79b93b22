package rollout

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/internal/brief"
)

// Verb is what a [Command] does.
type Verb string

// The verbs.
const (
	Pause   Verb = "pause"
	Resume  Verb = "resume"
	Promote Verb = "promote"
	Abort   Verb = "abort"
)

// Command is an operator's command for an open rollout.
type Command struct {
	Verb          Verb
	Actor, Reason string
	// Promote skips the current step. With Full it skips all steps. With Without it stops waiting
	// for those regions, and skips nothing unless Full is set too.
	Full    bool
	Without []string
}

// Apply returns the region's ballot with the command recorded, or says why it cannot be obeyed.
func (c Command) Apply(v *canary.View, region string, now time.Time) (*Decision, error) {
	switch {
	case v.State == canary.Finished:
		return nil, fmt.Errorf("rollout %s has finished; to go back, run \"federator rollout start %s --to %s --blue-green\"", v.ID, v.Service, v.From)
	case v.State.Ended():
		return nil, fmt.Errorf("rollout %s has already ended as %s: %s", v.ID, v.State, v.Abort.Reason)
	case !slices.Contains(v.Members, region):
		return nil, fmt.Errorf("region %s joined after rollout %s started; run the command in one of %s", region, v.ID, strings.Join(v.Members, ", "))
	case c.Verb == Resume && !v.Pause.Paused:
		return nil, fmt.Errorf("rollout %s is not paused; \"federator rollout status %s\" shows what it waits for", v.ID, v.ID)
	}
	d := &Decision{Ballot: *v.Ballot(region)}
	event := ""
	reason := brief.Clip(c.Reason, canary.MaxText, "")
	switch c.Verb {
	case Pause, Resume:
		d.Ballot.Pause = canary.Pause{Serial: v.Pause.Serial + 1, Paused: c.Verb == Pause, Actor: c.Actor, Reason: reason}
		event = string(c.Verb) + "d"
	case Abort:
		if d.Ballot.Final != nil {
			missing := v.Missing(func(b *canary.Ballot) bool { return b.Final != nil })
			return nil, fmt.Errorf("region %s has voted to finish rollout %s, and can no longer abort it; abort it in a region that has not voted%s, "+
				"or finish it with \"federator rollout promote %s --without REGION\" and then roll back", region, v.ID, prefixed(": ", strings.Join(missing, ", ")), v.ID)
		}
		d.Ballot.Abort = &canary.Abort{State: canary.Aborted, Region: region, Reason: "aborted by " + c.Actor + prefixed(": ", reason), Actor: c.Actor, At: now}
		d.Ballot.Hold = canary.Hold{}
		event = "aborted"
	case Promote:
		var err error
		if event, err = c.promote(v, &d.Ballot); err != nil {
			return nil, err
		}
	default:
		return nil, fmt.Errorf("expected pause, resume, promote or abort, found %.40q", c.Verb)
	}
	d.Events = []string{event + prefixed(": ", reason)}
	return d, nil
}

func (c Command) promote(v *canary.View, b *canary.Ballot) (event string, err error) {
	frontier, _ := Frontier(v)
	switch {
	case c.Full:
		b.Promoted = lastPosition(v)
		event = "skipped all steps"
	case len(c.Without) > 0:
		event = "continued"
	case frontier == 0:
		return "", fmt.Errorf("all steps of rollout %s have passed; \"federator rollout status %s\" shows what it waits for", v.ID, v.ID)
	default:
		b.Promoted = frontier
		event = "skipped the current step"
	}
	if len(c.Without) == 0 {
		return event, nil
	}
	if err := CheckWithout(&v.Rollout, slices.Concat(v.Without, c.Without), c.Full || frontier == 0); err != nil {
		return "", err
	}
	b.Without = slices.Compact(slices.Sorted(slices.Values(slices.Concat(b.Without, c.Without))))
	return event + " without " + strings.Join(c.Without, ", "), nil
}

// CheckWithout reports whether a rollout can go on without some regions.
func CheckWithout(r *canary.Rollout, without []string, needsNoEvidence bool) error {
	for _, region := range without {
		if !slices.Contains(r.Members, region) {
			return fmt.Errorf("cannot leave out region %.100q: the regions are %s", region, strings.Join(r.Members, ", "))
		}
	}
	remains := func(region string) bool { return !slices.Contains(without, region) }
	if !slices.ContainsFunc(r.Members, remains) || !needsNoEvidence && !slices.ContainsFunc(r.Spec.Regions, remains) {
		return errors.New("cannot leave out every region; to finish without evidence, run \"federator rollout promote ID --full\"")
	}
	return nil
}
