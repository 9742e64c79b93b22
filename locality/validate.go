package locality

import (
	"fmt"
	"maps"
	"math"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
)

// MaxNames limits every list and map of a policy.
const MaxNames = 256

// The bounds of the fields of a policy.
const (
	maxSpreadWithin        = time.Second
	maxRequestsPerEndpoint = 1_000_000
	maxDemand              = 1_000_000_000
	maxFailbackDelay       = 24 * time.Hour
	maxProviderDelay       = 24 * time.Hour
	maxQueryLength         = 1024
	maxRequestText         = 256
	minRequestTimeout      = 10 * time.Millisecond
	maxRequestTimeout      = 5 * time.Second
)

// FieldError is a validation error in one field of a policy.
type FieldError struct {
	// Path is the name of the field, followed by any keys and indexes within it.
	Path []string
	err  error
}

func (e *FieldError) Error() string { return e.err.Error() }
func (e *FieldError) Unwrap() error { return e.err }

// FieldPath returns Path.
func (e *FieldError) FieldPath() []string { return e.Path }

// ValidatePolicy returns all validation errors of a policy and its name, in the order of the fields. Each error is a
// [FieldError] that names the field, what was expected and what was found.
func ValidatePolicy(name string, p catalog.Policy) []error {
	v := &validator{}
	v.name(name)
	if p.Inherit != nil && name == catalog.DefaultPolicy {
		v.expect(named("inherit"), "it only in the policy of one service; found it in the default policy")
	}
	if p.SingleWriter && name == catalog.DefaultPolicy {
		v.expect(named("singleWriter"), "it only in the policy of one service; found it in the default policy")
	}
	if p.SingleWriter && (p.HasFixedOrder() || len(p.Weights) > 0 || p.Failback != nil) {
		v.expect(named("singleWriter"), "no fixedOrder, weights or failback beside it, because the primary gets all traffic")
	}
	v.regions(named("regionOrder"), p.RegionOrder)
	from := named("regionOrderFrom")
	v.size(from, len(p.RegionOrderFrom))
	for _, region := range slices.Sorted(maps.Keys(p.RegionOrderFrom)) {
		v.add(from.key(region), catalog.ValidateLabel("region", region))
		v.regions(from.key(region), p.RegionOrderFrom[region])
	}
	if p.HasFixedOrder() && len(p.RegionOrder)+len(p.RegionOrderFrom) == 0 {
		v.expect(named("fixedOrder"), "a regionOrder that starts with the active region; found none")
	}
	v.weights(named("weights"), p.Weights)
	if o := p.OverprovisioningPercent; o != 0 && (o < 100 || o > 1000) {
		v.expect(named("overprovisioningPercent"), "100 to 1000, or nothing for the default %d; found %d", DefaultOverprovisioning, o)
	}
	if t := p.PanicThresholdPercent; t != nil && *t > 100 {
		v.expect(named("panicThresholdPercent"), "0 (no panic) to 100; found %d", *t)
	}
	v.regions(named("failoverRegions"), p.FailoverRegions)
	if p.Ramp != nil && (*p.Ramp < 0 || time.Duration(*p.Ramp) > MaxRamp) {
		v.expect(named("ramp"), "0s to %s; found %s", MaxRamp, time.Duration(*p.Ramp))
	}
	if p.Safety != nil {
		v.safety(named("safety"), *p.Safety)
	}
	if p.HasFixedOrder() && (len(p.RegionGroups) > 0 || p.SpreadWithin != nil || p.Capacity != nil) {
		v.expect(named("fixedOrder"), "no regionGroups, spreadWithin or capacity beside it, because they make several regions active")
	}
	v.groups(named("regionGroups"), p.RegionGroups, p.Weights)
	if d := p.SpreadWithin; d != nil && (time.Duration(*d) < time.Millisecond || time.Duration(*d) > maxSpreadWithin) {
		v.expect(named("spreadWithin"), "1ms to %s; found %s", maxSpreadWithin, time.Duration(*d))
	}
	if p.Capacity != nil {
		v.capacity(named("capacity"), *p.Capacity)
	}
	if p.Failback != nil {
		v.failback(named("failback"), *p.Failback)
	}
	if p.OutsideTraffic != nil {
		v.outsideTraffic(named("outsideTraffic"), name, *p.OutsideTraffic)
	}
	if p.Capacity != nil && p.Capacity.Load != nil {
		v.loadQuery(named("capacity").dot("load"), name, *p.Capacity.Load)
	}
	if p.TestRequest != nil {
		v.testRequest(named("testRequest"), name, *p.TestRequest)
	}
	v.ignoredCallers(named("ignoreCallers"), p.IgnoreCallers)
	return v.errs
}

// field is the location of a validation error, as text and as a path.
type field struct {
	text string
	path []string
}

func named(name string) field { return field{name, []string{name}} }

func (f field) dot(name string) field {
	return field{f.text + "." + name, append(slices.Clip(f.path), name)}
}

func (f field) key(key string) field {
	return field{fmt.Sprintf("%s[%q]", f.text, key), append(slices.Clip(f.path), key)}
}

func (f field) index(i int) field {
	return field{fmt.Sprintf("%s[%d]", f.text, i), append(slices.Clip(f.path), strconv.Itoa(i))}
}

type validator struct{ errs []error }

func (v *validator) expect(at field, format string, args ...any) {
	v.add(at, fmt.Errorf("expected %s", fmt.Sprintf(format, args...)))
}

func (v *validator) add(at field, err error) {
	if err != nil {
		v.errs = append(v.errs, &FieldError{Path: at.path, err: fmt.Errorf("%s: %w", at.text, err)})
	}
}

func (v *validator) name(name string) {
	if name == catalog.DefaultPolicy {
		return
	}
	if _, err := catalog.ParseServiceName(name); err != nil {
		v.expect(named("name"), "%q, or the NAMESPACE/NAME of a service, both DNS labels; found %q", catalog.DefaultPolicy, name)
	}
}

func (v *validator) size(at field, n int) {
	if n > MaxNames {
		v.expect(at, "at most %d entries; found %d", MaxNames, n)
	}
}

func (v *validator) regions(at field, names []string) { v.labels(at, "region", names) }

func (v *validator) labels(at field, kind string, names []string) {
	v.size(at, len(names))
	seen := make(map[string]bool, len(names))
	for i, name := range names {
		v.add(at.index(i), catalog.ValidateLabel(kind, name))
		if seen[name] {
			v.expect(at.index(i), "each %s once; found %q again", kind, name)
		}
		seen[name] = true
	}
}

func (v *validator) safety(at field, s catalog.Safety) {
	if s.MinRegions > MaxNames {
		v.expect(at.dot("minRegions"), "0 to %d; found %d", MaxNames, s.MinRegions)
	}
	if s.MinEndpointsPercent > 100 {
		v.expect(at.dot("minEndpointsPercent"), "0 to 100; found %d", s.MinEndpointsPercent)
	}
	v.labels(at.dot("gates"), "gate", s.Gates)
}

func (v *validator) weights(at field, weights map[string]uint32) {
	v.size(at, len(weights))
	usable := len(weights) == 0
	for _, locality := range slices.Sorted(maps.Keys(weights)) {
		_, err := catalog.ParseLocality(locality)
		v.add(at.key(locality), err)
		if w := weights[locality]; w > MaxWeight {
			v.expect(at.key(locality), "0 to %d; found %d", MaxWeight, w)
		}
		usable = usable || weights[locality] > 0
	}
	if !usable {
		v.expect(at, "at least one weight above 0; found only zeros")
	}
}

func (v *validator) groups(at field, groups [][]string, weights map[string]uint32) {
	v.size(at, len(groups))
	grouped, weighted := map[string]int{}, map[string]bool{}
	for locality := range weights {
		region, _, _ := strings.Cut(locality, "/")
		weighted[region] = true
	}
	for i, group := range groups {
		v.regions(at.index(i), group)
		if len(group) < 2 {
			v.expect(at.index(i), "at least two regions; found %d", len(group))
		}
		for j, region := range group {
			if first, ok := grouped[region]; ok && first != i {
				v.expect(at.index(i).index(j), "each region in one group only; found %q again", region)
			}
			if weighted[region] {
				v.expect(at.index(i).index(j), "a region without weights, because weighted regions already share a priority; found %q", region)
			}
			grouped[region] = i
		}
	}
}

func (v *validator) capacity(at field, c catalog.Capacity) {
	if c.RequestsPerEndpoint < 1 || c.RequestsPerEndpoint > maxRequestsPerEndpoint {
		v.expect(at.dot("requestsPerEndpoint"), "1 to %d requests per second; found %d", maxRequestsPerEndpoint, c.RequestsPerEndpoint)
	}
	at = at.dot("unreportedDemand")
	v.size(at, len(c.UnreportedDemand))
	for _, from := range slices.Sorted(maps.Keys(c.UnreportedDemand)) {
		_, err := catalog.ParseLocality(from)
		v.add(at.key(from), err)
		if rate := c.UnreportedDemand[from]; rate < 1 || rate > maxDemand {
			v.expect(at.key(from), "1 to %d requests per second; found %d", maxDemand, rate)
		}
	}
}

func (v *validator) failback(at field, f catalog.Failback) {
	switch {
	case f.After == nil && !f.Manual:
		v.expect(at, "either after, or manual: true; found neither")
	case f.After != nil && f.Manual:
		v.expect(at, "either after, or manual: true; found both")
	case f.After != nil && (time.Duration(*f.After) < time.Second || time.Duration(*f.After) > maxFailbackDelay):
		v.expect(at.dot("after"), "1s to 24h; found %s", time.Duration(*f.After))
	}
}

func (v *validator) outsideTraffic(at field, policy string, o catalog.OutsideTraffic) {
	if policy == catalog.DefaultPolicy {
		v.expect(at, "it only in the policy of one service, because it lets anyone ask about that service; found it in the default policy")
	}
	v.regions(at.dot("regions"), o.Regions)
	if len(o.Regions) == 1 {
		v.expect(at.dot("regions"), "at least two regions, or none for all; found only %q", o.Regions[0])
	}
	if d := o.ProviderDelay; d != nil && (time.Duration(*d) < time.Second || time.Duration(*d) > maxProviderDelay) {
		v.expect(at.dot("providerDelay"), "1s to 24h; found %s", time.Duration(*d))
	}
}

func (v *validator) loadQuery(at field, policy string, q catalog.LoadQuery) {
	if policy == catalog.DefaultPolicy {
		v.expect(at, "it only in the policy of one service, whose load it measures; found it in the default policy")
	}
	if catalog.ValidateLabel("", q.Prometheus) != nil {
		v.expect(at.dot("prometheus"), "the name of a server in the file of the setting alarmCredentials, such as main; found %.60q", q.Prometheus)
	}
	if strings.TrimSpace(q.Query) == "" || len(q.Query) > maxQueryLength {
		v.expect(at.dot("query"), "a PromQL expression of at most %d bytes; found %d bytes", maxQueryLength, len(q.Query))
	}
}

func (v *validator) ignoredCallers(at field, networks []string) {
	const most = 32
	if len(networks) > most {
		v.expect(at, "at most %d networks, found %d", most, len(networks))
		return
	}
	for _, written := range networks {
		if network, err := netip.ParsePrefix(written); err != nil || network != network.Masked() {
			v.expect(at, "a network such as 10.0.9.0/24, or 10.0.9.7/32 for one address; found %.60q", written)
		} else if network.Bits() == 0 {
			v.expect(at, "a smaller network than %s, which would hide every caller", network)
		}
	}
}

func (v *validator) testRequest(at field, policy string, r catalog.TestRequest) {
	if policy == catalog.DefaultPolicy {
		v.expect(at, "it only in the policy of one service, for which the request is harmless; found it in the default policy")
	}
	if r.Port < 1 || r.Port > math.MaxUint16 {
		v.expect(at.dot("port"), "the number of a TCP port of the service; found %d", r.Port)
	}
	_, err := url.ParseRequestURI(r.Path)
	needsEscaping := func(c rune) bool { return c <= ' ' || c > '~' || c == '#' }
	isValid := err == nil && strings.HasPrefix(r.Path, "/") && len(r.Path) <= maxRequestText && !strings.ContainsFunc(r.Path, needsEscaping)
	if r.Path != "" && !isValid {
		v.expect(at.dot("path"), "a percent-encoded path of at most %d bytes that begins with a slash; found %.60q", maxRequestText, r.Path)
	}
	if len(r.Contains) > maxRequestText {
		v.expect(at.dot("contains"), "at most %d bytes; found %d", maxRequestText, len(r.Contains))
	}
	if d := r.Timeout; d != nil && (time.Duration(*d) < minRequestTimeout || time.Duration(*d) > maxRequestTimeout) {
		v.expect(at.dot("timeout"), "%s to %s; found %s", minRequestTimeout, maxRequestTimeout, time.Duration(*d))
	}
}
