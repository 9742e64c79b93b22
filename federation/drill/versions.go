package drill

import "github.com/federator/federator/federation/catalog"

// splitPort returns the first port whose traffic a route or rollout splits among several backends, or 0. A plan resolves the service
// for that port. Without a port, as for a DNS address query, the resolution could leave those backends out.
func splitPort(s *catalog.Service) uint16 {
	if s.Traffic == nil || len(s.Traffic.Splits) == 0 {
		return 0
	}
	return s.Traffic.Splits[0].Port
}
