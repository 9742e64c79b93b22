package eastwest

import (
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/locality"
)

// maxStranded limits the services in the scope of one problem.
const maxStranded = 100

// withStranded adds to a problem of gateways the services that this region's clients cannot reach because of it: those
// that run only behind paths which are not up, and in one of some regions.
func withStranded(p feature.Problem, f *feature.Facts, regions []string) feature.Problem {
	t := f.Conditions.Topology
	var names []string
	for _, s := range f.Services {
		var behind, elsewhere bool
		for i := range s.Backends {
			if b := &s.Backends[i]; len(b.Set.Endpoints) > 0 {
				behind = behind || slices.Contains(regions, b.Region)
				elsewhere = elsewhere || !t.Remote(b.Region) || t.Paths[b.Region].State == catalog.PathUp
			}
		}
		if !behind || elsewhere || !locality.CanTunnel(s) {
			continue
		}
		names = append(names, s.Name.String())
		if len(names) <= maxStranded {
			p.Affects.Services = append(p.Affects.Services, s.Name)
		}
	}
	if len(names) > 0 {
		p.Found += "; clients in " + t.Region + " cannot reach the services that run only behind these gateways: " + brief.List(names, feature.MaxListed)
	}
	return p
}

// cutOffBy returns the regions that this region's clients cannot reach while the gateways of a network do not work.
func cutOffBy(t *catalog.Topology, network string) (regions []string) {
	for region := range t.Paths {
		if network == t.Network() || network == t.NetworkOf(region) {
			regions = append(regions, region)
		}
	}
	return regions
}
