package loadreport

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/signals"
)

// ClientKind says how a client counts errors. Error rates of different kinds are not comparable.
type ClientKind string

// The kinds of clients.
const (
	// GRPC counts every status other than OK as an error, including NOT_FOUND.
	GRPC ClientKind = "grpc"
	// Envoy counts 5xx responses, failed connections, abandoned requests, and gRPC statuses that map to 5xx.
	Envoy ClientKind = "envoy"
	// Mirror is an Envoy that copies requests. No caller sees their answers, so no decision rests on them.
	// The Service of such a row is the backend that receives the copies.
	Mirror ClientKind = "mirror"
	// Local is an ingress gateway that calls a Service of its own cluster. No decision rests on that either,
	// because a federated service may have the same name.
	Local ClientKind = "local"
	// External is a sidecar that calls an external service. It counts a connection of TLS or TCP as one request.
	External ClientKind = "external"
	// Gateway is an ingress gateway that answers by itself, for no service.
	Gateway ClientKind = "gateway"
	// CallerFault is an Envoy whose calls have failed on its own side.
	CallerFault ClientKind = "caller-fault"
)

// CallsFederation reports whether the kind's requests are those of real callers to federated services.
func (k ClientKind) CallsFederation() bool {
	return k != Mirror && k != Local && k != External && k != Gateway && k != CallerFault
}

func (k ClientKind) countsRequests() bool {
	return k == GRPC || k == Envoy || k == Mirror || k == Local || k == External || k == Gateway
}

// destination returns what the services are that clients of this kind call.
func (k ClientKind) destination() signals.Kind {
	switch k {
	case Local:
		return signals.Local
	case External:
		return signals.External
	case Gateway:
		return signals.Gateway
	case CallerFault:
		return signals.CallerFault
	}
	return signals.Federated
}

// Key says who sent requests, and where they went.
type Key struct {
	// Caller is the SPIFFE ID in the client's certificate.
	Caller       string
	Kind         ClientKind
	ClientRegion string
	// Service is the service that the client called. Version is the backend that served the
	// requests, which is Service itself unless a route or a rollout names another one.
	Service, Version catalog.ServiceName
	// Locality and Cluster are those of the endpoints.
	Locality catalog.Locality
	Cluster  string
	// Only golden signals have these; see [signals.Key].
	Cause       signals.Cause
	Rule, Route string
}

func (k Key) owner() string                { return k.Caller }
func (k Key) service() catalog.ServiceName { return k.Service }

// Compare orders keys by service, version, caller, client and destination.
func (k Key) Compare(o Key) int {
	return cmp.Or(k.Service.Compare(o.Service), k.Version.Compare(o.Version), strings.Compare(k.Caller, o.Caller), cmp.Compare(k.Kind, o.Kind),
		strings.Compare(k.ClientRegion, o.ClientRegion), k.Locality.Compare(o.Locality), strings.Compare(k.Cluster, o.Cluster),
		cmp.Compare(k.Cause, o.Cause), strings.Compare(k.Rule, o.Rule), strings.Compare(k.Route, o.Route))
}

// Counts describe finished requests. Each retry counts as a request.
type Counts struct {
	// Requests includes the Errors.
	Requests, Errors uint64
	// Timed is the number of requests whose server sent its handling time through ORCA, and
	// Seconds is the sum of those times.
	Timed   uint64
	Seconds float64
	// Covered and CoveredErrors are those of the Requests and Errors whose client also counts them
	// in its golden signals; see [Counts.Cover].
	Covered, CoveredErrors uint64
}

// Cover marks all requests as ones that the client also counts in its golden signals.
func (c *Counts) Cover() { c.Covered, c.CoveredErrors = c.Requests, c.Errors }

// uncovered returns the counts that no golden signal has.
func (c Counts) uncovered() Counts {
	return Counts{Requests: c.Requests - c.Covered, Errors: c.Errors - c.CoveredErrors, Timed: c.Timed, Seconds: c.Seconds}
}

// Add adds other counts to c.
func (c *Counts) Add(o Counts) {
	c.Requests += o.Requests
	c.Errors += o.Errors
	c.Timed += o.Timed
	c.Seconds += o.Seconds
	c.Covered += o.Covered
	c.CoveredErrors += o.CoveredErrors
}

// ErrorRate returns the share of the requests that failed, from 0 to 1. It is 0 without requests.
func (c Counts) ErrorRate() float64 { return float64(c.Errors) / float64(max(1, c.Requests)) }

// Latency returns the mean handling time, or false if no server sent one.
func (c Counts) Latency() (mean time.Duration, known bool) {
	return time.Duration(c.Seconds / float64(max(1, c.Timed)) * float64(time.Second)), c.Timed > 0
}

// Row holds the counts of one key.
type Row struct {
	Key
	Counts
}

// Rows is a list of rows. Its methods do not change it.
type Rows []Row

// Where returns the rows whose key is accepted.
func (rows Rows) Where(accept func(Key) bool) Rows {
	return lists.Filter(rows, func(r Row) bool { return accept(r.Key) })
}

// Total returns the plain sum, in which a busy caller outweighs the others.
func (rows Rows) Total() (total Counts) {
	for _, r := range rows {
		total.Add(r.Counts)
	}
	return total
}

// GroupBy divides rows by a property of their keys.
func GroupBy[K comparable](rows Rows, property func(Key) K) map[K]Rows {
	groups := map[K]Rows{}
	for _, r := range rows {
		k := property(r.Key)
		groups[k] = append(groups[k], r)
	}
	return groups
}

// Weighted combines the reports of several callers.
type Weighted struct {
	// Total is the plain sum.
	Total Counts
	// Callers is the number of identities with at least one request.
	Callers int
	// ErrorRate is the mean of the callers' error rates, from 0 to 1.
	ErrorRate float64
	// Latency is the mean of the callers' mean latencies. It is unknown if Total.Timed is 0.
	Latency time.Duration
}

// EqualWeight combines rows so that every caller identity has the same weight, whatever its volume.
//
// A caller with fewer than enough requests weighs proportionally less, so that one failed request
// of a rare caller does not decide the result. Pass 1 to give even that caller the full weight.
func EqualWeight(rows Rows, enough uint64) (w Weighted) {
	callers := map[string]Counts{}
	for _, r := range rows {
		c := callers[r.Caller]
		c.Add(r.Counts)
		callers[r.Caller] = c
	}
	weight := func(n uint64) float64 { return float64(min(n, max(1, enough))) }
	var weights, timedWeights, latency float64
	for _, caller := range slices.Sorted(maps.Keys(callers)) { // the order of a sum affects its rounding
		c := callers[caller]
		if c.Requests == 0 {
			continue
		}
		mean, _ := c.Latency()
		w.Callers++
		w.Total.Add(c)
		w.ErrorRate += weight(c.Requests) * c.ErrorRate()
		latency += weight(c.Timed) * float64(mean)
		weights += weight(c.Requests)
		timedWeights += weight(c.Timed)
	}
	w.ErrorRate /= max(1, weights)
	w.Latency = time.Duration(latency / max(1, timedWeights))
	return w
}
