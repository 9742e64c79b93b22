package locality

import (
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
)

// byCluster resolves traffic splits that each apply within one cluster. It first resolves the parent (the service that is
// split), which gives each cluster its share of the traffic. It then divides each cluster's share among the backends of its
// split. That second step enters panic mode only if the first did, so that it uses the healthy endpoints that earned the share.
func (s *splitter) byCluster(splits []*traffic.Split) Resolution {
	backends := s.backendsByCluster(splits)
	options := setOptions{demandPart: demandPart{everyVersion: true}} // the clusters' capacity must cover all versions
	outer := resolveSet(s.withShareEndpoints(backends, false), options)
	if !outer.ready() { // no traffic would reach an available endpoint
		outer = resolveSet(s.withShareEndpoints(backends, true), options) // as a last resort, count clusters with only a canary
	}
	m := newMixer(s.in)
	m.addExclusions(&outer, "") // "" stands for the parent, and not one of its versions
	inSplitCluster := func(e *Endpoint) bool { return backends[e.Cluster] != nil }
	m.add(&outer, origin{}, portion{share: Unit, standby: Unit}, inSplitCluster) // adds only the clusters without a split
	for _, split := range splits {
		whole, panics := outer.portionOf(split.Cluster)
		s.divide(m, split, backends[split.Cluster], setOptions{outer: &outer, noPanic: !panics}, whole)
	}
	return m.finish()
}

func (s *splitter) backendsByCluster(splits []*traffic.Split) map[string][]*backend {
	backends := map[string][]*backend{}
	for _, split := range splits {
		backends[split.Cluster] = s.backends(split)
	}
	return backends
}

// withShareEndpoints returns the input for the parent, in which each cluster with a split has its [shareEndpoints].
func (s *splitter) withShareEndpoints(backends map[string][]*backend, lastResort bool) Input {
	var clusters []catalog.Backend
	for _, b := range s.in.Service.Backends {
		if b.Set != nil && backends[b.Set.Cluster] != nil {
			clusters = append(clusters, shareEndpoints(b, backends[b.Set.Cluster], lastResort)...)
		} else {
			clusters = append(clusters, b)
		}
	}
	in := s.in
	in.Service = withBackends(in.Service, clusters)
	return in
}

// shareEndpoints returns the endpoints that determine the share of a cluster with a split.
//
// These are the parent's own, so that a change of weights moves no traffic between clusters. If
// the parent or all backends have no available endpoint, they are those of the heaviest backend.
// A cluster in which only a canary is left therefore fails over, except as a last resort.
func shareEndpoints(parent catalog.Backend, backends []*backend, lastResort bool) []catalog.Backend {
	available := heaviest(backends, func(b *backend) bool { return slices.ContainsFunc(b.in.Service.Backends, hasAvailable) })
	switch {
	case available != nil && hasAvailable(parent):
		return []catalog.Backend{parent}
	case available != nil && lastResort:
		return available.in.Service.Backends
	}
	if b := heaviest(backends, func(*backend) bool { return true }); b != nil {
		return b.in.Service.Backends
	}
	return nil
}

func hasAvailable(b catalog.Backend) bool {
	for i := range b.Set.Endpoints {
		if b.HealthOf(i).Available() {
			return true
		}
	}
	return false
}

// portionOf returns the part of all traffic that a cluster's endpoints get, and whether they serve in panic mode.
// total.share is its traffic now. total.standby is its weight for failover: its largest configured share of any priority.
func (r *Resolution) portionOf(cluster string) (total portion, panics bool) {
	for i := range r.Priorities {
		var standby uint64
		for j := range r.Priorities[i].Localities {
			l := &r.Priorities[i].Localities[j]
			localityWeight, clusterWeight := sumWeights(l.Endpoints), uint64(0)
			for k := range l.Endpoints {
				if e := &l.Endpoints[k]; e.Cluster == cluster {
					clusterWeight += uint64(e.Weight)
				}
			}
			if clusterWeight > 0 {
				total.share += mulDiv(uint64(l.Weight), clusterWeight, localityWeight)
				standby += max(1, mulDiv(uint64(l.Configured), clusterWeight, localityWeight))
				panics = panics || l.Serving&ServeAll != 0
			}
		}
		total.standby = max(total.standby, standby)
	}
	return total, panics
}
