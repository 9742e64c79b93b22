package loadreport

import (
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/signals"
)

// Call is the traffic of one caller to the endpoints in one cluster, without what a policy has refused.
type Call struct {
	// Caller is a SPIFFE ID.
	Caller           string
	Kind             ClientKind
	Service, Version catalog.ServiceName
	// Cluster is empty if the caller has not reported it.
	Cluster string
	// Requests and Connections are rates. Both are zero if only connections have stayed open.
	Requests, Connections float64
	// Plaintext is true if the caller is known to have encrypted none of it.
	Plaintext bool
}

// Calls returns those of this region's clients within a window, in no order. covered is less than the window if the
// replica has started since. dropped is true if calls are missing because of a limit.
func (s *Store) Calls(window time.Duration) (calls []Call, covered time.Duration, dropped bool) {
	accept := func(k Key) bool {
		reachedNoEndpoint := k.Cluster == "" && k.Cause != ""
		return k.Kind != Mirror && k.Kind != Gateway && !k.Cause.IsRefusal() && !reachedNoEndpoint && k.Service.Name != signals.Outside
	}
	own := selection{accept: accept, newest: true, others: &otherRegions{}}
	groups := groupRates(s, own, window, func(k Key) Call {
		return Call{Caller: k.Caller, Kind: k.Kind, Service: k.Service, Version: k.Version, Cluster: k.Cluster}
	})
	for call, r := range groups {
		call.Requests = r.Requests
		call.Connections = r.Connections
		encrypted := r.requestsByTLS.encrypted + r.connectionsByTLS.encrypted
		call.Plaintext = encrypted == 0 && r.requestsByTLS.plaintext+r.connectionsByTLS.plaintext > 0
		calls = append(calls, call)
	}
	_, _, begin, end := s.period(s.settled(allServices, window))
	return calls, end.Sub(begin), len(s.dropped("", window, own.others)) > 0
}

// Open returns the mean number of requests in progress, and of open TCP connections, of the region's clients in a period.
func (s *Store) Open(q Query) map[Key]float64 {
	open := map[Key]float64{}
	from, to, begin, end := s.period(q)
	s.eachSaturation(q.Service, from, to, func(k Key, sum signals.Saturation) {
		if sum.Open > 0 {
			open[k] = meanOf(sum.Open, end.Sub(begin))
		}
	})
	return open
}
