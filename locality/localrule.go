package locality

import (
	"slices"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/policy/traffic"
)

// rule resolves the backends of one rule of a route.
//
// Backends that are limited to one cluster have nowhere to fail over to. The other clusters of the
// service therefore stand by for them, each with its own split. They take all traffic if no backend
// is ready, and otherwise the part that an evacuation, a drill or another exclusion moves.
func (s *splitter) rule() Resolution {
	of := &traffic.Split{Backends: s.in.Backends}
	local, cluster := s.federationWide(of), onlyCluster(of.Backends)
	if cluster == "" || s.in.Mirror {
		return local
	}
	in := s.in
	in.Backends = nil
	allClusters := Resolve(in)
	in.Service = new(*in.Service)
	in.Service.Backends = slices.DeleteFunc(slices.Clone(in.Service.Backends), func(b catalog.Backend) bool { return b.Set == nil || b.Set.Cluster == cluster })
	otherClusters := Resolve(in)
	if !otherClusters.ready() {
		return local
	}
	moved, cause := uint64(Unit), "no backend of the rule has a ready endpoint"
	if local.ready() {
		moved, cause = local.excluded(&allClusters)
	}
	m := newMixer(s.in)
	m.backends = slices.Clone(AllBackends(in.Service))
	s.divide(m, of, s.backends(of), setOptions{}, portion{share: Unit - moved, standby: Unit - moved})
	m.add(&otherClusters, origin{}, portion{share: moved, standby: max(1, moved)}, nil)
	if moved == 0 {
		m.res.Omitted, m.res.Ignored = local.Omitted, local.Ignored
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
		case b.Problem != "" || b.Weight == 0 && len(backends) > 1: // unusable; a single backend serves whatever its weight
		case b.Cluster == "":
			return ""
		default:
			cluster = b.Cluster
		}
	}
	return cluster
}
