package lanes

import (
	"cmp"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
)

const (
	// openAfter gives the gateways time to listen on a new lane before clients get it.
	openAfter = time.Second
	// releaseAfter keeps a lane that is no longer needed, for open connections and for a service that returns.
	releaseAfter = 5 * time.Minute
	// reuseAfter is the shortest time before the ports of a released lane lead to another target. A
	// client with an outdated configuration would reach the wrong service.
	reuseAfter = time.Hour
	// reserve is the number of lanes that only a port's first lane may take, so that a new service is
	// reachable even when large ones have used up the rest.
	reserve = catalog.MaxLanes / 10
)

// allotment is the result of [allot].
type allotment struct {
	// lanes is ordered by number.
	lanes []catalog.Lane
	// unneeded holds since when each lane that is not yet released has been without a need.
	unneeded map[catalog.LaneTarget]time.Time
	// missing counts the slots with an endpoint that got no lane.
	missing int
	// again is when the result changes without new input, or zero for never.
	again time.Time
}

// allot returns the next state of a region's lanes. It does not change its arguments.
func allot(lanes []catalog.Lane, needs map[catalog.LaneTarget]urgency, unneeded map[catalog.LaneTarget]time.Time, now time.Time) allotment {
	a := allotment{lanes: slices.Clone(lanes), unneeded: map[catalog.LaneTarget]time.Time{}}
	has := make(map[catalog.LaneTarget]bool, len(lanes))
	for i := range a.lanes {
		l := &a.lanes[i]
		has[l.LaneTarget] = true
		if _, needed := needs[l.LaneTarget]; needed {
			a.open(l, now)
		} else if l.State != catalog.LaneReleased {
			a.release(l, cmp.Or(unneeded[l.LaneTarget], now), now)
		}
	}
	var wanted []need
	for target, u := range needs {
		if !has[target] {
			wanted = append(wanted, need{target, u})
		}
	}
	if len(wanted) > 0 {
		slices.SortFunc(wanted, compareNeeds)
		a.add(wanted, now)
	}
	return a
}

// open takes a lane that is needed one step towards being open.
func (a *allotment) open(l *catalog.Lane, now time.Time) {
	switch age := now.Sub(l.Since); {
	case l.State == catalog.LaneOpen:
	case l.State != catalog.LaneOpening:
		l.State = catalog.LaneOpening
		l.Since = now
		a.dueAt(now.Add(openAfter))
	case age >= openAfter || age < 0: // the clock of an earlier leader may have been ahead
		l.State = catalog.LaneOpen
		l.Since = now
	default:
		a.dueAt(l.Since.Add(openAfter))
	}
}

func (a *allotment) release(l *catalog.Lane, unneededSince, now time.Time) {
	if due := unneededSince.Add(releaseAfter); now.Before(due) {
		a.unneeded[l.LaneTarget] = unneededSince
		a.dueAt(due)
		return
	}
	l.State = catalog.LaneReleased
	l.Since = now
}

// add allots new lanes in the given order, as far as there are free numbers.
func (a *allotment) add(wanted []need, now time.Time) {
	free, nextFree := freeNumbers(a.lanes, now)
	byNumber := make(map[uint16]int, len(a.lanes))
	for i, l := range a.lanes {
		byNumber[l.Number] = i
	}
	for _, n := range wanted {
		if len(free) == 0 || len(free) <= reserve && n.urgency != first {
			if a.dueAt(nextFree); n.urgency < spare {
				a.missing++
			}
			continue
		}
		l := catalog.Lane{Number: free[0], LaneTarget: n.LaneTarget, State: catalog.LaneOpening, Since: now}
		if i, reused := byNumber[l.Number]; reused {
			a.lanes[i] = l
		} else {
			a.lanes = append(a.lanes, l)
		}
		free = free[1:]
		a.dueAt(now.Add(openAfter))
	}
	slices.SortFunc(a.lanes, func(x, y catalog.Lane) int { return cmp.Compare(x.Number, y.Number) })
}

// freeNumbers returns the numbers that were never used, followed by those that were released longest
// ago. next is when one more becomes free, or zero.
func freeNumbers(lanes []catalog.Lane, now time.Time) (free []uint16, next time.Time) {
	var released []catalog.Lane
	for number := uint16(catalog.FirstLanePort); number < catalog.LastLanePort; number += 2 {
		if len(lanes) == 0 || lanes[0].Number != number {
			free = append(free, number)
			continue
		}
		if lanes[0].State == catalog.LaneReleased {
			released = append(released, lanes[0])
		}
		lanes = lanes[1:]
	}
	slices.SortStableFunc(released, func(x, y catalog.Lane) int { return x.Since.Compare(y.Since) })
	for _, l := range released {
		if due := l.Since.Add(reuseAfter); now.Before(due) {
			return free, due
		}
		free = append(free, l.Number)
	}
	return free, time.Time{}
}

func (a *allotment) dueAt(t time.Time) {
	if a.again.IsZero() || !t.IsZero() && t.Before(a.again) {
		a.again = t
	}
}

func compareNeeds(x, y need) int {
	return cmp.Or(cmp.Compare(x.urgency, y.urgency), cmp.Compare(x.Slot, y.Slot),
		x.Service.Compare(y.Service), cmp.Compare(x.Cluster, y.Cluster), cmp.Compare(x.Port, y.Port))
}

// Exhausted reports whether so few numbers are free that a port gets only its first lane, or none.
func Exhausted(lanes []catalog.Lane, now time.Time) bool {
	free, _ := freeNumbers(lanes, now)
	return len(free) <= reserve
}
