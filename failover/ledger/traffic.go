package ledger

import (
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/telemetry/arrivals"
)

// Traffic is what still reaches the endpoints of a service in a scope.
type Traffic struct {
	// Requests is their rate, and Open the number of connections and requests in progress. Each is only a lower bound unless it
	// is known, and Limit then says why.
	Requests, Open           float64
	KnowsRequests, KnowsOpen bool
	Limit                    *Limit
	// IsUnwatched is true if neither a machine nor a node sees the connections of some endpoint, so that nothing can close them.
	IsUnwatched bool
	// Calls are the callers that machines see calling or connected, and Clients those that report calls themselves, or whose nodes do.
	Calls   []arrivals.Call
	Clients []Entry
	// Missing are the callers that used the scope until it was withdrawn, and that no other server has seen since.
	Missing []arrivals.Call
	// UnreportedStandbys are the regions with other servers whose replicas do not answer. If one is lost, the callers return.
	UnreportedStandbys []string
}

// Traffic returns what reaches a service in a scope at the moment of the look.
func (l *Look) Traffic(s *catalog.Service, scope catalog.Scope) (t Traffic) {
	a := l.Of(s, scope)
	t.Missing = l.missing(a, scope)
	for _, out := range a.Outside {
		isLost := l.LacksAnswerOf(out.Region) || l.Conditions.Reach[out.Region] != catalog.Reachable
		if out.Report == nil && out.Region != scope.Region && slices.Contains(a.Unreported, out.Region) && isLost && len(a.Inside) > 0 {
			t.UnreportedStandbys = lists.AppendNew(t.UnreportedStandbys, out.Region)
		}
	}
	for _, row := range a.Clients {
		if row.Requests+row.Open == 0 || !scope.Contains(row.Region, row.Cluster, row.Zone) {
			continue
		}
		t.Requests += row.Requests
		t.Open += row.Open
		if e := (Entry{Source: Client, Caller: row.Caller, Region: row.ClientRegion}); !slices.Contains(t.Clients, e) {
			t.Clients = append(t.Clients, e)
		}
	}
	for _, row := range a.Pods { // its server counts the connections
		e := Entry{Source: Pod, Caller: row.Caller, Pod: row.Pod, Region: row.ClientRegion}
		if row.Requests+row.Open > 0 && scope.Contains(row.Region, row.Cluster, row.Zone) && !slices.Contains(t.Clients, e) {
			t.Clients = append(t.Clients, e)
		}
	}
	var connections float64
	for _, in := range a.Inside {
		connections += float64(in.Report.GetOpen())
		t.IsUnwatched = t.IsUnwatched || in.Report == nil && !in.IsDown
	}
	t.Open = max(t.Open, connections)
	t.Calls = slices.DeleteFunc(Calls(a.Inside), func(c arrivals.Call) bool { return !c.IsActive() && c.Open == 0 })
	t.Requests = max(t.Requests, a.Load.GetRequestsPerSecond())

	flaw := Flaw(a.Inside)
	isCalled := slices.ContainsFunc(t.Calls, arrivals.Call.IsActive)
	allReport := a.OnlyReporting && len(a.Unreported) == 0
	t.KnowsOpen = flaw == nil || allReport
	switch {
	case flaw == nil && !isCalled, allReport, a.Load.GetRequestsPerSecond() > 0, a.Load != nil && a.Load.HasSeenTraffic && !isCalled:
		t.KnowsRequests = true
	case flaw == nil:
		t.Limit = &Limit{Code: Uncounted}
	case a.OnlyReporting:
		t.Limit = &Limit{Code: RegionUnreported, Names: a.Unreported}
	case a.Load != nil:
		t.Limit = &Limit{Code: ZeroLoad}
	default:
		t.Limit = flaw
	}
	return t
}

// missing returns nothing unless machines see all calls outside the scope.
func (l *Look) missing(a Account, scope catalog.Scope) (missing []arrivals.Call) {
	if Flaw(a.Outside) != nil {
		return nil
	}
	elsewhere := map[string]time.Duration{} // the time since each caller's last call there
	for _, c := range slices.Backward(Calls(a.Outside)) {
		elsewhere[c.Address] = c.Ago()
	}
	isSettled := map[string]bool{}
	for _, c := range Calls(a.Inside) {
		withdrawn := c.To.Withdrawn.AsDuration() + c.To.Age.AsDuration()
		ago, isSeen := elsewhere[c.Address]
		hasLeft := c.To.Withdrawn != nil && !c.IsActive() && c.Open == 0 && c.Ago() < withdrawn+c.Patience()
		if hasLeft && !isSettled[c.Address] && (!isSeen || ago > withdrawn) && !mayLeave(l.Behind(c), scope) && !l.IsRelayed(c) {
			missing = append(missing, c)
		}
		isSettled[c.Address] = true // by its latest call
	}
	return missing
}

// mayLeave reports whether a machine with these endpoints may stop reporting although nothing is wrong. Either it is in the scope, and so
// gets no calls itself, or a deploy has replaced it.
func mayLeave(residents []arrivals.Resident, scope catalog.Scope) bool {
	return slices.ContainsFunc(residents, func(r arrivals.Resident) bool {
		return r.HasLeft || scope.Concerns(r.Service) && scope.Contains(r.Region, r.Cluster, r.Zone)
	})
}
