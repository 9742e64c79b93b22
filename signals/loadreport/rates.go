package loadreport

import (
	"time"

	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/signals"
)

// Rates describe traffic per second. They combine golden signals with the load reports of the clients
// that send none, so each request counts once.
type Rates struct {
	// Requests includes the Errors, those that the mesh has Refused, and those that their caller has Abandoned.
	// No request is in two of these.
	Requests, Errors, Refused, Abandoned float64
	// Connections are those of TCP, and include the Failures and the RefusedConnections.
	Connections, Failures, RefusedConnections float64
	// Counted is the number of requests and connections on which the rates rest.
	Counted uint64
	// ProxylessRequests and ProxylessErrors are the part of gRPC clients, which count every status but OK as an error.
	ProxylessRequests, ProxylessErrors float64

	counts tally

	// The remaining fields are known only from golden signals, except timed and seconds.
	status2xx, status3xx, status4xx, status5xx, noResponse, broken, grpcErrors float64
	// unclassified are the requests that only load reports have.
	unclassified                    float64
	sent, received, open            float64
	requestsByTLS, connectionsByTLS encryptionRates
	// latency is weighted by the reciprocal of each period, because the periods of regions may differ.
	latency        signals.Histogram
	timed, seconds float64

	saturation saturationRates
}

// latencyScale is the weight of a duration that was counted in a period of one second.
const latencyScale = 1 << 20

func perSecond(period time.Duration) float64 { return 1 / max(1, min(period, Retention).Seconds()) }

// addLoad adds the load reports of a period.
func (r *Rates) addLoad(kind ClientKind, c Counts, period time.Duration) {
	scale := perSecond(period)
	r.counts.addLoad(kind, c)
	if kind == GRPC {
		r.ProxylessRequests += float64(c.Requests) * scale
		r.ProxylessErrors += float64(c.Errors) * scale
	}
	r.Requests += float64(c.Requests) * scale
	r.Errors += float64(c.Errors) * scale
	r.Counted += c.Requests
	r.unclassified += float64(c.Requests) * scale
	r.requestsByTLS.unknown += float64(c.Requests) * scale
	r.timed += float64(c.Timed) * scale
	r.seconds += c.Seconds * scale
}

// addGolden adds the golden signals of a period.
func (r *Rates) addGolden(k *signals.Key, c *signals.Counts, period time.Duration) {
	scale := perSecond(period)
	rate := func(n uint64) float64 { return float64(n) * scale }
	r.counts.addGolden(k, c)
	if k.Protocol == signals.TCP {
		r.Connections += rate(c.Connections)
		r.Failures += rate(c.Failures)
		if k.Cause.IsRefusal() {
			r.RefusedConnections += rate(c.Connections)
		}
		r.open += rate(c.OpenSeconds)
		r.Counted += c.Connections
		r.sent += rate(c.BytesSent)
		r.received += rate(c.BytesReceived)
		r.connectionsByTLS.count(k.Encryption, rate(volume(c)))
		return
	}
	r.Requests += rate(c.Requests())
	r.Errors += rate(c.Errors)
	r.Counted += c.Requests()
	switch {
	case k.Cause.IsRefusal():
		r.Refused += rate(c.Requests())
	case k.Cause == signals.CallerLeft:
		r.Abandoned += rate(c.Requests())
	default:
		// The errors that nothing else accounts for had a 2xx status, and broke off afterwards.
		broken := min(c.Status2xx, c.Errors-min(c.Errors, c.Status5xx+c.NoResponse+c.GRPCErrors))
		r.broken += rate(broken)
		r.status2xx += rate(c.Status2xx - broken)
		r.status3xx += rate(c.Status3xx)
		r.status4xx += rate(c.Status4xx)
		r.status5xx += rate(c.Status5xx)
		r.noResponse += rate(c.NoResponse)
		r.grpcErrors += rate(c.GRPCErrors)
	}
	r.requestsByTLS.count(k.Encryption, rate(c.Requests()))
	r.latency.MergeWeighted(c.Latency, uint64(latencyScale*scale))
}

// Add adds other rates to r, and merges their latencies.
func (r *Rates) Add(o *Rates) {
	r.counts.add(o.counts)
	r.Requests += o.Requests
	r.Errors += o.Errors
	r.Refused += o.Refused
	r.Abandoned += o.Abandoned
	r.RefusedConnections += o.RefusedConnections
	r.broken += o.broken
	r.ProxylessRequests += o.ProxylessRequests
	r.ProxylessErrors += o.ProxylessErrors
	r.Connections += o.Connections
	r.Failures += o.Failures
	r.status2xx += o.status2xx
	r.status3xx += o.status3xx
	r.status4xx += o.status4xx
	r.status5xx += o.status5xx
	r.noResponse += o.noResponse
	r.grpcErrors += o.grpcErrors
	r.unclassified += o.unclassified
	r.open += o.open
	r.Counted += o.Counted
	r.sent += o.sent
	r.received += o.received
	r.requestsByTLS.add(o.requestsByTLS)
	r.connectionsByTLS.add(o.connectionsByTLS)
	r.latency.Merge(o.latency)
	r.timed += o.timed
	r.seconds += o.seconds
	r.saturation.add(&o.saturation)
}

func (r *Rates) hasTCP() bool     { return r.connectionsByTLS.total() > 0 }
func (r *Rates) hasTraffic() bool { return r.Requests > 0 || r.hasTCP() }
func (r *Rates) isZero() bool     { return !r.hasTraffic() && !r.saturation.isInUse() }

// ErrorRate returns the share of the requests that failed, from 0 to 1. It is 0 without requests.
func (r *Rates) ErrorRate() float64 { return share(r.Errors, r.Requests) }

// FailureRate returns the share of the TCP connections that failed, from 0 to 1. It is 0 without connections.
func (r *Rates) FailureRate() float64 { return share(r.Failures, r.Connections) }

// Quantile returns a percentile of the latency, for q from 0 to 1, or false if no Envoy measured any.
func (r *Rates) Quantile(q float64) (latency time.Duration, known bool) {
	latency = r.latency.Quantile(q)
	return latency, latency > 0
}

func share(part, whole float64) float64 {
	if whole == 0 {
		return 0
	}
	return part / whole
}

// Encode returns the rates as a row without a key. What is unknown is absent.
func (r *Rates) Encode() *loadpb.TopRow {
	row := &loadpb.TopRow{
		RequestsPerSecond: r.Requests,
		ErrorsPerSecond:   r.Errors,
		ErrorPercent:      100 * r.ErrorRate(),
		Counted:           r.counts.encode(),
		RefusedPerSecond:  r.Refused,
		RefusedPercent:    100 * share(r.Refused, r.Requests),
		Encryption:        r.requestsByTLS.encode(),
	}
	if r.timed > 0 {
		row.LatencySeconds = new(r.seconds / r.timed)
	}
	if median, known := r.Quantile(0.5); known {
		row.Percentiles = &loadpb.Percentiles{
			P50Seconds: median.Seconds(),
			P95Seconds: r.latency.Quantile(0.95).Seconds(),
			P99Seconds: r.latency.Quantile(0.99).Seconds(),
		}
	}
	if r.status2xx+r.status3xx+r.status4xx+r.status5xx+r.noResponse+r.broken+r.Refused+r.Abandoned > 0 {
		row.Statuses = &loadpb.StatusRates{
			Http_2Xx:   r.status2xx,
			Http_3Xx:   r.status3xx,
			Http_4Xx:   r.status4xx,
			Http_5Xx:   r.status5xx,
			NoResponse: r.noResponse,
			Unknown:    r.unclassified,
			GrpcErrors: r.grpcErrors,
			Broken:     r.broken,
			Refused:    r.Refused,
			Abandoned:  r.Abandoned,
		}
	}
	if r.hasTCP() {
		row.Tcp = &loadpb.TCPRates{
			ConnectionsPerSecond:   r.Connections,
			FailuresPerSecond:      r.Failures,
			FailurePercent:         100 * r.FailureRate(),
			RefusedPerSecond:       r.RefusedConnections,
			OpenConnections:        r.open,
			SentBytesPerSecond:     r.sent,
			ReceivedBytesPerSecond: r.received,
			Encryption:             r.connectionsByTLS.encode(),
		}
	}
	row.Saturation = r.saturation.encode(row.GetTcp())
	return row
}

type encryptionRates struct{ encrypted, plaintext, unknown float64 }

func (e *encryptionRates) count(observed signals.Encryption, rate float64) {
	switch observed {
	case signals.Encrypted:
		e.encrypted += rate
	case signals.Plaintext:
		e.plaintext += rate
	default:
		e.unknown += rate
	}
}

func (e *encryptionRates) add(o encryptionRates) {
	e.encrypted += o.encrypted
	e.plaintext += o.plaintext
	e.unknown += o.unknown
}

func (e *encryptionRates) total() float64 { return e.encrypted + e.plaintext + e.unknown }

func (e *encryptionRates) encode() *loadpb.Encryption {
	if e.encrypted+e.plaintext == 0 {
		return nil
	}
	return &loadpb.Encryption{
		EncryptedPercent: 100 * share(e.encrypted, e.total()),
		PlaintextPercent: 100 * share(e.plaintext, e.total()),
		UnknownPercent:   100 * share(e.unknown, e.total()),
	}
}

// HasPercentiles reports whether Envoys have measured the latency of some requests.
func (r *Rates) HasPercentiles() bool { return r.latency.Count() > 0 }
