package outside

import (
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/problem"
)

var codePortClosed = problem.Failover.Declare("outside-port-closed", problem.Warning, "Replica cannot answer the DNS provider",
	problem.See("../failover/outside-traffic.md"))

// Snapshot is the state of a [Server], for "federator check".
type Snapshot struct {
	// Fault says why the server does not listen.
	Fault error
}

func (s *Server) snapshot() feature.Snapshot {
	s.mu.Lock()
	defer s.mu.Unlock()
	return &Snapshot{Fault: s.fault}
}

// Examine implements [feature.Snapshot].
func (s *Snapshot) Examine(facts *feature.Facts) []feature.Problem {
	if s.Fault == nil || !anyOptedIn(facts.Conditions) {
		return nil
	}
	return []feature.Problem{{
		Code:     codePortClosed,
		Subject:  "replica " + facts.Replica,
		Expected: "the replica answers the polls of DNS providers and CDNs",
		Found:    s.Fault.Error(),
		Action:   "free the address, or choose another one with --outside (listen.outside)",
		Affects:  feature.OfRegion(facts.Region),
	}}
}
