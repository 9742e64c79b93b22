package loadreport

import (
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/signals/health"
)

// problemWindow is the period of [health.Traffic.Recent]. With the delay of reports, a problem clears within 30 seconds.
const problemWindow = 20 * time.Second

// recentTraffic returns the traffic of the last [problemWindow] to a destination, with its outcomes.
func (s *Store) recentTraffic(to health.Destination) *health.Recent {
	selected := selection{service: to.Name, accept: func(k Key) bool {
		return k.Kind != Mirror && k.Kind != CallerFault && k.Service == to.Name &&
			(k.Kind == Gateway) == to.Gateway && (k.Kind == External) == to.External
	}}
	placeOf := func(k Key) Key {
		if k.Cause == "" && k.Kind != GRPC {
			return Key{}
		}
		k.Locality = catalog.Locality{Region: k.Locality.Region}
		k.Cluster = ""
		return k
	}
	groups := groupRates(s, selected, problemWindow, placeOf)
	var latest map[Key]*Rates
	var sum Rates
	var outcomes []health.Outcome
	for _, k := range slices.SortedFunc(maps.Keys(groups), Key.Compare) {
		sum.Add(groups[k])
		if k.Cause.IsRefusal() && latest == nil {
			latest = groupRates(s, selected, problemWindow/2, placeOf)
		}
		for _, o := range outcomesOf(k, groups[k].counts) {
			// Of another region, only one period is known.
			isRemote := k.Caller == "" && k.Cause != signals.PlaintextRefused
			o.Steady = latest[k] != nil && (isRemote || latest[k].Counted < groups[k].Counted)
			outcomes = append(outcomes, o)
		}
	}
	recent := &health.Recent{Traffic: trafficOf(&sum), Outcomes: outcomes}
	if sum.counts.errors+sum.counts.failures > 0 {
		recent.Votes = s.votes(selected)
	}
	return recent
}

// votes counts the callers for which nearly all calls fail. The summary of another region does not say which workloads
// have reported its counts. So it only adds to the votes of this region's callers, and decides nothing by itself.
func (s *Store) votes(selected selection) health.Votes {
	var own, others health.Votes
	for k, rates := range groupRates(s, selected, problemWindow, voterOf) {
		c := rates.counts
		voters := &own
		if k.Caller == "" {
			voters = &others
		}
		admitted := c.requests + c.connections
		voters.Add(c.errors+c.failures, admitted-min(admitted, c.refused+c.abandoned+c.refusedConnections))
	}
	if own.Failing == 0 {
		return own
	}
	return health.Votes{Callers: own.Callers + others.Callers, Failing: own.Failing + others.Failing}
}

// voterOf leaves out the region of a workload, which it can choose.
func voterOf(k Key) Key {
	if k.Caller != "" {
		return Key{Caller: k.Caller}
	}
	return Key{ClientRegion: k.ClientRegion}
}

// outcomesOf returns the outcomes of the requests and of the connections of a key, if they have a cause.
func outcomesOf(k Key, c tally) (out []health.Outcome) {
	o := health.Outcome{
		Cause:        k.Cause,
		Rule:         k.Rule,
		Caller:       shortCaller(k.Caller),
		ClientRegion: k.ClientRegion,
		Version:      k.Version,
		Region:       k.Locality.Region,
		Proxyless:    k.Kind == GRPC,
		Count:        c.requests,
	}
	if o.Proxyless && o.Cause == "" {
		o.Cause = signals.GRPCError
		o.Count = c.errors
	}
	if o.Cause == "" {
		return nil
	}
	if o.Count > 0 {
		out = append(out, o)
	}
	if c.connections > 0 {
		o.TCP = true
		o.Count = c.connections
		out = append(out, o)
	}
	return out
}
