package publisher

import (
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/limits"
	"github.com/federator/federator/source"
)

// withinLimits returns the desired sets of a source, without the services and endpoints that would take the federation over its
// size limits. Each affected service is recorded in src.refused, and is tried again at the next reconciliation.
func (p *Publisher) withinLimits(src *sourceState, published setsByService, desired []*catalog.EndpointSet) []*catalog.EndpointSet {
	size := limits.SizeOf(p.Catalog)
	var growth limits.Size
	for _, set := range desired {
		growth.Replace(published[set.Service], set)
	}
	if size.Check(growth) == nil {
		return desired
	}
	var withdrawn limits.Size                                // the services that the same update deletes make room for others
	if !src.latest.Unfinished && src.latest.Unlisted == "" { // only a complete list deletes services
		for name, set := range published {
			if _, listed := source.Find(src.latest.Sets, name); !listed && set.Source == src.Origin {
				withdrawn.Replace(set, nil)
			}
		}
	}
	var retry scope
	desired = size.Fit(desired, published, withdrawn, func(name catalog.ServiceName, err error) {
		src.refused[name] = "service " + name.String() + " is not published, or only with its previous number of endpoints: " + err.Error()
		retry.include(name)
	})
	p.enqueue(retry)
	return desired
}
