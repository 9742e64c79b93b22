package locality

import (
	"math/big"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/persistent"
)

// This file is the reference implementation of drills and safety rules. It removes the scope's endpoints from the service,
// and resolves again.

type refResult struct {
	levels []*refLevel
	scope  float64 // the share of the drill's scope
}

// refResolve resolves a service, and returns the drill that applies, or nil. It reports false for an input that the
// reference does not cover: panic mode is off, and almost no endpoint is available.
func refResolve(in Input) (refResult, bool, *catalog.DrillInForce) {
	policy, _ := in.Conditions.Policy(in.Service.Name)
	reachable := refReachable(in, &policy, refGather(in, catalog.Scope{}))
	zones, _ := refExcludeOnPurpose(in, &policy, reachable)
	if !refAnyAvailable(reachable) && slices.ContainsFunc(refGather(in, catalog.Scope{}), func(p *refZone) bool { return p.draining > 0 }) {
		return refResolve(refLastResort(in))
	}
	threshold := int64(50)
	if policy.PanicThresholdPercent != nil {
		threshold = int64(*policy.PanicThresholdPercent)
	}
	drill, rest, _ := refDrill(in, policy, zones)
	panics, believes := refPlainPanic(in, policy, reachable, threshold)
	if panics && believes {
		drill = nil
	}
	switch {
	case !refAnyAvailable(zones), panics && !believes:
	case !panics, drill != nil, len(zones) < len(reachable):
		threshold = 0
	default: // traffic is divided as in plain failover
		policy.Weights, policy.RegionGroups, policy.SpreadWithin = nil, nil, nil
		for _, p := range zones {
			p.factor = rat(1, 1)
		}
	}
	if drill == nil || drill.Share < Unit {
		levels, ok := refLoad(in, policy, zones, threshold)
		if drill == nil || !ok {
			return refResult{levels: levels}, ok, drill
		}
		return refBlend(in, policy, levels, rest, threshold, drill)
	}
	levels, ok := refLoad(in, policy, rest, threshold)
	return refResult{levels: levels}, ok, drill
}

// refBlend interpolates each zone's share between the resolutions without the drill and with its whole scope removed.
func refBlend(in Input, policy catalog.Policy, levels []*refLevel, rest []*refZone, threshold int64,
	drill *catalog.DrillInForce) (refResult, bool, *catalog.DrillInForce) {
	if _, ok := refLoad(in, policy, rest, threshold); !ok {
		return refResult{}, false, drill
	}
	drillShare := rat(int64(drill.Share), Unit)
	keptShare := new(big.Rat).Sub(rat(1, 1), drillShare)
	for _, l := range levels {
		for _, p := range l.zones {
			p.share = mulRat(p.share, keptShare)
			for _, q := range rest {
				if q.at == p.at {
					p.share.Add(p.share, mulRat(q.share, drillShare))
				}
			}
		}
	}
	undrilled, c := in, *in.Conditions
	c.Drills = nil
	if threshold == 0 { // the drill may have turned panic mode off
		original, _ := c.Policy(in.Service.Name)
		original.PanicThresholdPercent = new(uint32(0))
		c.Policies = persistent.Of(map[string]catalog.Policy{checkout.String(): original})
	}
	undrilled.Conditions = &c
	keep, _ := keptShare.Float64()
	return refResult{levels, keep * scopeShare(Resolve(undrilled), drill.Scope) / Unit}, true, drill
}

func cloneZones(zones []*refZone) []*refZone {
	out := make([]*refZone, len(zones))
	for i, p := range zones {
		c := *p
		c.share = new(big.Rat)
		out[i] = &c
	}
	return out
}

// refDrill returns the drill that applies and what is left of the zones, or nil. unsafe is true if
// a safety rule keeps the drill from applying.
func refDrill(in Input, policy catalog.Policy, zones []*refZone) (_ *catalog.DrillInForce, _ []*refZone, unsafe bool) {
	var first *catalog.DrillInForce
	for _, d := range in.Conditions.Drills {
		firstPrecedes := first != nil && (first.Begun.Before(d.Begun) || first.Begun.Equal(d.Begun) && strings.Compare(first.ID, d.ID) < 0)
		if d.Share > 0 && (d.Scope.Service == catalog.ServiceName{} || d.Scope.Service == in.Service.Name) && !firstPrecedes {
			first = &d
		}
	}
	if first == nil {
		return nil, nil, false
	}
	var rest []*refZone
	for _, p := range refGather(in, first.Scope) {
		if slices.ContainsFunc(zones, func(q *refZone) bool { return q.at == p.at }) {
			rest = append(rest, p)
		}
	}
	sum := func(zones []*refZone, of func(*refZone) int64) (n int64) {
		for _, p := range zones {
			n += of(p)
		}
		return n
	}
	total := func(p *refZone) int64 { return p.total + p.draining }
	safe := refSafe(in, policy, rest)
	if flat, ok := refFlat(in); ok {
		safe = !flat.unsafeDrill
	}
	switch {
	case sum(rest, total) == sum(zones, total): // the scope has no endpoint
		return nil, nil, false
	case !refSuffices(rest, zones), refAnyAvailable(zones) && !refAnyAvailable(rest):
		return nil, nil, false
	case !first.Forced && !safe:
		return nil, nil, true
	}
	return first, rest, false
}

// refSafe reports whether the policy's safety rules hold if rest is left of the service.
func refSafe(in Input, policy catalog.Policy, rest []*refZone) bool {
	if policy.Safety == nil {
		return true
	}
	if weighed, enough := without(rest, weighsZero(policy)); enough {
		rest = weighed
	}
	regions := map[string]bool{}
	var serving, total int64
	for _, p := range rest {
		if p.healthy+p.degraded > 0 {
			regions[p.at.Region] = true
			serving += p.healthy + p.degraded
		}
	}
	for _, b := range in.Service.Backends {
		for _, h := range b.Health {
			if h != catalog.Draining {
				total++
			}
		}
	}
	return len(regions) >= int(policy.Safety.MinRegions) && 100*serving >= int64(policy.Safety.MinEndpointsPercent)*total
}
