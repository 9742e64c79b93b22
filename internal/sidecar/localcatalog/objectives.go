package localcatalog

import (
	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/policy/traffic"
)

// Objectives returns those of the Services that have one.
func (c *Catalog) Objectives() map[catalog.ServiceName]*traffic.Objective {
	c.mu.RLock()
	defer c.mu.RUnlock()
	all := map[catalog.ServiceName]*traffic.Objective{}
	for name, s := range c.services {
		if view := s.views[""]; view != nil && view.Traffic.ServiceObjective() != nil {
			all[name] = view.Traffic.Objective
		}
	}
	return all
}
