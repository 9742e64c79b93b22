package traffic

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/internal/lists"
)

// MaxFaultDuration is the longest time for which one version of a policy can inject a fault.
const MaxFaultDuration = 24 * time.Hour

// The limits that gRPC clients get, whatever a policy says.
const (
	// MaxGRPCRetries follows gRFC A44, which grpc-go does not enforce.
	MaxGRPCRetries = 4
	// MaxGRPCEjectionPercent keeps a run of application errors from ejecting every endpoint. gRPC
	// counts them as failures, and has no panic mode.
	MaxGRPCEjectionPercent = 50
)

// Algorithm returns the load balancing algorithm, with the default filled in. The receiver may be nil.
func (b *LoadBalancer) Algorithm() Algorithm {
	switch {
	case b == nil:
		return RoundRobin
	case b.ConsistentHash != nil:
		return RingHash
	}
	return cmp.Or(b.Type, RoundRobin)
}

// BaseBackoff returns the backoff, with the default filled in. Clients reject one below a millisecond.
func (r *Retry) BaseBackoff() time.Duration {
	if r.Backoff == nil {
		return 25 * time.Millisecond
	}
	return max(time.Duration(*r.Backoff), time.Millisecond)
}

// FaultEnd returns when the fault expires. It returns the zero time if there is no fault.
func (e Effective) FaultEnd() time.Time {
	written := e.Sources["fault"].WrittenAt
	switch f := e.Fault; {
	case f == nil:
	case f.ExpiresAt != nil && !written.IsZero() && f.ExpiresAt.Sub(written) > MaxFaultDuration:
		return written.Add(MaxFaultDuration)
	case f.ExpiresAt != nil:
		return *f.ExpiresAt
	case f.Duration != nil:
		return written.Add(time.Duration(*f.Duration))
	}
	return time.Time{}
}

// At returns the policy without a fault that has expired at a time.
func (e Effective) At(now time.Time) Effective {
	if e.Fault != nil && !now.Before(e.FaultEnd()) {
		e.Fault = nil
	}
	return e
}

// FixEnd replaces the duration of a fault that was written at a time by its end, and reports whether it had one. f may be nil.
func (f *Fault) FixEnd(written time.Time) bool {
	if f == nil || f.Duration == nil {
		return false
	}
	f.ExpiresAt = new(written.Add(time.Duration(*f.Duration)).UTC().Truncate(time.Second))
	f.Duration = nil
	return true
}

// Scaled returns a copy of the fault whose percentages are multiplied by a factor.
func (f *Fault) Scaled(factor float64) *Fault {
	scaled := *f
	if f.Delay != nil {
		scaled.Delay = new(*f.Delay)
		scaled.Delay.Percentage *= factor
	}
	if f.Abort != nil {
		scaled.Abort = new(*f.Abort)
		scaled.Abort.Percentage *= factor
	}
	return &scaled
}

// Describe returns a phrase such as "status 503 for 10% of the requests", or "" for a nil fault.
func (f *Fault) Describe() string {
	if f == nil {
		return ""
	}
	var effects []string
	if d := f.Delay; d != nil {
		effects = append(effects, fmt.Sprintf("a delay of %s for %g%%", d.FixedDelay, d.Percentage))
	}
	if a := f.Abort; a != nil {
		effects = append(effects, fmt.Sprintf("status %s for %g%%", cmp.Or(a.GRPCStatus, fmt.Sprint(a.HTTPStatus)), a.Percentage))
	}
	return strings.Join(effects, " and ") + " of the requests"
}

// GRPCStatusCode returns the number of a gRPC status such as "UNAVAILABLE", or zero if the name is
// not that of an error.
func GRPCStatusCode(name string) uint32 {
	return uint32(1 + slices.Index([]string{
		"CANCELLED", "UNKNOWN", "INVALID_ARGUMENT", "DEADLINE_EXCEEDED", "NOT_FOUND", "ALREADY_EXISTS", "PERMISSION_DENIED", "RESOURCE_EXHAUSTED",
		"FAILED_PRECONDITION", "ABORTED", "OUT_OF_RANGE", "UNIMPLEMENTED", "INTERNAL", "UNAVAILABLE", "DATA_LOSS", "UNAUTHENTICATED",
	}, name))
}

// Period returns the unit of the limit as a duration, or zero if the unit is unknown.
func (l RateLimit) Period() time.Duration {
	return map[string]time.Duration{"Second": time.Second, "Minute": time.Minute, "Hour": time.Hour}[l.Unit]
}

// IsRegional reports whether the replicas count the requests of the limit.
func (l RateLimit) IsRegional() bool { return l.Scope == "Region" }

// ID names the limit among those of a service. It does not depend on their order.
func (l RateLimit) ID() string {
	id := fmt.Sprintf("%d/%s %s", l.Requests, l.Unit, l.Caller)
	if l.Header != nil {
		id += " " + strings.ToLower(l.Header.Name) + "=" + l.Header.Value
	}
	return id
}

// CallerLimits returns the rate limits that the Envoy in front of each server enforces: those by caller, and
// the regional ones.
func (s Settings) CallerLimits() []RateLimit { return s.rateLimits(true) }

// ClientLimits returns the rate limits that each client's Envoy enforces.
func (s Settings) ClientLimits() []RateLimit { return s.rateLimits(false) }

func (s Settings) rateLimits(atServers bool) []RateLimit {
	return lists.Filter(s.RateLimits, func(l RateLimit) bool { return atServers == (l.Caller != "" || l.IsRegional()) })
}

// An Envoy tells the rate limit service in descriptors which limits a request is subject to. Each descriptor stands for
// one limit, and starts with the entries [DescriptorPolicy] and [DescriptorLimit]. It does not have the rate, which the
// replica looks up. Each combination of values in its other entries has a count of its own.

// The domains of requests.
const (
	// GatewayDomain is that of a gateway. Policy is the ID of an edge policy, and Limit an index of its rate limits.
	GatewayDomain = "gateway"
	// ServiceDomain is that of the Envoy in front of a server. Policy is NAMESPACE/NAME of a service, and Limit the ID
	// of one of its rate limits.
	ServiceDomain = "service"
)

// The keys of entries.
const (
	DescriptorPolicy = "policy"
	DescriptorLimit  = "limit"
	// DescriptorTier selects the number of requests.
	DescriptorTier = "tier"
)
