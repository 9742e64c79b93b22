package catalog

import (
	"cmp"
	"reflect"
	"slices"
	"strings"
)

// HasFixedOrder, SkipsProbes and ClosesConnections return the values of those fields.
func (p *Policy) HasFixedOrder() bool     { return isTrue(p.FixedOrder) }
func (p *Policy) SkipsProbes() bool       { return isTrue(p.SkipProbes) }
func (p *Policy) ClosesConnections() bool { return isTrue(p.CloseConnections) }

func isTrue(b *bool) bool { return b != nil && *b }

// ForStorage returns the stored form of a service's policy, which always says whether it inherits. Releases up to 0.7 stored
// policies that did not inherit. They must go on as before, or an upgrade could take away the only region that runs a service.
func (p Policy) ForStorage() Policy {
	p.Inherit = cmp.Or(p.Inherit, new(true))
	return p
}

// ForUser is the inverse of [Policy.ForStorage].
func (p Policy) ForUser() Policy {
	if isTrue(p.Inherit) {
		p.Inherit = nil
	} else {
		p.Inherit = new(false)
	}
	return p
}

// MeansTheSame reports whether two policies have the same effect if neither inherits.
func (p Policy) MeansTheSame(other Policy) bool {
	for _, policy := range []*Policy{&p, &other} {
		policy.Inherit = nil
		policy.FixedOrder = new(policy.HasFixedOrder())
		policy.SkipProbes = new(policy.SkipsProbes())
		policy.CloseConnections = new(policy.ClosesConnections())
		policy.IgnoreCallers = orList(policy.IgnoreCallers, []string{})
		policy.RegionOrder = orList(policy.RegionOrder, []string{})
		policy.RegionOrderFrom = orMap(policy.RegionOrderFrom, map[string][]string{})
		policy.Weights = orMap(policy.Weights, map[string]uint32{})
		policy.FailoverRegions = orList(policy.FailoverRegions, []string{})
		policy.RegionGroups = orList(policy.RegionGroups, [][]string{})
		policy.Safety = policy.Safety.inheriting(&Safety{Gates: []string{}})
	}
	return reflect.DeepEqual(p, other)
}

// Inheriting returns the policy with the default policy's values in its unset fields. It leaves out a value that would
// contradict the service's own.
func (p Policy) Inheriting(from Policy) Policy {
	hasSeveralActive := len(p.RegionGroups) > 0 || p.SpreadWithin != nil || p.Capacity != nil
	if hasSeveralActive {
		from.FixedOrder = nil
	}
	if p.HasFixedOrder() {
		from.RegionGroups, from.SpreadWithin, from.Capacity = nil, nil, nil
		from.Ramp = nil
	}
	if p.RegionOrder != nil {
		from.RegionOrderFrom = nil // it would override the service's own order
	}
	if groupsWeightedRegion(p.RegionGroups, from.Weights) {
		from.Weights = nil
	}
	if groupsWeightedRegion(from.RegionGroups, p.Weights) {
		from.RegionGroups = nil
	}
	p.RegionOrder = orList(p.RegionOrder, from.RegionOrder)
	p.RegionOrderFrom = orMap(p.RegionOrderFrom, from.RegionOrderFrom)
	p.FixedOrder = cmp.Or(p.FixedOrder, from.FixedOrder)
	p.Weights = orMap(p.Weights, from.Weights)
	p.OverprovisioningPercent = cmp.Or(p.OverprovisioningPercent, from.OverprovisioningPercent)
	p.PanicThresholdPercent = cmp.Or(p.PanicThresholdPercent, from.PanicThresholdPercent)
	p.FailoverRegions = orList(p.FailoverRegions, from.FailoverRegions)
	p.Ramp = cmp.Or(p.Ramp, from.Ramp)
	p.Safety = p.Safety.inheriting(from.Safety)
	p.RegionGroups = orList(p.RegionGroups, from.RegionGroups)
	p.SpreadWithin = cmp.Or(p.SpreadWithin, from.SpreadWithin)
	p.Capacity = cmp.Or(p.Capacity, from.Capacity)
	p.Failback = cmp.Or(p.Failback, from.Failback)
	p.SkipProbes = cmp.Or(p.SkipProbes, from.SkipProbes)
	p.CloseConnections = cmp.Or(p.CloseConnections, from.CloseConnections)
	p.IgnoreCallers = orList(p.IgnoreCallers, from.IgnoreCallers)
	return p // the default policy cannot have the other fields
}

// RegionLimitOf returns the name of the policy from which a policy has its failoverRegions.
func (c *Conditions) RegionLimitOf(policy string) string {
	p, defaults := c.Policies.Get(policy), c.Policies.Get(DefaultPolicy)
	if isTrue(p.Inherit) && slices.Equal(p.FailoverRegions, defaults.FailoverRegions) {
		return DefaultPolicy
	}
	return policy
}

func (s *Safety) inheriting(from *Safety) *Safety {
	if s == nil || from == nil {
		return cmp.Or(s, from)
	}
	return &Safety{
		MinRegions:          cmp.Or(s.MinRegions, from.MinRegions),
		MinEndpointsPercent: cmp.Or(s.MinEndpointsPercent, from.MinEndpointsPercent),
		Gates:               orList(s.Gates, from.Gates),
	}
}

func groupsWeightedRegion(groups [][]string, weights map[string]uint32) bool {
	grouped := slices.Concat(groups...)
	for place := range weights {
		if region, _, _ := strings.Cut(place, "/"); slices.Contains(grouped, region) {
			return true
		}
	}
	return false
}

func orList[T any](own, inherited []T) []T {
	if own == nil {
		return inherited
	}
	return own
}

func orMap[V any](own, inherited map[string]V) map[string]V {
	if own == nil {
		return inherited
	}
	return own
}
