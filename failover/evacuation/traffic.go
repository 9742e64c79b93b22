package evacuation

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/ledger"
	"github.com/federator/federator/internal/api/evacuationpb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/telemetry/arrivals"
)

// maxNamed limits the callers that are named for one evacuation.
const maxNamed = 50

// arrivesNowhere ends the sentence about a caller that has an outage.
const arrivesNowhere = ", and has reached no other server"

// unsettled is the note on an evacuation until shortly after its ramp.
const unsettled = "resolvers may still hand out the evacuated addresses"

// List implements the gRPC service.
func (s *Service) List(ctx context.Context, _ *evacuationpb.ListRequest) (*evacuationpb.ListResponse, error) {
	facts := s.facts()
	out := &evacuationpb.ListResponse{}
	active := s.Catalog.ScopedEvacuations()
	out.Evacuations, out.ScopedEvacuations = describeAll(facts, active)
	all := slices.Concat(out.Evacuations, out.ScopedEvacuations)
	if len(all) == 0 {
		return out, nil
	}
	look := s.Callers(ctx, catalog.Scope{}, time.Now())
	for _, e := range all {
		describeTraffic(e, look, facts.Services)
		isRecent := func(a *catalog.ActiveEvacuation) bool {
			return a.Scope == ScopeOf(e) && a.Shape.Hold > 0 && facts.Now.Sub(a.Started) < time.Duration(a.Shape.Ramp)+arrivals.Settle
		}
		if slices.ContainsFunc(active, isRecent) {
			e.Advice = append(e.Advice, unsettled)
		}
	}
	out.UnmeasuredRegions = slices.DeleteFunc(facts.Conditions.Regions(), look.HasClientsOf)
	return out, nil
}

// describeTraffic adds the traffic that still reaches the scope of an evacuation. A sum of zero is set only if it has every service.
func describeTraffic(e *pb.EvacuationInfo, look *ledger.Look, services []*catalog.Service) {
	scope := ScopeOf(e)
	var requests, open float64
	knowsRequests, knowsOpen := true, true
	var unmeasured ledger.Result
	var unwatched []string
	for _, s := range services {
		if !scope.Concerns(s.Name) {
			continue
		}
		t := look.Traffic(s, scope)
		requests += t.Requests
		open += t.Open
		knowsRequests = knowsRequests && t.KnowsRequests
		knowsOpen = knowsOpen && t.KnowsOpen
		if t.Limit != nil {
			unmeasured.Add(s.Name, *t.Limit)
		}
		if t.IsUnwatched {
			unwatched = append(unwatched, s.Name.String())
		}
		for _, c := range t.Clients {
			e.StillCalling = append(e.StillCalling, fmt.Sprintf("%s still uses %s in %s", c.Who(), s.Name, scope.Region))
		}
		for _, c := range t.Missing {
			e.StillCalling = append(e.StillCalling, fmt.Sprintf("%s stopped calling %s in %s%s", c.Who(), s.Name, scope.Region, arrivesNowhere))
		}
		for _, region := range t.UnreportedStandbys {
			e.StillCalling = lists.AppendNew(e.StillCalling, "callers may return, because their standby in "+region+" does not report")
		}
		for _, c := range t.Calls {
			stay := c.Stay(c.To.Withdrawn.AsDuration())
			text := fmt.Sprintf("%s still calls %s at %s in %s, %s", c.Who(), s.Name, c.Where(), scope.Region, stay.How())
			if !c.IsActive() {
				stay.IsKept = true
				text = fmt.Sprintf("%s keeps a connection to %s at %s in %s, which it last used %s ago",
					c.Who(), s.Name, c.Where(), scope.Region, brief.About(c.Ago().Round(time.Second)))
			}
			e.StillCalling = append(e.StillCalling, text)
			e.Advice = lists.AppendNew(e.Advice, stay.Advice())
		}
	}
	if knowsRequests || requests > 0 {
		e.RequestsPerSecond = &requests
	}
	if knowsOpen || open > 0 {
		e.Open = &open
	}
	slices.Sort(e.StillCalling)
	e.StillCalling = brief.Most(e.StillCalling, maxNamed)
	e.Advice = slices.DeleteFunc(e.Advice, func(text string) bool { return text == "" })
	if e.CloseConnections && len(unwatched) > 0 {
		e.Advice = append(e.Advice, "nothing closes the connections to some servers of "+brief.List(unwatched, 5)+
			"; that needs the command run or register on a machine, or install --node-daemon for pods, and no sidecar")
	}
	e.Unmeasured = unmeasured.Missing("")
}

// IsVacated reports whether work on the scope of an evacuation from [Service.List] can begin. All traffic has moved, all clients can
// know that, and each source confirms that none is left.
func IsVacated(e *pb.EvacuationInfo) bool {
	isZero := func(amount *float64) bool { return amount != nil && *amount == 0 }
	isWhole := e.GetScope() == nil || e.GetScope().GetMovedPercent() == 100 && e.GetScope().GetPhase() != string(catalog.PhaseReturn)
	isKnown := !slices.Contains(e.GetAdvice(), unsettled) && !MissesARegion(ScopeOf(e), e.GetNotFollowedBy())
	isQuiet := isZero(e.RequestsPerSecond) && isZero(e.Open) && len(e.GetStillCalling()) == 0
	return isWhole && isKnown && isQuiet && e.GetIgnored() == ""
}

// MissesARegion reports whether clients outside the scope may not learn of an evacuation. Each entry begins with a region's name.
func MissesARegion(scope catalog.Scope, notFollowedBy []string) bool {
	return slices.ContainsFunc(notFollowedBy, func(entry string) bool {
		return scope != catalog.Scope{Region: scope.Region} || !strings.HasPrefix(entry, scope.Region+" ")
	})
}

// Outages returns what an evacuation from [Service.List] says about the callers that have left it, and have arrived nowhere.
func Outages(e *pb.EvacuationInfo) []string {
	return lists.Filter(e.GetStillCalling(), func(text string) bool { return strings.HasSuffix(text, arrivesNowhere) })
}
