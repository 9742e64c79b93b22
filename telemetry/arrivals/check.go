package arrivals

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/signals/health"
	"github.com/federator/federator/source/setmerge"
)

var codeStillCalled = problem.Traffic.Declare("still-called", problem.Warning, "Clients call a withdrawn endpoint",
	problem.See("../clients/connections.md"))

// reportAfter is how long after a withdrawal a call is a problem.
const reportAfter = Settle + 4*time.Second

// Snapshot has the withdrawn endpoints of the region, and during an evacuation or a drill those of all regions.
type Snapshot struct {
	Withdrawn []*arrivalspb.Endpoint
	service   *Service
}

// Investigate implements [health.Investigator]. It asks only if an endpoint can be withdrawn.
func (s *Snapshot) Investigate(ctx context.Context, _ map[health.Destination]health.Traffic) feature.Snapshot {
	if x := s.service; x != nil && mayHaveWithdrawn(x.Catalog, x.Members.Self.Region) {
		selection := &arrivalspb.Selection{Region: x.Members.Self.Region, OnlyWithdrawn: true}
		if isTrafficMoved(x.Catalog) { // an operator starts that from any region, and only a pod's own region can name it
			selection.Region = ""
		}
		s.Withdrawn = x.Read(ctx, selection).Endpoints
	}
	return s
}

// isTrafficMoved reports whether an evacuation or a drill is in effect.
func isTrafficMoved(c *catalog.Catalog) bool {
	return len(c.Conditions().Drills)+len(c.ScopedEvacuations()) > 0
}

func mayHaveWithdrawn(c *catalog.Catalog, region string) bool {
	if isTrafficMoved(c) || len(c.Maintenance()) > 0 {
		return true
	}
	fails := func(b catalog.Backend) bool {
		return b.Region == region && slices.Contains(b.Health, catalog.Unhealthy) && setmerge.HasOrigins(b.Set)
	}
	return slices.ContainsFunc(c.Services(), func(s *catalog.Service) bool { return slices.ContainsFunc(s.Backends, fails) })
}

// Examine implements [feature.Snapshot].
func (s *Snapshot) Examine(facts *feature.Facts) (out []feature.Problem) {
	byService := map[string][]*arrivalspb.Endpoint{}
	for _, endpoint := range s.Withdrawn {
		byService[endpoint.Service] = append(byService[endpoint.Service], endpoint)
	}
	serves := func(b catalog.Backend) bool { return slices.ContainsFunc(b.Health, catalog.Health.Available) }
	for i := 0; len(byService) > 0 && i < len(facts.Services); i++ {
		service := facts.Services[i]
		var found, advice []string
		for _, c := range CallsOf(byService[service.Name.String()]...) {
			withdrawn := c.To.Withdrawn.AsDuration()
			isLeftOpen := c.LeftOpen != arrivalspb.Doubt_DOUBT_UNSPECIFIED && withdrawn >= reportAfter
			if isLeftOpen || c.IsActive() && withdrawn-c.Idle.AsDuration() >= reportAfter {
				found = append(found, fmt.Sprintf("%s still calls %s, %s", c.Who(), c.Where(), c.Stay(withdrawn).How()))
				advice = append(advice, c.Stay(withdrawn).Advice())
			}
		}
		if len(found) == 0 || !slices.ContainsFunc(locality.AllBackends(service), serves) { // in panic mode they are sent there
			continue
		}
		slices.Sort(found)
		slices.Sort(advice)
		out = append(out, feature.Problem{
			Code:     codeStillCalled,
			Expected: "clients leave an endpoint that is withdrawn",
			Found:    strings.Join(brief.Most(found, feature.MaxListed), "; "),
			Action:   strings.Join(brief.Most(slices.Compact(advice), feature.MaxListed), "; "),
			Affects:  feature.OfService(service.Name),
		})
	}
	return out
}
