package follow

import (
	"maps"
	"slices"

	"github.com/federator/federator/catalog"
)

// SameExclusions reports whether both conditions exclude the same regions. If they do, only a
// change of a service or of its policy can start a ramp.
func SameExclusions(a, b *catalog.Conditions) bool {
	return a.Region == b.Region && a.Isolated == b.Isolated &&
		slices.Equal(outRegions(a), outRegions(b)) && maps.Equal(pathStates(a), pathStates(b))
}

// pathState is the part of a path that decides whether its region is excluded.
type pathState struct{ up, hasGateways bool }

func pathStates(c *catalog.Conditions) map[string]pathState {
	if !c.Topology.Separate() {
		return nil
	}
	states := make(map[string]pathState, len(c.Topology.Paths))
	for region, path := range c.Topology.Paths {
		states[region] = pathState{path.State == catalog.PathUp, len(path.Gateways) > 0}
	}
	return states
}

func outRegions(c *catalog.Conditions) (out []string) {
	for region, reach := range c.Reach {
		if reach == catalog.Out {
			out = append(out, region)
		}
	}
	slices.Sort(out)
	return out
}

// CanLoseRegion reports whether the exclusion of a region can change the availability of a
// service. The only region of a service is never excluded, unless the client cannot reach its network.
// Its ramp then has no effect, because there is no other region to take the traffic.
func CanLoseRegion(s *catalog.Service) bool {
	return len(s.Versions) > 0 || slices.ContainsFunc(s.Backends, func(b catalog.Backend) bool { return b.Region != s.Backends[0].Region })
}

// KnowsRegions reports whether the conditions know every region of a service. They do not if the
// service was read later, and a region has joined in between. Its endpoints must not be resolved under
// such conditions, which cannot tell whether they are in another network.
func KnowsRegions(c *catalog.Conditions, s *catalog.Service) bool {
	for i := range s.Backends {
		if _, known := c.Reach[s.Backends[i].Region]; !known {
			return false
		}
	}
	for _, version := range s.Versions {
		if version != nil && !KnowsRegions(c, version) {
			return false
		}
	}
	return true
}
