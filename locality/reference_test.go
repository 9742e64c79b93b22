package locality

import (
	"cmp"
	"maps"
	"math/big"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
)

// This file is a reference implementation of Resolve. It follows the documentation literally and uses exact fractions.
// agree_test.go compares the two.

type refZone struct {
	at                              catalog.Locality
	total, healthy, degraded, alive int64 // numbers of endpoints that are not draining
	draining                        int64
	sum, healthySum, degradedSum    int64 // sums of endpoint weights
	factor, share                   *big.Rat
	inWeightedLevel                 bool
}

func rat(a, b int64) *big.Rat { return big.NewRat(a, b) }

func mulRat(xs ...*big.Rat) *big.Rat {
	out := rat(1, 1)
	for _, x := range xs {
		out.Mul(out, x)
	}
	return out
}

func minRat(a, b *big.Rat) *big.Rat {
	if a.Cmp(b) < 0 {
		return a
	}
	return b
}

// floorRat rounds a non-negative fraction down.
func floorRat(x *big.Rat) int64 { return new(big.Int).Quo(x.Num(), x.Denom()).Int64() }

// refGather counts the endpoints that are not in the scope without.
func refGather(in Input, without catalog.Scope) []*refZone {
	zones := map[catalog.Locality]*refZone{}
	for _, b := range in.Service.Backends {
		for i, e := range b.Set.Endpoints {
			if without.Region == b.Region && (without.Zone == "" || without.Zone == e.Zone) &&
				(without.Cluster == "" || without.Cluster == b.Set.Cluster) {
				continue
			}
			if refLacksLane(in, b, e) {
				continue
			}
			at := catalog.Locality{Region: b.Region, Zone: e.Zone}
			if zones[at] == nil {
				zones[at] = &refZone{at: at, factor: rat(1, 1), share: new(big.Rat)}
				if f, ok := in.Ramp[at]; ok {
					zones[at].factor = rat(int64(f), Unit)
				}
			}
			p := zones[at]
			if b.Health[i] == catalog.Draining {
				p.draining++
				continue
			}
			p.total++
			p.sum += int64(e.Weight)
			switch b.Health[i] {
			case catalog.Healthy:
				p.healthy, p.alive = p.healthy+1, p.alive+1
				p.healthySum += int64(e.Weight)
			case catalog.Degraded:
				p.degraded, p.alive = p.degraded+1, p.alive+1
				p.degradedSum += int64(e.Weight)
			case catalog.Unknown:
				p.alive++
			}
		}
	}
	return slices.SortedFunc(maps.Values(zones), func(a, b *refZone) int { return a.at.Compare(b.at) })
}

// without returns the zones that do not match, and whether they suffice.
func without(zones []*refZone, match func(*refZone) bool) (rest []*refZone, enough bool) {
	rest = slices.DeleteFunc(slices.Clone(zones), match)
	return rest, refSuffices(rest, zones)
}

// refSuffices reports whether an exclusion leaves enough of a service. Some endpoint must remain. Where the service has such an
// endpoint, one that is not draining must remain, and one that is not dead. And if it has an available one, panic mode must not
// have to fall back on a dead one.
func refSuffices(rest, all []*refZone) bool {
	has := func(zones []*refZone, count func(*refZone) int64) bool {
		return slices.ContainsFunc(zones, func(p *refZone) bool { return count(p) > 0 })
	}
	staying := func(p *refZone) int64 { return p.total }
	alive := func(p *refZone) int64 { return p.alive }
	dead := func(p *refZone) int64 { return p.total - p.alive }
	return len(rest) > 0 && has(rest, staying) == has(all, staying) && has(rest, alive) == has(all, alive) &&
		(refAnyAvailable(rest) || !refAnyAvailable(all) || !has(rest, dead))
}

func refAnyAvailable(zones []*refZone) bool {
	return slices.ContainsFunc(zones, func(p *refZone) bool { return p.healthy+p.degraded > 0 })
}

// refLastResort returns the input in which the draining endpoints are unhealthy.
func refLastResort(in Input) Input {
	in.Service = withBackends(in.Service, slices.Clone(in.Service.Backends))
	for i := range in.Service.Backends {
		b := &in.Service.Backends[i]
		b.Health = slices.Clone(b.Health)
		for j, h := range b.Health {
			if h == catalog.Draining {
				b.Health[j] = catalog.Unhealthy
			}
		}
	}
	return in
}

// refPlainPanic resolves zones as plain failover does. It reports whether some traffic is then in panic mode, and whether some is not.
func refPlainPanic(in Input, policy catalog.Policy, zones []*refZone, threshold int64) (panics, believes bool) {
	plain := catalog.Policy{OverprovisioningPercent: cmp.Or(policy.OverprovisioningPercent, 140)}
	zones = cloneZones(zones)
	if policy.PanicThresholdPercent == nil && refAnyAvailable(zones) {
		return false, true
	}
	for _, p := range zones {
		p.factor = rat(1, 1)
	}
	levels, _ := refLoad(in, plain, zones, threshold)
	for _, l := range levels {
		panics = panics || l.panic && l.healthyLoad+l.degradedLoad > 0
		believes = believes || !l.panic && l.healthyHosts+l.degradedHosts > 0
	}
	return panics, believes
}

// refChoose applies all exclusions except drills. It returns the remaining zones, and the regions whose evacuation breaks a
// safety rule.
func refChoose(in Input, policy *catalog.Policy, zones []*refZone) (_ []*refZone, unsafe []string) {
	return refExcludeOnPurpose(in, policy, refReachable(in, policy, zones))
}

// refReachable returns the zones that the client may use, and can reach.
func refReachable(in Input, policy *catalog.Policy, zones []*refZone) []*refZone {
	c := in.Conditions
	if len(policy.FailoverRegions) > 0 {
		zones, _ = without(zones, func(p *refZone) bool { return !slices.Contains(policy.FailoverRegions, p.at.Region) })
	}
	zones, _ = without(zones, func(p *refZone) bool { return refUnreachable(in, p.at.Region) })
	isDown := func(p *refZone) bool { return c.Reach[p.at.Region] == catalog.Out || refPathDown(in, p.at.Region) }
	if rest, _ := without(zones, isDown); len(rest) > 0 {
		zones = rest
	}
	if c.Isolated {
		home, _ := without(zones, func(p *refZone) bool { return p.at.Region != c.Region })
		if slices.ContainsFunc(home, func(p *refZone) bool { return p.alive > 0 }) {
			zones = home
		}
	}
	return zones
}

func refExcludeOnPurpose(in Input, policy *catalog.Policy, zones []*refZone) (_ []*refZone, unsafe []string) {
	order := slices.SortedFunc(slices.Values(in.Service.Evacuations), func(a, b *catalog.ActiveEvacuation) int {
		if d := a.Started.Compare(b.Started); d != 0 {
			return d
		}
		return strings.Compare(a.Scope.Region, b.Scope.Region)
	})
	for _, e := range order {
		rest, enough := without(zones, func(p *refZone) bool { return p.at.Region == e.Scope.Region })
		if len(rest) == len(zones) { // an evacuation that removes nothing breaks no rule
			continue
		}
		safe := refSafe(in, *policy, rest)
		if flat, ok := refFlat(in); ok {
			safe = !slices.Contains(flat.unsafeEvacuations, e.Scope.Region)
		}
		if enough && (e.Forced || safe) {
			zones = rest
		} else if enough {
			unsafe = append(unsafe, e.Scope.Region)
		}
	}
	if rest, enough := without(zones, weighsZero(*policy)); enough {
		return rest, unsafe
	}
	policy.Weights = nil
	return zones, unsafe
}

func weighsZero(policy catalog.Policy) func(*refZone) bool {
	return func(p *refZone) bool {
		r, named := policy.Weights[p.at.Region]
		z, zoned := policy.Weights[p.at.String()]
		return named && r == 0 || zoned && z == 0
	}
}

// refRank returns the regions in order of preference.
func refRank(in Input, policy catalog.Policy, regions []string) []string {
	order, ok := policy.RegionOrderFrom[in.Client.Region]
	if !ok {
		order = policy.RegionOrder
	}
	var out []string
	if policy.HasFixedOrder() {
		out = append(out, order...)
	}
	out = append(out, in.Client.Region)
	out = append(out, order...)
	rtt, published := in.Conditions.Distances[in.Client.Region]
	if !published {
		rtt = in.Conditions.RTT
		out = append(out, in.Conditions.Region)
	}
	measured := slices.SortedFunc(maps.Keys(rtt), func(a, b string) int {
		return cmp.Or(cmp.Compare(rtt[a], rtt[b]), strings.Compare(a, b))
	})
	out = append(out, measured...)
	out = append(out, slices.Sorted(slices.Values(regions))...)
	var ranked []string
	for _, r := range out {
		if slices.Contains(regions, r) && !slices.Contains(ranked, r) {
			ranked = append(ranked, r)
		}
	}
	return ranked
}

// refPriorities groups the zones into priorities, the best first.
func refPriorities(in Input, policy catalog.Policy, zones []*refZone) [][]*refZone {
	var regions []string
	for _, p := range zones {
		regions = append(regions, p.at.Region)
	}
	weighted := func(region string) bool {
		for k := range policy.Weights {
			if k == region || strings.HasPrefix(k, region+"/") {
				return true
			}
		}
		return false
	}
	of := func(match func(*refZone) bool) []*refZone {
		rest, _ := without(zones, func(p *refZone) bool { return !match(p) })
		return rest
	}
	var out [][]*refZone
	shared := map[string]bool{}
	for _, r := range refRank(in, policy, regions) {
		switch {
		case weighted(r):
			out = append(out, of(func(p *refZone) bool { return weighted(p.at.Region) && !p.inWeightedLevel }))
			for _, p := range out[len(out)-1] {
				p.inWeightedLevel = true
			}
		case r == in.Client.Region && in.Client.Zone != "":
			out = append(out, of(func(p *refZone) bool { return p.at == in.Client }))
			out = append(out, of(func(p *refZone) bool { return p.at.Region == r && p.at != in.Client }))
		case !shared[r]:
			members := of(func(p *refZone) bool {
				return !shared[p.at.Region] && !weighted(p.at.Region) && refJoins(in, policy, r, p.at.Region)
			})
			for _, p := range members {
				shared[p.at.Region] = true
			}
			out = append(out, members)
		}
	}
	return slices.DeleteFunc(out, func(level []*refZone) bool { return len(level) == 0 })
}

// refJoins reports whether a region that has no priority yet joins that of the best such region.
func refJoins(in Input, policy catalog.Policy, best, region string) bool {
	if best == region || best == in.Client.Region || region == in.Client.Region {
		return best == region
	}
	for _, group := range policy.RegionGroups {
		if slices.Contains(group, best) || slices.Contains(group, region) {
			return slices.Contains(group, best) && slices.Contains(group, region)
		}
	}
	order, ok := policy.RegionOrderFrom[in.Client.Region]
	if !ok {
		order = policy.RegionOrder
	}
	rtt, published := in.Conditions.Distances[in.Client.Region]
	if !published {
		rtt = maps.Clone(in.Conditions.RTT)
		rtt[in.Conditions.Region] = 0
	}
	byDistance := func(r string) bool {
		_, measured := rtt[r]
		return measured && !slices.Contains(order, r)
	}
	return policy.SpreadWithin != nil && byDistance(best) && byDistance(region) &&
		catalog.Duration(rtt[region]-rtt[best]) <= *policy.SpreadWithin
}

// refConfigured returns the weight of zone p within its priority, regardless of health.
func refConfigured(policy catalog.Policy, level []*refZone, p *refZone) *big.Rat {
	zone := func(p *refZone) int64 {
		if w, ok := policy.Weights[p.at.String()]; ok && p.at.Zone != "" {
			return int64(w)
		}
		for k := range policy.Weights {
			if strings.HasPrefix(k, p.at.Region+"/") {
				return 1
			}
		}
		return max(1, p.sum)
	}
	w, ok := policy.Weights[p.at.Region]
	if !ok {
		return rat(zone(p), 1)
	}
	var all int64
	for _, q := range level {
		if q.at.Region == p.at.Region {
			all += zone(q)
		}
	}
	return rat(int64(w)*zone(p), all)
}

// refLevel holds the inputs for the load of one priority.
type refLevel struct {
	zones                         []*refZone
	total, health, degradedHealth int64 // endpoints, and percent available
	unramped                      int64 // percent available, without ramp
	panic                         bool
	healthyLoad, degradedLoad     int64
	healthyHosts, degradedHosts   int64
}

// refLoad returns the priorities with their loads, and sets the share of every zone. It reports false if panic mode is off
// and almost nothing is available, which has its own test.
func refLoad(in Input, policy catalog.Policy, zones []*refZone, threshold int64) ([]*refLevel, bool) {
	overprovisioning := int64(140)
	if policy.OverprovisioningPercent > 0 {
		overprovisioning = int64(policy.OverprovisioningPercent)
	}
	var levels []*refLevel
	for _, zones := range refPriorities(in, policy, zones) {
		levels = append(levels, refHealth(zones, overprovisioning))
	}
	if !refLoads(levels, threshold) {
		return nil, false
	}
	for _, l := range levels {
		if l.panic {
			refShare(l.zones, l.healthyLoad+l.degradedLoad, func(p *refZone) *big.Rat { return rat(p.sum, 1) })
			continue
		}
		if first := l.zones[0]; !first.inWeightedLevel && first.at.Region != l.zones[len(l.zones)-1].at.Region {
			refShare(l.zones, l.healthyLoad, func(p *refZone) *big.Rat { return mulRat(rat(p.healthySum, 1), p.factor) })
			refShare(l.zones, l.degradedLoad, func(p *refZone) *big.Rat { return rat(p.degradedSum, 1) })
			continue
		}
		scaled := func(p *refZone, part *big.Rat) *big.Rat {
			return mulRat(refConfigured(policy, l.zones, p), minRat(rat(1, 1), mulRat(rat(overprovisioning, 100*max(1, p.total)), part)))
		}
		refShare(l.zones, l.healthyLoad, func(p *refZone) *big.Rat { return scaled(p, mulRat(rat(p.healthy, 1), p.factor)) })
		refShare(l.zones, l.degradedLoad, func(p *refZone) *big.Rat { return scaled(p, rat(p.degraded, 1)) })
	}
	return levels, true
}

func refHealth(zones []*refZone, overprovisioning int64) *refLevel {
	l := &refLevel{zones: zones}
	admitted := new(big.Rat)
	for _, p := range zones {
		l.total, l.healthyHosts, l.degradedHosts = l.total+p.total, l.healthyHosts+p.healthy, l.degradedHosts+p.degraded
		admitted.Add(admitted, mulRat(rat(p.healthy, 1), p.factor))
	}
	if l.total == 0 {
		return l
	}
	l.health = min(100, floorRat(mulRat(rat(overprovisioning, l.total), admitted)))
	l.degradedHealth = min(100, overprovisioning*l.degradedHosts/l.total)
	l.unramped = min(100, overprovisioning*l.healthyHosts/l.total) + l.degradedHealth
	return l
}

func refLoads(levels []*refLevel, threshold int64) bool {
	var unramped, ramped, hosts int64
	for _, l := range levels {
		unramped, ramped, hosts = unramped+l.unramped, ramped+l.health+l.degradedHealth, hosts+l.total
	}
	all := hosts > 0
	for _, l := range levels {
		l.panic = unramped < 100 && l.total > 0 && rat(100*(l.healthyHosts+l.degradedHosts), l.total).Cmp(rat(threshold, 1)) < 0
		all = all && (l.panic || l.total == 0)
	}
	left := int64(100)
	var first *int64
	give := func(to *int64, load int64, candidate bool) {
		*to = min(left, load)
		left -= *to
		if first == nil && candidate {
			first = to
		}
	}
	switch {
	case len(levels) == 0:
		return true
	case all:
		for _, l := range levels {
			give(&l.healthyLoad, 100*l.total/hosts, l.total > 0)
		}
	case ramped == 0:
		return false
	default:
		for _, l := range levels {
			give(&l.healthyLoad, l.health*100/min(100, ramped), l.health > 0)
		}
		for _, l := range levels {
			give(&l.degradedLoad, l.degradedHealth*100/min(100, ramped), l.degradedHealth > 0)
		}
	}
	*first += left
	return true
}

// refShare divides a load, in percent, among the zones of a priority by weight.
func refShare(level []*refZone, load int64, weight func(*refZone) *big.Rat) {
	sum := new(big.Rat)
	for _, p := range level {
		sum.Add(sum, weight(p))
	}
	if sum.Sign() == 0 {
		return
	}
	for _, p := range level {
		p.share.Add(p.share, mulRat(rat(load, 100), weight(p), new(big.Rat).Inv(sum)))
	}
}
