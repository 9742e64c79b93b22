package evacuation

import (
	"context"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/evacuationpb"
	"github.com/federator/federator/signals/loadreport"
)

// List implements the gRPC service.
func (s *Service) List(context.Context, *evacuationpb.ListRequest) (*evacuationpb.ListResponse, error) {
	facts := s.facts()
	out := &evacuationpb.ListResponse{
		Evacuations:       ofRegions(facts),
		ScopedEvacuations: describeAllScoped(facts, s.Catalog.ScopedEvacuations()),
	}
	all := slices.Concat(out.Evacuations, out.ScopedEvacuations)
	if len(all) == 0 {
		return out, nil
	}
	arrivals := s.Load.ByPlace()
	for _, e := range all {
		sum := reaching(ScopeOf(e), arrivals)
		e.RequestsPerSecond, e.Open = &sum.RequestsPerSecond, &sum.Open
	}
	summaries := s.Load.Summaries()
	for _, region := range facts.Conditions.Regions() {
		reports := slices.ContainsFunc(summaries, func(s *loadreport.Summary) bool { return s.Region == region })
		if region != s.Self.Region && !reports {
			out.UnmeasuredRegions = append(out.UnmeasuredRegions, region)
		}
	}
	return out, nil
}

// reaching adds up the traffic to the endpoints in a scope.
func reaching(scope catalog.Scope, arrivals map[loadreport.Place]loadreport.Arriving) (sum loadreport.Arriving) {
	for at, traffic := range arrivals {
		if scope.Concerns(at.Service) && scope.Contains(at.Region, at.Cluster, at.Zone) {
			sum.RequestsPerSecond += traffic.RequestsPerSecond
			sum.Open += traffic.Open
		}
	}
	return sum
}
