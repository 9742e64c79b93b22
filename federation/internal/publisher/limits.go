package publisher

import (
	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/region/limits"
	"github.com/federator/federator/source"
)

// withinLimits returns the desired sets of a source, without the growth that exceeds the federation's
// supported limits. It records that as a problem of the source, and tries again at the next reconciliation.
func (p *Publisher) withinLimits(w *sourceState, published map[catalog.ServiceName]*catalog.EndpointSet, desired []*catalog.EndpointSet) []*catalog.EndpointSet {
	size := limits.SizeOf(p.Catalog)
	var growth limits.Size
	for _, set := range desired {
		growth.Replace(published[set.Service], set)
	}
	if size.Check(growth) == nil {
		return desired
	}
	var withdrawn limits.Size // the room that the same update frees
	if !w.latest.Unfinished && w.latest.Unlisted == "" {
		for name, set := range published {
			if _, listed := source.Find(w.latest.Sets, name); !listed && set.Source == w.Origin {
				withdrawn.Replace(set, nil)
			}
		}
	}
	var retry scope
	desired = size.Fit(desired, published, withdrawn, func(name catalog.ServiceName, err error) {
		w.refused[name] = "service " + name.String() + " is not published, or only with its previous number of endpoints: " + err.Error()
		retry.include(name)
	})
	p.enqueue(retry)
	return desired
}
