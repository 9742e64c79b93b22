package loadreport

import (
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/livepb"
	"github.com/federator/federator/signals"
	"github.com/federator/federator/signals/health"
)

// TrafficAgainst is [Store.Traffic] with what the policies of each service expect.
func (s *Store) TrafficAgainst(expected func(catalog.ServiceName) health.Expectation) map[health.Destination]health.Traffic {
	merged := map[health.Destination]*Rates{}
	for to, rates := range s.Totals() {
		if to.Kind == signals.CallerFault {
			continue
		}
		key := health.Destination{Name: to.Service, External: to.Kind == signals.External, Gateway: to.Kind == signals.Gateway}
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
		t := trafficOf(rates)
		if !to.External && !to.Gateway {
			t.Expected = expected(to.Name)
		}
		if t.Errors+t.Refused+t.Abandoned+t.Failures+t.RefusedConnections > 0 || t.IsSlow() || t.MayRejectAll() {
			t.Recent = s.recentTraffic(to)
		}
		all[to] = t
	}
	return all
}

func trafficOf(rates *Rates) health.Traffic {
	c := rates.counts
	t := health.Traffic{
		Period:              TotalsWindow,
		Requests:            c.requests,
		Errors:              c.errors,
		Refused:             c.refused,
		Abandoned:           c.abandoned,
		Rejected:            c.rejected,
		RejectedInPlaintext: c.rejectedInPlaintext,
		Connections:         c.connections,
		Failures:            c.failures,
		RefusedConnections:  c.refusedConnections,
		ProxylessRequests:   c.proxylessRequests,
		ProxylessErrors:     c.proxylessErrors,
	}
	if rates.Counted > 0 { // the periods of regions differ
		t.Period = time.Duration(float64(rates.Counted) / (rates.Requests + rates.Connections) * float64(time.Second))
	}
	t.P50, _ = rates.Quantile(0.5)
	t.P95, _ = rates.Quantile(0.95)
	t.P99, _ = rates.Quantile(0.99)
	return t
}

// PlaintextCalls returns the calls that Envoys have made in plaintext, and which reports are missing.
func (x *Service) PlaintextCalls() (calls []*livepb.PlaintextCall, gaps []string) {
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
	return calls, append(gaps, x.Store.UnknownEncryption(allServices)...)
}
