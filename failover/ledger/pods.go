package ledger

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/telemetry/arrivals"
)

// unansweredFor is how long a pod's connections may go unanswered outside the scope before that is an outage.
const unansweredFor = 4 * time.Second

// noteNodes notes up to which time the daemons of nodes have seen their pods' connections. It reports whether the look lacks a
// report that has only just stopped, and so says nothing about those connections. A longer silence makes the drill unproven.
func (w *Watch) noteNodes(look *Look) (hasGap bool) {
	maps.DeleteFunc(w.nodes, func(name string, _ time.Time) bool { // a node that has left its cluster makes no calls
		cluster, _, _ := strings.Cut(name, "/")
		_, isListed := look.Nodes.Ages[name]
		return !isListed && look.Nodes.HasDaemons[cluster]
	})
	for name, age := range look.Nodes.Ages {
		looked := w.nodes[name]
		if age >= 0 {
			looked = look.At.Add(-age)
		}
		w.nodes[name] = looked
	}
	for name, looked := range w.nodes {
		age, isListed := look.Nodes.Ages[name]
		hasGap = hasGap || (!isListed || age < 0) && look.At.Sub(looked) < freshWithin
	}
	return hasGap
}

// nodesUntil returns the time up to which all daemons have looked, or zero.
func (w *Watch) nodesUntil() time.Time {
	if len(w.nodes) == 0 {
		return time.Time{}
	}
	return slices.MinFunc(slices.Collect(maps.Values(w.nodes)), time.Time.Compare)
}

// unreportedNodes returns a limit if a daemon's last report is not good enough for a service that pods call.
func (w *Watch) unreportedNodes(s *service, isGood func(time.Time) bool) []Limit {
	unreported := slices.DeleteFunc(slices.Sorted(maps.Keys(w.nodes)), func(name string) bool { return isGood(w.nodes[name]) })
	hasRelayed := slices.ContainsFunc(slices.Collect(maps.Values(s.callers)), func(c *caller) bool { return c.isRelayed })
	if len(unreported) == 0 || !hasRelayed && !s.has(Pod) {
		return nil
	}
	return []Limit{{Code: NodeUnreported, Names: unreported[:min(len(unreported), maxNamed)]}}
}

// notePods takes the connections that the nodes of the callers have seen. All pods of a workload in a region are one caller.
func (w *Watch) notePods(s *service, look *Look, isFirst bool) {
	for _, row := range s.last.Pods {
		c := s.caller(callerKey{Pod, row.Caller, row.ClientRegion})
		if residents := look.Behind(arrivals.CallOfPod(row)); len(residents) > 0 {
			c.workloads = lists.Map(residents, func(r arrivals.Resident) string { return r.Service.String() })
			residents = slices.DeleteFunc(residents, func(r arrivals.Resident) bool { return r.HasLeft }) // its workload has not
			c.mayLeave = c.mayLeave || mayLeave(residents, w.scope)
		}
		if isFirst && row.IsSteady {
			c.overdue = max(minOverdue, time.Duration(overdueCalls/row.Requests*float64(time.Second)))
		}
		isInside := w.scope.Contains(row.Region, row.Cluster, row.Zone)
		c.isMember = c.isMember || isInside
		if c.pod == "" || isInside && row.Requests+row.Open > 0 || row.Unanswered > 0 {
			c.pod = row.Pod
		}
		switch {
		case isInside:
			c.open += row.Open
			if row.Requests > 0 {
				c.inside = look.At.Add(-look.ClientWindow - reportDelay)
				c.quietFrom = look.At
				c.patience = reportDelay
			}
		case row.Unanswered > 0:
			c.unansweredFrom = wait.Earliest(c.unansweredFrom, look.At)
			c.unansweredUntil = look.At
		}
		if !isInside && row.HasSucceeded && !isFirst {
			c.outside = look.At
			c.arrived = c.arrived || look.At.After(w.Deadline)
			s.isAnswered = s.isAnswered || c.arrived
		}
	}
}
