package evacuation

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/whatif"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/internal/api/evacuationpb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/signals/loadreport"
	"github.com/federator/federator/telemetry/arrivals"
)

// maxNamed limits the callers that are named for one evacuation.
const maxNamed = 50

// List implements the gRPC service.
func (s *Service) List(ctx context.Context, _ *evacuationpb.ListRequest) (*evacuationpb.ListResponse, error) {
	facts := s.facts()
	out := &evacuationpb.ListResponse{
		Evacuations:       ofRegions(facts),
		ScopedEvacuations: describeAllScoped(facts, s.Catalog.ScopedEvacuations()),
	}
	all := slices.Concat(out.Evacuations, out.ScopedEvacuations)
	if len(all) == 0 {
		return out, nil
	}
	m := measurements{reported: s.Load.ByPlace()}
	var asking sync.WaitGroup
	asking.Go(func() { m.onlyReporting = s.OnlyReportingClients(ctx) })
	m.arrivals = arrivals.NewView(s.Arrivals(ctx, &arrivalspb.Selection{}))
	asking.Wait()
	for _, e := range all {
		m.describe(e, facts.Services)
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

// measurements has all that is known of the traffic: from its clients, from its machines, and from load queries.
type measurements struct {
	reported      map[loadreport.Place]loadreport.Arriving
	onlyReporting map[catalog.ServiceName]bool
	arrivals      arrivals.View
}

// describe adds the traffic that still reaches the scope of an evacuation. A sum of zero is set only if it has every service.
func (m *measurements) describe(e *pb.EvacuationInfo, services []*catalog.Service) {
	scope := ScopeOf(e)
	reported := reaching(scope, m.reported)
	var requests, open float64
	knowsRequests, knowsOpen := true, true
	var doubts whatif.Doubts
	var advice []string
	for _, s := range services {
		found := m.arrivals.Of(s, scope)
		if !scope.Concerns(s.Name) || len(found.Endpoints) == 0 && !slices.ContainsFunc(locality.AllBackends(s), scope.Touches) {
			continue
		}
		isCalled := false
		var connections float64
		for _, endpoint := range found.Endpoints {
			connections += float64(endpoint.Open)
		}
		for _, c := range arrivals.CallsOf(found.Endpoints...) {
			withdrawn := c.To.Withdrawn.AsDuration()
			if c.IsActive() {
				isCalled = true
				e.StillCalling = append(e.StillCalling,
					fmt.Sprintf("%s still calls %s at %s in %s, %s", c.Who(), s.Name, c.To.Id, scope.Region, c.How(withdrawn)))
				advice = append(advice, c.Advice(withdrawn))
			} else if c.Open > 0 {
				e.StillCalling = append(e.StillCalling, fmt.Sprintf("%s keeps a connection to %s at %s in %s, which it last used %s ago",
					c.Who(), s.Name, c.To.Id, scope.Region, brief.About(c.Ago().Round(time.Second))))
			}
		}
		open += max(connections, reported[s.Name].Open)
		knowsOpen = knowsOpen && (found.Unseen == "" || m.onlyReporting[s.Name])
		rate := reported[s.Name].RequestsPerSecond
		switch {
		case found.Unseen == "" && !isCalled:
		case found.Load != nil && (found.Load.RequestsPerSecond > 0 || !isCalled):
			rate = max(rate, found.Load.RequestsPerSecond)
		case m.onlyReporting[s.Name] && (rate > 0 || !isCalled):
		case found.Unseen == "":
			knowsRequests = false
			doubts.Add(s.Name, "the requests are not counted, because machines see only connections")
		default:
			knowsRequests = false
			doubts.Add(s.Name, fmt.Sprintf("the traffic of plain clients is unknown, because %s; %s", found.Unseen, arrivals.HowToMeasure))
		}
		requests += rate
	}
	if knowsRequests || requests > 0 {
		e.RequestsPerSecond = &requests
	}
	if knowsOpen || open > 0 {
		e.Open = &open
	}
	slices.Sort(e.StillCalling)
	e.StillCalling = brief.Most(e.StillCalling, maxNamed)
	slices.Sort(advice)
	e.Advice = slices.DeleteFunc(slices.Compact(advice), func(text string) bool { return text == "" })
	e.Unmeasured = doubts.Sentences()
}

// reaching adds up the reported traffic to the endpoints in a scope, by service.
func reaching(scope catalog.Scope, reported map[loadreport.Place]loadreport.Arriving) map[catalog.ServiceName]loadreport.Arriving {
	sums := map[catalog.ServiceName]loadreport.Arriving{}
	for at, traffic := range reported {
		if scope.Contains(at.Region, at.Cluster, at.Zone) {
			sum := sums[at.Service]
			sum.RequestsPerSecond += traffic.RequestsPerSecond
			sum.Open += traffic.Open
			sums[at.Service] = sum
		}
	}
	return sums
}
