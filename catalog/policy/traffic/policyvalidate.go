package traffic

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/federator/federator/internal/lazyregexp"
)

const (
	maxPolicyTargets = 16
	maxRateLimits    = 16
	maxPolicyRetries = 10
	maxPolicyCodes   = 32
	// maxPolicyCount fits the signed integers of gRPC for Java.
	maxPolicyCount = math.MaxInt32
)

var (
	policyTargetName = lazyregexp.New(`^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$`)
	policyToken      = lazyregexp.New("^[-A-Za-z0-9!#$%&'*+.^_`|~]{1,256}$")
	policyText       = lazyregexp.New(`^[!-~]([ -~]{0,254}[!-~])?$`)
	policyCookiePath = lazyregexp.New(`^/[!-:<-~]{0,255}$`)
	policyCaller     = lazyregexp.New(`^(\*|[a-z0-9][-a-z0-9]{0,62}/(\*|[a-z0-9][-a-z0-9.]{0,252}))$`)
)

// policyError is an error in one field of a policy. The field is written like "rateLimits[0].unit".
type policyError struct {
	field string
	err   error
}

func (e *policyError) Error() string { return e.field + ": " + e.err.Error() }

// FieldPath returns the keys and list indexes that lead to the field.
func (e *policyError) FieldPath() []string {
	return strings.FieldsFunc(e.field, func(r rune) bool { return r == '.' || r == '[' || r == ']' })
}

// policyErrors collects the errors of a policy.
type policyErrors []error

func (v *policyErrors) add(field, format string, args ...any) {
	*v = append(*v, &policyError{field, fmt.Errorf(format, args...)})
}

func (v *policyErrors) number(field string, n *uint32, lowest, highest uint32) {
	if n != nil && (*n < lowest || *n > highest) {
		v.add(field, "expected a number from %d to %d, found %d", lowest, highest, *n)
	}
}

func (v *policyErrors) duration(field string, d *Duration, shortest, longest time.Duration) {
	if d != nil && (*d < Duration(shortest) || *d > Duration(longest)) {
		v.add(field, "expected a duration from %s to %s, found %s", shortest, longest, d)
	}
}

func (v *policyErrors) text(field, text string, pattern lazyregexp.Regexp, expected string) {
	if !pattern.MatchString(text) {
		v.add(field, "expected %s, found %.100q", expected, text)
	}
}

func indexed(field string, i int) string { return field + "[" + strconv.Itoa(i) + "]" }

// Validate returns everything that is wrong with a policy. Every reader calls it, so that no client
// receives a value that it would reject.
func (p *Policy) Validate() []error {
	var v policyErrors
	v.targets(p.TargetRefs)
	if slices.ContainsFunc(p.TargetRefs, func(t TargetRef) bool { return Kind(t.Kind) == HTTPRoute || Kind(t.Kind) == GRPCRoute }) {
		v.onRoute(&p.Settings)
	}
	s := p.Settings
	if s.LoadBalancer == nil && s.OutlierDetection == nil && s.CircuitBreaker == nil && s.Retry == nil &&
		s.Timeouts == nil && s.Fault == nil && s.FixedResponse == nil && len(s.RateLimits) == 0 && s.ErrorFailover == nil && s.Objective == nil {
		v = append(v, errors.New("the policy has no settings; add loadBalancer, outlierDetection, circuitBreaker, retry, "+
			"timeouts, fault, fixedResponse, rateLimits, errorFailover or objective"))
	}
	v.loadBalancer(s.LoadBalancer)
	v.outlierDetection(s.OutlierDetection)
	v.circuitBreaker(s.CircuitBreaker)
	v.retry(s.Retry)
	v.timeouts(s.Timeouts)
	v.fault(s.Fault)
	v.fixedResponse(s.FixedResponse)
	v.rateLimits(s.RateLimits)
	v.objective(s.Objective)
	v = append(v, s.ErrorFailover.Validate()...)
	return v
}

// ValidateExpiry returns an error if a policy that is written at a time would inject its fault
// for too long. An expiry in the past is valid, so that an old file can still be applied.
func (p *Policy) ValidateExpiry(written time.Time) []error {
	var v policyErrors
	if f := p.Fault; f != nil && f.ExpiresAt != nil && f.ExpiresAt.Sub(written) > MaxFaultDuration {
		v.add("fault.expiresAt", "expected a time within the next 24 hours, found %s", f.ExpiresAt.Format(time.RFC3339))
	}
	return v
}

func (v *policyErrors) targets(targets []TargetRef, gatewayKinds ...Kind) {
	if len(targets) == 0 || len(targets) > maxPolicyTargets {
		v.add("targetRefs", "expected 1 to %d targets, found %d", maxPolicyTargets, len(targets))
		return
	}
	const gateway = "gateway.networking.k8s.io"
	groups := map[string]string{"Service": "core", "ServiceImport": "multicluster.x-k8s.io", string(HTTPRoute): gateway, string(GRPCRoute): gateway}
	for _, kind := range gatewayKinds {
		groups[string(kind)] = gateway
	}
	for i, t := range targets {
		at := indexed("targetRefs", i)
		switch group, known := groups[t.Kind]; {
		case !known:
			v.add(at+".kind", "expected Service, ServiceImport, HTTPRoute or GRPCRoute, found %.100q", t.Kind)
		case t.Group != "" && t.Group != group:
			v.add(at+".group", "expected %q or no group for a %s, found %.100q", group, t.Kind, t.Group)
		case t.SectionName != "" && group != gateway:
			v.add(at+".sectionName", "a policy applies to all ports of a service; remove sectionName, or attach the policy to a route for that port")
		case t.SectionName != "":
			v.text(at+".sectionName", t.SectionName, policyTargetName, "the name of a rule")
		}
		v.text(at+".name", t.Name, policyTargetName, "a name in lower case, without a namespace")
		if slices.ContainsFunc(targets[:i], func(o TargetRef) bool { o.Group = t.Group; return o == t }) {
			v.add(at, "the target is listed twice")
		}
	}
}

// onRoute refuses the settings that are applied where routes are not known: in the choice of
// localities, and at the servers.
func (v *policyErrors) onRoute(s *Settings) {
	refuse := func(field string, set bool) {
		if set {
			v.add(field, "applies to a whole service, and cannot be set for a route; move it to a policy whose targets are services")
		}
	}
	refuse("loadBalancer.preferLocalCluster", s.LoadBalancer != nil && s.LoadBalancer.PreferLocalCluster)
	refuse("errorFailover", s.ErrorFailover != nil)
	refuse("objective", s.Objective != nil)
	for i, l := range s.RateLimits {
		refuse(indexed("rateLimits", i)+".caller", l.Caller != "")
		refuse(indexed("rateLimits", i)+".scope", l.IsRegional())
	}
}

func (v *policyErrors) loadBalancer(b *LoadBalancer) {
	if b == nil {
		return
	}
	switch {
	case !slices.Contains([]Algorithm{"", RoundRobin, LeastRequest, Random, RingHash, BackendUtilization}, b.Type):
		v.add("loadBalancer.type", "expected RoundRobin, LeastRequest, Random, ConsistentHash or BackendUtilization, found %.100q", b.Type)
	case b.Type == RingHash && b.ConsistentHash == nil:
		v.add("loadBalancer.type", "ConsistentHash requires consistentHash with a header or a cookie")
	case b.ConsistentHash != nil && cmp.Or(b.Type, RingHash) != RingHash:
		v.add("loadBalancer.consistentHash", "requires the type ConsistentHash, found %s", b.Type)
	}
	if b.ConsistentHash != nil {
		v.consistentHash(b.ConsistentHash)
	}
	if b.SlowStart != nil {
		v.duration("loadBalancer.slowStart.window", &b.SlowStart.Window, time.Second, time.Hour)
		if a := b.Algorithm(); a == Random || a == RingHash {
			v.add("loadBalancer.slowStart", "requires the type RoundRobin, LeastRequest or BackendUtilization, found %s", a)
		}
	}
}

func (v *policyErrors) consistentHash(h *ConsistentHash) {
	const at = "loadBalancer.consistentHash"
	switch c := h.Cookie; {
	case (h.Header == "") == (c == nil):
		v.add(at, "expected either a header or a cookie")
	case strings.HasSuffix(strings.ToLower(h.Header), "-bin"):
		v.add(at+".header", "gRPC cannot hash binary metadata; use a header whose name does not end in -bin")
	case c == nil:
		v.text(at+".header", h.Header, policyToken, "the name of a header")
	default:
		v.text(at+".cookie.name", c.Name, policyToken, "the name of a cookie")
		if c.TTL != nil && *c.TTL != 0 {
			v.duration(at+".cookie.ttl", c.TTL, time.Second, 400*24*time.Hour)
		}
		v.text(at+".cookie.path", cmp.Or(c.Path, "/"), policyCookiePath, "a path that starts with /, without spaces and semicolons")
		if c.Path != "" && c.TTL == nil {
			v.add(at+".cookie.path", "requires a ttl, because Envoy sets the cookie only if it has one")
		}
	}
}

func (v *policyErrors) outlierDetection(o *OutlierDetection) {
	if o == nil {
		return
	}
	if o.Consecutive5xxErrors == nil && o.FailurePercentage == nil {
		v.add("outlierDetection", "expected consecutive5xxErrors, failurePercentage or both")
	} else if o.MinRequests != nil && o.FailurePercentage == nil {
		v.add("outlierDetection.minRequests", "requires failurePercentage")
	}
	v.number("outlierDetection.consecutive5xxErrors", o.Consecutive5xxErrors, 1, maxPolicyCount)
	v.number("outlierDetection.failurePercentage", o.FailurePercentage, 1, 100)
	v.number("outlierDetection.minRequests", o.MinRequests, 1, maxPolicyCount)
	v.number("outlierDetection.maxEjectionPercent", o.MaxEjectionPercent, 1, 100)
	v.duration("outlierDetection.interval", o.Interval, 100*time.Millisecond, time.Hour)
	v.duration("outlierDetection.baseEjectionTime", o.BaseEjectionTime, 100*time.Millisecond, time.Hour)
}

func (v *policyErrors) circuitBreaker(b *CircuitBreaker) {
	if b == nil {
		return
	}
	if *b == (CircuitBreaker{}) {
		v.add("circuitBreaker", "expected maxConnections, maxPendingRequests, maxRequests or maxRequestsPerConnection")
	}
	v.number("circuitBreaker.maxConnections", b.MaxConnections, 1, maxPolicyCount)
	v.number("circuitBreaker.maxPendingRequests", b.MaxPendingRequests, 1, maxPolicyCount)
	v.number("circuitBreaker.maxRequests", b.MaxRequests, 1, maxPolicyCount)
	v.number("circuitBreaker.maxRequestsPerConnection", b.MaxRequestsPerConnection, 1, maxPolicyCount)
}

func (v *policyErrors) retry(r *Retry) {
	if r == nil {
		return
	}
	v.number("retry.attempts", r.Attempts, 0, maxPolicyRetries)
	if len(r.Codes)+len(r.GRPCCodes) > maxPolicyCodes {
		v.add("retry", "expected at most %d status codes, found %d", maxPolicyCodes, len(r.Codes)+len(r.GRPCCodes))
		return
	}
	for i := range r.Codes {
		v.number(indexed("retry.codes", i), &r.Codes[i], 400, 599)
	}
	retriable := []string{"CANCELLED", "DEADLINE_EXCEEDED", "INTERNAL", "RESOURCE_EXHAUSTED", "UNAVAILABLE"}
	for i, code := range r.GRPCCodes {
		if !slices.Contains(retriable, code) {
			v.add(indexed("retry.grpcCodes", i), "expected one of %s, found %.100q; clients cannot retry other codes", strings.Join(retriable, ", "), code)
		}
	}
	v.duration("retry.backoff", r.Backoff, time.Millisecond, time.Hour)
	v.duration("retry.maxBackoff", r.MaxBackoff, r.BaseBackoff(), time.Hour)
	if b := r.Budget; b != nil {
		if b.Percent == nil {
			v.add("retry.budget", "requires percent")
		}
		v.number("retry.budget.percent", b.Percent, 0, 100)
		v.number("retry.budget.minConcurrency", b.MinConcurrency, 0, maxPolicyCount)
	}
}

func (v *policyErrors) timeouts(t *Timeouts) {
	if t == nil {
		return
	}
	if *t == (Timeouts{}) {
		v.add("timeouts", "expected request, backendRequest or both")
	}
	const longest = 30 * 24 * time.Hour
	if t.Request != nil && *t.Request != 0 {
		v.duration("timeouts.request", t.Request, time.Millisecond, longest)
		if t.BackendRequest != nil && *t.BackendRequest > *t.Request {
			v.add("timeouts.backendRequest", "expected at most the request timeout of %s, found %s", t.Request, t.BackendRequest)
		}
	}
	if t.BackendRequest != nil && *t.BackendRequest != 0 {
		v.duration("timeouts.backendRequest", t.BackendRequest, time.Millisecond, longest)
	}
}

func (v *policyErrors) fault(f *Fault) {
	if f == nil {
		return
	}
	if (f.ExpiresAt == nil) == (f.Duration == nil) {
		v.add("fault", "a fault must expire; set either expiresAt, or a duration such as 10m")
	}
	v.duration("fault.duration", f.Duration, time.Second, MaxFaultDuration)
	*v = append(*v, f.ValidateEffects()...)
}

// ValidateEffects returns everything that is wrong with the delay and the abort of a fault.
func (f *Fault) ValidateEffects() []error {
	var v policyErrors
	percentage := func(field string, p float64) {
		if !(p >= 0.0001 && p <= 100) {
			v.add(field, "expected a percentage from 0.0001 to 100, found %v", p)
		}
	}
	if f.Delay == nil && f.Abort == nil {
		v.add("fault", "expected a delay, an abort or both")
	}
	if d := f.Delay; d != nil {
		v.duration("fault.delay.fixedDelay", &d.FixedDelay, time.Millisecond, time.Hour)
		percentage("fault.delay.percentage", d.Percentage)
	}
	if a := f.Abort; a != nil {
		switch {
		case (a.HTTPStatus == 0) == (a.GRPCStatus == ""):
			v.add("fault.abort", "expected either httpStatus or grpcStatus")
		case a.HTTPStatus != 0:
			v.number("fault.abort.httpStatus", &a.HTTPStatus, 400, 599)
		case GRPCStatusCode(a.GRPCStatus) == 0:
			v.add("fault.abort.grpcStatus", "expected the name of a gRPC error such as UNAVAILABLE, found %.100q", a.GRPCStatus)
		}
		percentage("fault.abort.percentage", a.Percentage)
	}
	return v
}

func (v *policyErrors) rateLimits(limits []RateLimit) {
	if len(limits) > maxRateLimits {
		v.add("rateLimits", "expected at most %d limits, found %d", maxRateLimits, len(limits))
		return
	}
	for i, l := range limits {
		at := indexed("rateLimits", i)
		v.number(at+".requests", &l.Requests, 1, maxPolicyCount)
		v.number(at+".burst", l.Burst, 1, maxPolicyCount)
		if l.Period() == 0 {
			v.add(at+".unit", "expected Second, Minute or Hour, found %.100q", l.Unit)
		}
		if l.Header != nil {
			v.text(at+".header.name", l.Header.Name, policyToken, "the name of a header")
			if l.Header.Value != "" {
				v.text(at+".header.value", l.Header.Value, policyText, "at most 256 printable ASCII characters, without a space at either end")
			}
		}
		if l.Caller != "" {
			v.text(at+".caller", l.Caller, policyCaller, "NAMESPACE/ACCOUNT, NAMESPACE/* or *")
		}
		switch {
		case l.Scope != "" && l.Scope != "Envoy" && !l.IsRegional():
			v.add(at+".scope", "expected Envoy or Region, found %.100q", l.Scope)
		case l.IsRegional() && l.Burst != nil:
			v.add(at+".burst", "a regional limit allows all requests of a unit at once; remove burst")
		case l.FailClosed && !l.IsRegional():
			v.add(at+".failClosed", "requires scope: Region")
		}
	}
}
