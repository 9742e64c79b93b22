package verdicts

import (
	"maps"
	"slices"
	"time"
)

// settle is the time after a region's recovery during which reports by it and about it are not
// evaluated.
const settle = 5 * time.Second

// Outage is a loss as it came to pass.
type Outage struct {
	Loss
	// Began and Ended are when the outage was started and ended. Gone is when the last of the
	// region's agents and endpoints had stopped.
	Began, Gone, Ended time.Time
	// Back is when all agents of the other regions had detected the recovery and, after a
	// partition, the region's own agents had too. It is zero until then.
	Back time.Time
}

// Explains reports whether the outage justifies one region reporting another as unreachable at
// the given time.
func (o Outage) Explains(by, of string, at time.Time) bool {
	if by != o.Region && of != o.Region || at.Before(o.Began) {
		return false
	}
	return o.Back.IsZero() || at.Before(o.Back.Add(settle))
}

// span returns how much of the time from began to now the outage covers.
func (o Outage) span(began, now time.Time) time.Duration {
	end := now
	if !o.Back.IsZero() && o.Back.Add(settle).Before(now) {
		end = o.Back.Add(settle)
	}
	if o.Began.After(began) {
		began = o.Began
	}
	return max(0, end.Sub(began))
}

// Stall is an unplanned outage between all regions, because the simulated WAN got no CPU time.
type Stall struct {
	At   time.Time // when it was noticed, within a second of its end
	Late time.Duration
}

// stalled is the least lateness that makes a stall.
const stalled = time.Second

// explains reports whether the stall may have caused a report: it began before the report, and
// ended at most 3 s before it.
func (s Stall) explains(at time.Time) bool {
	return !at.Before(s.At.Add(-s.Late-time.Second)) && at.Before(s.At.Add(3*time.Second))
}

// False returns the false alarms, which are detours and reports of a silent region that no outage
// explains. Those that a stall explains are returned separately.
func False(events []Event, outages []Outage, stalls []Stall) (wrong, ofStalls []Event) {
	for _, e := range events {
		switch {
		case e.What != Silent && e.What != Detour:
		case slices.ContainsFunc(outages, func(o Outage) bool { return o.Explains(e.By.Region, e.Of, e.At) }):
		case slices.ContainsFunc(stalls, func(s Stall) bool { return s.explains(e.At) }):
			ofStalls = append(ofStalls, e)
		default:
			wrong = append(wrong, e)
		}
	}
	return wrong, ofStalls
}

// Seen returns when the last agent of the other regions reported the failed region. It returns
// false if some agent has not.
func Seen(events []Event, agents []Place, o Outage, what What) (time.Time, bool) {
	first := map[Place]time.Time{}
	for _, e := range events {
		if e.What == what && e.Of == o.Region && e.At.After(o.Began) && first[e.By].IsZero() {
			first[e.By] = e.At
		}
	}
	for _, a := range agents {
		if a.Region != o.Region && first[a].IsZero() {
			return time.Time{}, false
		}
	}
	return slices.MaxFunc(slices.Collect(maps.Values(first)), time.Time.Compare), true
}

// after returns the time from the failure until the last agent of the other regions reported
// it, or 0 if some agent has not.
func (o Outage) after(events []Event, agents []Place, what What) time.Duration {
	at, ok := Seen(events, agents, o, what)
	if !ok {
		return 0
	}
	return max(at.Sub(o.Gone), 1)
}

// ReturnedBy returns when all agents that reported the outage had detected the recovery. It
// returns false if some agent has not. Killed agents are ignored.
func ReturnedBy(events []Event, o Outage) (time.Time, bool) {
	type pair struct {
		by Place
		of string
	}
	open := map[pair]bool{}
	last := o.Ended
	for _, e := range events {
		concerned := e.By.Region == o.Region || e.Of == o.Region
		if !concerned || e.At.Before(o.Began) || o.Kind == Killed && e.By.Region == o.Region && e.At.Before(o.Ended) {
			continue
		}
		switch e.What {
		case Silent:
			open[pair{e.By, e.Of}] = true
		case Back:
			delete(open, pair{e.By, e.Of})
			if e.At.After(last) {
				last = e.At
			}
		}
	}
	return last, len(open) == 0
}

// Quiet returns the time without an outage between began and now, for the pair of regions that
// had the most outages. Any alarm in that time is false.
func Quiet(regions []string, outages []Outage, began, now time.Time) time.Duration {
	least := now.Sub(began)
	for _, by := range regions {
		for _, of := range regions {
			if by == of {
				continue
			}
			quiet := now.Sub(began)
			for _, o := range outages {
				if o.Region == by || o.Region == of {
					quiet -= o.span(began, now)
				}
			}
			least = min(least, quiet)
		}
	}
	return least
}
