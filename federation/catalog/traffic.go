package catalog

import "github.com/federator/federator/internal/traffic"

// TrafficStatuses returns what became of the routes and traffic policies, ordered by origin and
// reference. A watch reports their changes as changes of the conditions or of services.
func (c *Catalog) TrafficStatuses() []traffic.Status { return nil }

// TrafficObjects returns the routes, grants and traffic policies that concern a service, ordered
// by origin.
func (c *Catalog) TrafficObjects(name ServiceName) []*traffic.Object { return nil }
