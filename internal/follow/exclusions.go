package follow

import (
	"maps"
	"slices"

	"github.com/federator/federator/federation/catalog"
)

// SameExclusions reports whether both conditions exclude the same regions. If they do, only a
// change of a service or of its policy can start a ramp.
func SameExclusions(a, b *catalog.Conditions) bool {
	return a.Region == b.Region && a.Isolated == b.Isolated && maps.Equal(a.Evacuations, b.Evacuations) &&
		slices.Equal(outRegions(a), outRegions(b))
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
// service. The only region of a service is never excluded.
func CanLoseRegion(s *catalog.Service) bool {
	return len(s.Versions) > 0 || slices.ContainsFunc(s.Backends, func(b catalog.Backend) bool { return b.Region != s.Backends[0].Region })
}
