package drill

import "github.com/federator/federator/federation/catalog"

// splitPort returns the first port of a service that has a split, or 0. A plan shows the traffic of
// that port, so that it includes the versions even if address records in DNS cannot follow the split.
func splitPort(s *catalog.Service) uint16 {
	if s.Traffic == nil || len(s.Traffic.Splits) == 0 {
		return 0
	}
	return s.Traffic.Splits[0].Port
}
