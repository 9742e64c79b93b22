package objectsync

import (
	"errors"
	"fmt"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/replica/v1alpha1"
)

// translateResolutionPolicy converts a ResolutionPolicy to the federation's type and validates it. The API
// server has already applied the CRD's rules.
func translateResolutionPolicy(namespace string, created time.Time, spec *v1alpha1.ResolutionPolicySpec) (catalog.ClusterPolicy, error) {
	ramp, rampErr := parseDuration("ramp", spec.Ramp)
	out := catalog.ClusterPolicy{
		Service: string(spec.Service), CreatedAt: created,
		Policy: catalog.Policy{
			Inherit: spec.Inherit, RegionOrder: toStrings(spec.RegionOrder), FixedOrder: spec.FixedOrder, FailoverRegions: toStrings(spec.FailoverRegions),
			OverprovisioningPercent: uint32(max(0, spec.OverprovisioningPercent)), Ramp: ramp,
		},
	}
	if t := spec.PanicThresholdPercent; t != nil {
		out.Policy.PanicThresholdPercent = new(uint32(max(0, *t)))
	}
	// An empty list overrides that of the default policy, and a missing one does not.
	if spec.RegionOrderFrom != nil {
		out.Policy.RegionOrderFrom = map[string][]string{}
	}
	if spec.Weights != nil {
		out.Policy.Weights = map[string]uint32{}
	}
	if spec.RegionGroups != nil {
		out.Policy.RegionGroups = [][]string{}
	}
	for _, o := range spec.RegionOrderFrom {
		out.Policy.RegionOrderFrom[string(o.From)] = toStrings(o.Order)
	}
	for _, w := range spec.Weights {
		out.Policy.Weights[string(w.Place)] = uint32(max(0, w.Weight))
	}
	if safety := spec.Safety; safety != nil {
		out.Policy.Safety = &catalog.Safety{
			MinRegions: uint32(max(0, safety.MinRegions)), MinEndpointsPercent: uint32(max(0, safety.MinEndpointsPercent)),
			Gates: toStrings(safety.Gates),
		}
	}
	for _, group := range spec.RegionGroups {
		out.Policy.RegionGroups = append(out.Policy.RegionGroups, toStrings(group))
	}
	out.Policy.SkipProbes = spec.SkipProbes
	out.Policy.CloseConnections = spec.CloseConnections
	out.Policy.IgnoreCallers = spec.IgnoreCallers
	out.Policy.SingleWriter = spec.SingleWriter
	out.Policy.Capacity = translateCapacity(spec.Capacity)
	var spreadErr, failbackErr, outsideErr, requestErr error
	out.Policy.SpreadWithin, spreadErr = parseDuration("spreadWithin", spec.SpreadWithin)
	if f := spec.Failback; f != nil {
		out.Policy.Failback = &catalog.Failback{Manual: f.Manual}
		out.Policy.Failback.After, failbackErr = parseDuration("failback.after", f.After)
	}
	if o := spec.OutsideTraffic; o != nil {
		out.Policy.OutsideTraffic = &catalog.OutsideTraffic{Regions: toStrings(o.Regions)}
		out.Policy.OutsideTraffic.ProviderDelay, outsideErr = parseDuration("outsideTraffic.providerDelay", o.ProviderDelay)
	}
	if r := spec.TestRequest; r != nil {
		out.Policy.TestRequest = &catalog.TestRequest{Port: uint32(max(0, r.Port)), Path: r.Path, TLS: r.TLS, Contains: r.Contains}
		out.Policy.TestRequest.Timeout, requestErr = parseDuration("testRequest.timeout", r.Timeout)
	}
	service := catalog.ServiceName{Namespace: namespace, Name: out.Service}
	invalid := locality.ValidatePolicy(service.String(), out.Policy)
	return out, errors.Join(append(invalid, rampErr, spreadErr, failbackErr, outsideErr, requestErr)...)
}

func translateCapacity(c *v1alpha1.Capacity) *catalog.Capacity {
	if c == nil {
		return nil
	}
	out := &catalog.Capacity{RequestsPerEndpoint: uint32(max(0, c.RequestsPerEndpoint))}
	if c.Load != nil {
		out.Load = &catalog.LoadQuery{Prometheus: string(c.Load.Prometheus), Query: c.Load.Query}
	}
	for _, u := range c.UnreportedDemand {
		if out.UnreportedDemand == nil {
			out.UnreportedDemand = map[string]uint32{}
		}
		out.UnreportedDemand[string(u.From)] = uint32(max(0, u.RequestsPerSecond))
	}
	return out
}

func toStrings(labels v1alpha1.Labels) []string {
	if labels == nil {
		return nil
	}
	out := []string{}
	for _, l := range labels {
		out = append(out, string(l))
	}
	return out
}

// parseDuration parses an optional duration.
func parseDuration(field string, d *v1alpha1.Duration) (*catalog.Duration, error) {
	if d == nil {
		return nil, nil
	}
	v, err := time.ParseDuration(string(*d))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", field, err)
	}
	return new(catalog.Duration(v)), nil
}
