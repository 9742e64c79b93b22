package loadreport

import (
	"github.com/federator/federator/catalog"
	"github.com/federator/federator/signals/health"
)

// Traffic returns the recent traffic to each destination. The calls to a service's cluster IP and to
// its clusterset name count together.
func (s *Store) Traffic() map[health.Destination]health.Traffic {
	return s.TrafficAgainst(func(catalog.ServiceName) health.Expectation { return health.Expectation{} })
}
