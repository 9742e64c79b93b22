package ledger

import (
	"cmp"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/telemetry/arrivals"
)

const (
	// freshWithin is how long before the return a source may have reported for the last time.
	freshWithin = 15 * time.Second
	// arrivedBytes is the part of a steady caller's traffic that must arrive. Less does if only some servers admit it.
	// If all of them have seen the caller, it may just be less busy than it was, down to leastBytes.
	arrivedBytes = 0.75
	leastBytes   = 0.3
	// queryDelay is how much longer than a query's range the hold must be, for caches and for the time between two queries.
	queryDelay = 20 * time.Second
	// holdAfterDeadline is how much of the hold must follow the deadline, so that the sources can report on it.
	holdAfterDeadline = 3 * time.Second
)

// Obstacles returns what the first look already shows to be missing, so that the drill cannot pass.
func (w *Watch) Obstacles() *Result {
	r := w.commonLimits()
	for name, s := range w.sorted() {
		r.Add(name, s.unmoved()...)
		isWatched := func(out Server) bool { return out.Flaw() == nil }
		switch {
		case s.stays:
			continue
		case len(s.first.Inside) > 0 && Flaw(s.first.Inside) == nil && (s.has(Machine) || s.has(Pod)):
			if !slices.ContainsFunc(s.first.Outside, isWatched) && s.hasMembers() {
				r.Add(name, Limit{Code: StandbyUnseen})
			}
		case s.first.OnlyReporting && s.has(Client):
		case s.first.Load.GetRequestsPerSecond() > 0:
			r.Add(name, w.queryLimits(s)...)
		default:
			r.Add(name, whyUnseen(s, Flaw(s.first.Inside)))
		}
		r.Add(name, w.unreportedNodes(s, func(looked time.Time) bool { return !looked.IsZero() })...)
		mayGetPods := len(s.callers) == 0 && slices.ContainsFunc(s.first.Inside, func(in Server) bool { return in.IsPod && in.Report != nil })
		if !s.isTested && !s.has(Client) && !s.has(Pod) && !mayGetPods {
			r.Add(name, Limit{Code: NoTestRequest})
		}
		hold := w.Restored.Sub(w.Shifted)
		for key, c := range s.callers {
			if key.source == Machine && c.isMember && !c.mayLeave && !c.isRelayed && w.Begun.Sub(wait.Latest(c.inside, c.outside)) > hold {
				r.Entries = append(r.Entries, w.entry(name, key, c, Idle))
			}
		}
	}
	r.sort()
	return r
}

// Result judges each caller by the looks so far.
func (w *Watch) Result() *Result {
	r := w.commonLimits()
	for name, s := range w.sorted() {
		r.Add(name, s.unmoved()...)
		arrived := map[string]bool{} // the workloads with a machine or a client that has arrived
		for _, c := range s.callers {
			for _, workload := range c.workloads {
				arrived[workload] = arrived[workload] || c.arrived
			}
		}
		until, flaw := w.watchedUntil(s)
		var needed time.Duration // to compare the rates of the callers that have not reached every server
		for key, c := range s.callers {
			fate := w.fate(s, key, c, until, arrived)
			if !c.isMember || c.isRelayed && fate != Stayed && fate != Open {
				continue
			}
			r.Entries = append(r.Entries, w.entry(name, key, c, fate))
			if fate == Arrived && !c.mayLeave && c.before > 0 && c.after < 0 && s.takers > 1 && c.takers < s.takers {
				needed = max(needed, max(0, c.inside.Sub(w.Shifted))+ratesFollow+holdAfterDeadline)
			}
		}
		if needed > 0 {
			r.Add(name, Limit{Code: ShortHold, Needs: catalog.Duration(needed.Truncate(5*time.Second) + 5*time.Second)})
		}
		r.Add(name, w.unreportedNodes(s, w.isFresh)...)
		unreported := slices.DeleteFunc(slices.Clone(s.last.Unreported), func(region string) bool { return w.isFresh(w.heard[region]) })
		allReport := s.first.OnlyReporting && s.last.OnlyReporting && s.has(Client) && len(unreported) == 0
		isCovered := allReport || flaw == nil && (s.has(Machine) || s.has(Pod))
		if before := s.first.Load.GetRequestsPerSecond(); before > 0 && s.kept == nil {
			e := Entry{Service: name.String(), Source: Query, Fate: s.query.fate(&s.first), Before: before, After: s.query.gained}
			if e.Fate == Stayed {
				e.After = s.query.inside
			}
			switch {
			case e.Fate.IsAgainst() || e.Fate != Unknown && !isCovered && w.isFresh(s.query.at):
				r.Entries = append(r.Entries, e)
			case !isCovered && !s.stays:
				r.Add(name, append(w.queryLimits(s), Limit{Code: NoResult})[0])
			}
			isCovered = true // its entry or its limit says the rest
		}
		switch {
		case s.stays:
		case s.hasTooMany:
			r.Add(name, Limit{Code: TooManyCallers})
		case !isCovered && s.first.OnlyReporting && len(unreported) > 0:
			r.Add(name, Limit{Code: RegionUnreported, Names: unreported})
		case !isCovered:
			r.Add(name, whyUnseen(s, flaw))
		}
		switch forAll, forAny := s.answered(); {
		case s.stays || forAll:
		case s.isTested || s.has(Client) && !forAny || s.has(Pod):
			r.Add(name, Limit{Code: Unanswered})
		default:
			r.Add(name, Limit{Code: NoTestRequest})
		}
	}
	if w.isCutShort {
		r.blameTheEnd()
	}
	r.sort()
	return r
}

// blameTheEnd replaces the limits that only follow from a hold that was cut short. Their advice would not help.
func (r *Result) blameTheEnd() {
	if !slices.ContainsFunc(r.Limits, func(l Limit) bool { return l.Code == ShortHold }) {
		return
	}
	needsTime := func(l Limit) bool {
		return slices.Contains([]Code{ShortHold, NodeUnreported, RegionUnreported, ReportEnded, NoResult, Unanswered}, l.Code)
	}
	r.Limits = slices.Insert(slices.DeleteFunc(r.Limits, needsTime), 0, Limit{Code: EndedEarly})
}

// fate judges a caller of the scope. until is the time up to which machines have seen the calls there. arrived has the workloads
// that were seen outside it.
func (w *Watch) fate(s *service, key callerKey, c *caller, until time.Time, arrived map[string]bool) Fate {
	seenUntil := s.seenUntil
	if key.source == Client {
		until = w.heard[key.region]
		seenUntil = until
	}
	if key.source == Pod {
		until = w.nodesUntil()
		seenUntil = until
	}
	isUnanswered := c.unansweredUntil.Sub(c.unansweredFrom) >= unansweredFor
	// A caller may leave late, because its cache explains the delay, if it is then quiet for longer than it usually is.
	isLate := c.inside.After(w.Deadline)
	hasLeft := until.Sub(c.quietFrom) >= c.patience && c.inside.Before(w.Deadline.Add(arrivals.LongestCache))
	lastSeen := cmp.Or(wait.Latest(c.quietFrom, c.outside), w.Begun) // the first look at a pod can be too old to have a time
	isOverdue := c.overdue > 0 && seenUntil.Sub(lastSeen) >= c.overdue
	expected := leastBytes
	if s.takers == 0 || c.takers < s.takers {
		expected = arrivedBytes
	}
	switch {
	case isUnanswered && !c.arrived && c.outside.Before(c.unansweredFrom):
		return Vanished
	case isLate && !hasLeft:
		return Stayed
	case c.open > 0:
		return Open
	case isUnanswered:
		return Failing
	case c.mayLeave && slices.ContainsFunc(c.workloads, func(name string) bool { return arrived[name] }):
		return Arrived
	case c.arrived && c.after >= 0 && c.after < expected*c.before:
		return Thinned
	case c.arrived:
		return Arrived
	case isOverdue && !c.mayLeave && !s.stays:
		return Vanished
	case key.source == Client && c.outside.After(w.Deadline):
		return Failing
	case key.source == Machine && (Flaw(s.last.Outside) != nil || !w.isFresh(until)):
		return Unknown
	}
	return Idle
}

func (w *Watch) entry(name catalog.ServiceName, key callerKey, c *caller, fate Fate) Entry {
	e := Entry{Service: name.String(), Source: key.source, Caller: key.name, Region: key.region, Fate: fate, Before: c.before, After: max(0, c.after)}
	if key.source == Machine && len(c.workloads) == 1 {
		e.Workload = c.workloads[0]
	}
	if key.source == Pod {
		e.Pod = c.pod
	} else if c.isRelayed {
		e.Workload = c.pod
	}
	if !c.inside.IsZero() {
		e.Last = new(catalog.Duration(c.inside.Sub(w.Shifted).Round(time.Second)))
		e.IsLate = c.inside.After(w.Deadline)
	}
	if key.source == Machine && (fate == Stayed || fate == Open) && !w.services[name].stays { // else no advice would move it
		e.Stay = &c.stay
	}
	return e
}

// watchedUntil returns the time up to which the machines that report have seen the calls in the scope, and why they have not
// seen all until the end of the hold.
func (w *Watch) watchedUntil(s *service) (until time.Time, flaw *Limit) {
	if first := Flaw(s.first.Inside); first != nil && first.Code == TooManyCallers { // those that it left out may have vanished since
		flaw = first
	}
	for _, name := range slices.Sorted(maps.Keys(s.servers)) {
		server := s.servers[name]
		until = wait.Earliest(until, server.until)
		switch {
		case w.isFresh(server.until) && !server.hasGap:
		case server.flaw != nil && (server.until.IsZero() || server.flaw.Code != Unseen):
			flaw = cmp.Or(flaw, server.flaw)
		default:
			flaw = cmp.Or(flaw, &Limit{Code: ReportEnded, Names: []string{name}})
		}
	}
	return until, flaw
}

// isFresh reports whether a source that last reported at a time has done so until the end of the hold.
func (w *Watch) isFresh(at time.Time) bool {
	return at.After(w.Deadline) && w.Restored.Sub(at) < freshWithin
}

// whyUnseen returns why no source has all callers of a service. flaw is that of its machines, or nil.
func whyUnseen(s *service, flaw *Limit) Limit {
	switch {
	case flaw == nil || s.first.OnlyReporting:
		return Limit{Code: NoCallers}
	case s.first.Load != nil && s.first.Load.RequestsPerSecond == 0:
		return Limit{Code: ZeroLoad}
	case s.first.HasQuery && s.first.Load == nil && (flaw.Code == Unseen || flaw.Code == UnseenPods):
		return Limit{Code: NoResult}
	}
	return *flaw
}

// queryLimits returns what keeps a query from showing where the load went, whatever its results.
func (w *Watch) queryLimits(s *service) (limits []Limit) {
	if needed := s.first.Load.Window.AsDuration() + queryDelay; w.Restored.Sub(w.Shifted) < needed {
		limits = append(limits, Limit{Code: ShortHold, Needs: catalog.Duration(needed)})
	}
	if !isVisible(&s.first) || s.query.mayBeTests(&s.first) {
		limits = append(limits, Limit{Code: SmallLoad})
	}
	return limits
}

// commonLimits returns a result with the limits that do not depend on a service's callers.
func (w *Watch) commonLimits() *Result {
	r := &Result{}
	if w.Restored.Sub(w.Deadline) < holdAfterDeadline {
		r.Limits = append(r.Limits, Limit{Code: ShortHold, Needs: catalog.Duration(w.Deadline.Sub(w.Shifted) + holdAfterDeadline)})
	}
	for _, name := range w.unexported {
		r.add(name, Limit{Code: Unexported})
	}
	return r
}

func (w *Watch) sorted() iter.Seq2[catalog.ServiceName, *service] {
	return func(yield func(catalog.ServiceName, *service) bool) {
		for _, name := range slices.SortedFunc(maps.Keys(w.services), catalog.ServiceName.Compare) {
			if !yield(name, w.services[name]) {
				return
			}
		}
	}
}

func (s *service) unmoved() (limits []Limit) {
	if s.stays {
		limits = append(limits, Limit{Code: Stays})
	}
	if s.kept != nil {
		limits = append(limits, *s.kept)
	}
	return limits
}

// has reports whether a source has seen any caller of the service, inside or outside the scope.
func (s *service) has(source Source) bool {
	for key := range s.callers {
		if key.source == source {
			return true
		}
	}
	return false
}

// answered reports whether calls are known to succeed where the traffic has moved, and whether those of any client have. A client
// speaks for the callers that report no outcomes only if it is busy, and has moved as they have, or has taken over from its workload.
func (s *service) answered() (forAll, forAny bool) {
	moved := map[string]bool{}
	isUsed := s.first.Load.GetRequestsPerSecond() > 0
	for _, c := range s.callers {
		isUsed = isUsed || c.isMember
		for _, workload := range c.workloads {
			moved[workload] = moved[workload] || c.isMember && c.mayLeave
		}
	}
	speaksForAll := s.first.OnlyReporting || !isUsed
	for key, c := range s.callers {
		hasMoved := c.isMember || slices.ContainsFunc(c.workloads, func(name string) bool { return moved[name] })
		if key.source == Client && c.arrived {
			forAny = true
			forAll = forAll || speaksForAll || c.isBusy && hasMoved
		}
	}
	return forAll || s.isAnswered, forAny
}

// hasMembers reports whether the scope has a caller whose arrival only a server can show.
func (s *service) hasMembers() bool {
	for key, c := range s.callers {
		if key.source == Machine && c.isMember && !c.isRelayed {
			return true
		}
	}
	return false
}
