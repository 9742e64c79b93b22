package loadreport

import (
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/feature/health"
	"github.com/federator/federator/internal/signals"
)

// troubleWindow is the period of [health.Traffic.Recent]. With the delay of reports, a problem clears within 30 seconds.
const troubleWindow = 20 * time.Second

// recentTraffic returns the traffic of the last [troubleWindow] to a destination, with its outcomes.
func (s *Store) recentTraffic(to health.Destination) *health.Recent {
	selected := selection{service: to.Name, accept: func(k Key) bool {
		return k.Kind != Mirror && k.Service == to.Name && (k.Kind == Gateway) == to.Gateway && (k.Kind == External) == to.External
	}}
	placeOf := func(k Key) Key {
		if k.Cause == "" && k.Kind != GRPC {
			return Key{}
		}
		k.Locality = catalog.Locality{Region: k.Locality.Region}
		k.Cluster = ""
		return k
	}
	groups := groupRates(s, selected, troubleWindow, placeOf)
	var latest map[Key]*Rates
	var sum Rates
	var outcomes []health.Outcome
	for _, k := range slices.SortedFunc(maps.Keys(groups), Key.Compare) {
		sum.Add(groups[k])
		if k.Cause.IsRefusal() && latest == nil {
			latest = groupRates(s, selected, troubleWindow/2, placeOf)
		}
		for _, o := range outcomesOf(k, groups[k].counts) {
			// Of another region, only one period is known.
			isRemote := k.Caller == "" && k.Cause != signals.PlaintextRefused
			o.Steady = latest[k] != nil && (isRemote || latest[k].Counted < groups[k].Counted)
			outcomes = append(outcomes, o)
		}
	}
	return &health.Recent{Traffic: trafficOf(&sum), Outcomes: outcomes}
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
