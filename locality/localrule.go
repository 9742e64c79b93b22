package locality

import (
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
)

// resolveRule resolves [Input.Backends], the backends of one rule of a route.
//
// Backends that are limited to one cluster have nowhere to fail over to. The other clusters of the
// service therefore stand by for them, each with its own split. They take all traffic if no backend
// is ready, and otherwise the part that an evacuation, a drill or another exclusion moves.
func (s *splitter) resolveRule() Resolution {
	ruleSplit := &traffic.Split{Backends: s.in.Backends}
	ruleOnly := s.federationWide(ruleSplit)
	cluster := onlyCluster(ruleSplit.Backends)
	if cluster == "" || s.in.Mirror {
		return ruleOnly
	}
	in := s.in
	in.Backends = nil // the next two resolutions are those of the service without the rule
	allClusters := Resolve(in)
	in.Service = new(*in.Service)
	emptyOrRuleCluster := func(b catalog.Backend) bool { return b.Set == nil || b.Set.Cluster == cluster }
	in.Service.Backends = slices.DeleteFunc(slices.Clone(in.Service.Backends), emptyOrRuleCluster)
	otherClusters := Resolve(in)
	if !otherClusters.ready() {
		return ruleOnly
	}
	failoverShare, cause := uint64(Unit), "no backend of the rule has a ready endpoint"
	if ruleOnly.ready() {
		// Move the traffic that an exclusion, such as an evacuation, should take from the rule's cluster. Those are the exclusions that
		// allClusters obeys, but that ruleOnly had to ignore because it has no other endpoints.
		failoverShare, cause = ruleOnly.excludedShare(&allClusters)
	}
	m := newMixer(s.in)
	m.backends = slices.Clone(AllBackends(in.Service)) // the mixer must also rank the zones of the other clusters' versions
	// Mix the rule's backends with the service itself (the zero origin). standby weights the localities that get no traffic now.
	s.divide(m, ruleSplit, s.backends(ruleSplit), setOptions{}, portion{share: Unit - failoverShare, standby: Unit - failoverShare})
	m.add(&otherClusters, origin{}, portion{share: failoverShare, standby: max(1, failoverShare)}, nil) // always listed, for failover
	if failoverShare == 0 {
		m.res.Omitted, m.res.Ignored = ruleOnly.Omitted, ruleOnly.Ignored
		return m.finish()
	}
	m.res.Omitted, m.res.Ignored = allClusters.Omitted, allClusters.Ignored
	for i := range m.res.Versions {
		v := &m.res.Versions[i]
		v.Achieved, v.Reason = v.Share, "the rule fails over to the service's other clusters ("+cause+")"
	}
	return m.finish()
}

// onlyCluster returns the cluster to which all usable backends are limited, or "".
func onlyCluster(backends []traffic.Backend) (cluster string) {
	for _, b := range backends {
		switch {
		case b.Problem != "": // unusable
		case b.Weight == 0 && len(backends) > 1: // gets no traffic; a single backend serves whatever its weight
		case b.Cluster == "":
			return ""
		default:
			cluster = b.Cluster
		}
	}
	return cluster
}
