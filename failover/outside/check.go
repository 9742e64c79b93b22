package outside

import (
	"fmt"
	"maps"
	"slices"

	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
)

var (
	codePortClosed = problem.Declare("outside-port-closed", problem.Warning, "Replica cannot answer the DNS provider",
		"A replica cannot listen on the port that [your DNS provider or CDN polls](../failover/outside-traffic.md).")
	codeUnknownRegion = problem.Declare("outside-unknown-region", problem.Warning, "Outside traffic names an unknown region",
		"The [`outsideTraffic`](failover.md#outside-traffic) of a policy lists an unknown region.")
)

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
func (s *Snapshot) Examine(facts *feature.Facts) []feature.Examination {
	e := feature.Examination{Name: "outside traffic", Area: feature.Clients, Skipped: !anyOptedIn(facts.Conditions)}
	if e.Skipped {
		return []feature.Examination{e}
	}
	if s.Fault != nil {
		e.Problems = append(e.Problems, feature.Problem{
			Severity: feature.Warning,
			Code:     codePortClosed,
			Subject:  "replica " + facts.Replica,
			Expected: "the replica answers the polls of DNS providers and CDNs",
			Found:    s.Fault.Error(),
			Action:   "free the address, or choose another one with --outside (listen.outside)",
			Affects:  feature.OfRegion(facts.Region),
		})
	}
	for _, name := range slices.Sorted(maps.Keys(facts.Conditions.Policies)) {
		settings := facts.Conditions.Policies[name].OutsideTraffic
		if settings == nil {
			continue
		}
		strange := slices.DeleteFunc(slices.Clone(settings.Regions), func(region string) bool { return slices.Contains(facts.Members, region) })
		if len(strange) > 0 {
			e.Problems = append(e.Problems, feature.Problem{
				Severity: feature.Warning,
				Code:     codeUnknownRegion,
				Subject:  "policy " + name,
				Expected: "outsideTraffic.regions lists regions of the federation",
				Found:    fmt.Sprintf("it lists %s, so no region is told to leave for that one", brief.List(strange, feature.MaxListed)),
				Action:   "correct the policy; to see the regions, run: federator status",
			})
		}
	}
	return []feature.Examination{e}
}
