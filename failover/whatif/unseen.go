package whatif

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/ledger"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/telemetry/callgraph"
)

// This file asks the ledger whether a service may have callers that an analysis knows nothing of. A lack of lookups says nothing
// about that, because a client may have resolved the name long ago.

// callersWindow is for how long a caller counts after its last call.
const callersWindow = 55 * time.Second

// unseenDemand returns why the demand of a service may lack some of its callers, or "" if a source sees all of them.
func unseenDemand(s *catalog.Service, capacity *catalog.Capacity, look *ledger.Look) string {
	const declare = "set capacity.load or capacity.unreportedDemand in its ResolutionPolicy, or require mTLS"
	a := look.Of(s, catalog.Scope{}) // all servers are outside an empty scope
	plain := plainCallers(a, look)
	switch {
	case a.OnlyReporting, len(capacity.UnreportedDemand) > 0, ledger.Flaw(a.Outside) == nil && len(plain) == 0:
		return ""
	case capacity.Load != nil:
		if regions := uncountedRegions(a); len(regions) > 0 {
			return "the load query has shown no traffic in " + brief.List(regions, 3) + ", so it may count nothing; correct capacity.load"
		}
		return ""
	case len(plain) > 0:
		return fmt.Sprintf("machines see more callers than report their demand, among %s; %s", brief.List(plain, 3), declare)
	}
	return "the demand of clients without load reports is unknown, and nothing shows that there are none; " + declare
}

// plainCallers returns the addresses that machines have seen calling, unless the clients that report can explain all of them. A
// report has no address. It explains the machines of its workload, or else one address that belongs to no service.
func plainCallers(a ledger.Account, look *ledger.Look) []string {
	type reporter struct {
		workload catalog.ServiceName
		region   string
	}
	hasMachine := map[reporter]bool{}
	for _, c := range a.Clients {
		if name, ok := callgraph.Workload(c.Caller); ok && c.Requests+c.Open+c.Outcomes > 0 {
			hasMachine[reporter{name, c.ClientRegion}] = false
		}
	}
	others := map[string]bool{}
	for _, c := range ledger.Calls(a.Outside) {
		isExplained := c.Idle.AsDuration() >= look.ClientWindow
		for _, r := range look.Behind(c) {
			if _, reports := hasMachine[reporter{r.Service, r.Region}]; reports {
				hasMachine[reporter{r.Service, r.Region}] = true
				isExplained = true
			}
		}
		if !isExplained {
			others[c.Address] = true
		}
	}
	maps.DeleteFunc(hasMachine, func(_ reporter, has bool) bool { return has })
	hasPods := slices.ContainsFunc(a.Pods, func(c *arrivalspb.Client) bool { return c.Requests+c.Open > 0 }) // they may share an address
	if len(others) <= len(hasMachine) && !hasPods {
		return nil
	}
	return slices.Sorted(maps.Keys(others))
}

// uncountedRegions returns those whose query has never been above 0, although about a call a second arrives there. A query may miss
// a rarer one, or leave it out as a scrape. So an idle standby is none of them, unless the query has shown no traffic anywhere.
func uncountedRegions(a ledger.Account) []string {
	isCalled := map[string]bool{}
	for _, c := range a.Clients {
		isCalled[c.Region] = isCalled[c.Region] || c.Requests >= 1
	}
	for _, c := range ledger.Calls(a.Outside) {
		pause := c.Pause.AsDuration()
		isSteady := c.ConnectionsPerSecond >= 1 || pause > 0 && pause <= 2*time.Second
		isCalled[c.To.Region] = isCalled[c.To.Region] || isSteady && c.IsActive()
	}
	unreported := slices.DeleteFunc(slices.Sorted(maps.Keys(a.Elsewhere)), func(region string) bool {
		load := a.Elsewhere[region]
		return load.GetHasSeenTraffic() || load.GetRequestsPerSecond() > 0 // 0.8.0 sends only the rate
	})
	if len(unreported) == len(a.Elsewhere) {
		return unreported
	}
	return slices.DeleteFunc(unreported, func(region string) bool { return !isCalled[region] })
}

// addUnseenCallees returns 1 if a service could depend on one that would break, without anything having seen those calls. needed
// has the service, and those that it is known to depend on. Their sidecars would have reported every call.
func (w *World) addUnseenCallees(doubts *Doubts, lost Outage, only catalog.ServiceName, needed []*catalog.Service) uint32 {
	if !slices.ContainsFunc(needed, lacksSidecars) {
		return 0
	}
	var callees []string
	for _, b := range w.Breaks(lost) {
		if s := w.Service(b.Service); s != nil {
			if a := w.Callers.Of(s, catalog.Scope{}); !a.OnlyReporting && ledger.Flaw(a.Outside) != nil {
				callees = append(callees, s.Name.String())
			}
		}
	}
	if len(callees) == 0 {
		return 0
	}
	doubts.Add(only, "it is unknown whether it calls "+brief.List(callees, 3)+", which would break, and whose callers nothing sees; "+
		"start those servers with the command run or register, or require mTLS for them")
	return 1
}

func lacksSidecars(s *catalog.Service) bool {
	return slices.ContainsFunc(locality.AllBackends(s), func(b catalog.Backend) bool {
		return b.Set != nil && slices.ContainsFunc(b.Set.Endpoints, func(e catalog.Endpoint) bool { return e.Sidecar == "" })
	})
}
