package reachability

import (
	"maps"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source/probe"
)

// findings holds what the sweeps have found out about the endpoints of one cluster.
//
// Some endpoints have no result of their own. Those with only UDP ports never get one, and in a large cluster it takes minutes
// until each has had its turn. They share the fate of the majority: while most probes fail, an endpoint has to answer to get
// traffic. Otherwise it keeps its last known health.
type findings struct {
	states map[catalog.SetKey]map[string]probe.State
	// failing is set when more than half of a sweep's probes fail, and cleared when less than a third do.
	failing bool
}

// add records results.
func (f *findings) add(results []result) {
	if f.states == nil {
		f.states = map[catalog.SetKey]map[string]probe.State{}
	}
	for _, r := range results {
		if f.states[r.Set] == nil {
			f.states[r.Set] = map[string]probe.State{}
		}
		f.states[r.Set][r.Endpoint], _ = probe.Fold(f.states[r.Set][r.Endpoint], r.ok, &r.Check)
	}
}

// judge updates failing from all results of one sweep. When the cluster begins to fail, only the answers of that sweep still count.
func (f *findings) judge(results []result) {
	answered := map[probe.Key]bool{}
	for _, r := range results {
		if r.ok {
			answered[r.Key] = true
		}
	}
	switch failed := len(results) - len(answered); {
	case !f.failing && 2*failed > len(results):
		f.failing = true
		for set, states := range f.states {
			maps.DeleteFunc(states, func(endpoint string, s probe.State) bool {
				return s.Health == catalog.Healthy && !answered[probe.Key{Set: set, Endpoint: endpoint}]
			})
		}
		f.add(slices.DeleteFunc(slices.Clone(results), func(r result) bool { return r.ok })) // these are now first results, which decide
	case 3*failed < len(results):
		f.failing = false
	}
}

// healthOf returns the health that overrides the last known health of a set's endpoints.
//
// Only an endpoint's own health check can make it healthy. Where the health comes from a source, the probe is merely a
// connection, which a pod that is not ready accepts too.
func (f *findings) healthOf(set *catalog.EndpointSet) map[string]catalog.Health {
	health := map[string]catalog.Health{}
	for i := range set.Endpoints {
		e := &set.Endpoints[i]
		state, probed := f.states[set.SetKey][e.ID]
		switch {
		case state.Health == catalog.Unhealthy, !probed && f.failing:
			health[e.ID] = catalog.Unhealthy
		case probed && set.Check != nil && e.Origin == "":
			health[e.ID] = catalog.Healthy
		}
	}
	return health
}

// answering returns the number of endpoints that pass their probes.
func (f *findings) answering() (n int) {
	for _, states := range f.states {
		for _, s := range states {
			if s.Health == catalog.Healthy {
				n++
			}
		}
	}
	return n
}
