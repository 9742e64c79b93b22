package loadreport

import (
	"math"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/livepb"
	"github.com/federator/federator/internal/feature/health"
	"github.com/federator/federator/internal/signals"
)

// Traffic returns the recent traffic to each destination. The calls to a service's cluster IP and to
// its clusterset name count together.
func (s *Store) Traffic() map[health.Destination]health.Traffic {
	merged := map[health.Destination]*Rates{}
	for to, rates := range s.Totals() {
		key := health.Destination{Name: to.Service, External: to.Kind == signals.External}
		if other := merged[key]; other != nil {
			sum := &Rates{} // the totals are shared
			sum.Add(other)
			sum.Add(rates)
			rates = sum
		}
		merged[key] = rates
	}
	all := make(map[health.Destination]health.Traffic, len(merged))
	for to, rates := range merged {
		seconds := TotalsWindow.Seconds()
		if rates.Counted > 0 { // the periods of regions differ
			seconds = float64(rates.Counted) / (rates.Requests + rates.Connections)
		}
		count := func(perSecond float64) uint64 { return uint64(math.Round(perSecond * seconds)) }
		t := health.Traffic{
			Period:   time.Duration(seconds * float64(time.Second)),
			Requests: count(rates.Requests), Errors: count(rates.Errors),
			Connections: count(rates.Connections), Failures: count(rates.Failures),
		}
		t.ProxylessRequests = count(rates.ProxylessRequests)
		t.ProxylessErrors = count(rates.ProxylessErrors)
		t.P50, _ = rates.Quantile(0.5)
		t.P95, _ = rates.Quantile(0.95)
		t.P99, _ = rates.Quantile(0.99)
		all[to] = t
	}
	return all
}

// PlaintextCalls returns the calls that Envoys have made in plaintext, and which reports are missing.
func (x *Exchange) PlaintextCalls() (calls []*livepb.PlaintextCall, gaps []string) {
	for edge, rates := range x.Store.Plaintext() {
		if edge.Kind == signals.External { // calls to the outside never use mTLS
			continue
		}
		call := &livepb.PlaintextCall{
			Service: edge.Service.String(), ClientRegion: edge.ClientRegion,
			RequestsPerSecond: rates.Requests, ConnectionsPerSecond: rates.Connections,
		}
		if id, err := identity.ParseIDString(edge.Caller); err == nil {
			call.Caller = id.Namespace + "/" + id.Name
		}
		calls = append(calls, call)
	}
	for _, gap := range x.Gaps() {
		source := "region " + gap.GetRegion()
		if gap.GetReplica() != "" {
			source = "replica " + gap.GetReplica()
		}
		gaps = append(gaps, "the calls that "+source+" has seen are missing: "+gap.GetReason())
	}
	return calls, gaps
}
