package locality

import "slices"

// This file reproduces Envoy's load calculation in integers. It follows LoadBalancerBase, and Envoy's documentation of
// priority levels, degraded endpoints, the panic threshold and locality weights.

// level holds the endpoint counts of one priority, and the load that is computed from them.
type level struct {
	total, healthy, degraded uint64 // numbers of endpoints, without those that are starting or stopping
	closed                   uint64 // the part of total that panic mode does not use, such as pods that have failed
	admitted                 uint64 // healthy endpoints times ramp factor, in parts per million

	health, degradedHealth          uint64 // percent, 0 to 100
	load, healthyLoad, degradedLoad uint64 // percent; load = healthyLoad + degradedLoad
	panic                           bool
	lastResort                      bool // its zones are; such a level is the last
}

func (l *level) add(zone *zonePlan) {
	l.lastResort = zone.lastResort
	l.total += zone.counted()
	l.closed += zone.closed - zone.uncounted
	l.healthy += zone.healthy
	l.degraded += zone.degraded
	l.admitted += zone.healthy * zone.factor // factor is below Unit while a recovered zone ramps up
}

// open counts the endpoints that get traffic in panic mode.
func (l *level) open() uint64 { return l.total - l.closed }

// availability returns the percentage of all traffic that part of total endpoints can take. In part, one endpoint counts as unit.
func availability(overprovisioning, part, total, unit uint64) uint64 {
	if total == 0 {
		return 0
	}
	return min(100, overprovisioning*part/(total*unit))
}

// setLevelLoads sets the loads of all levels, which always add up to 100.
//
// Normally each level takes as much as its health allows, and passes the rest to the next. If every level is in panic mode,
// health is ignored, so that a broken health check cannot send all traffic to a few endpoints. If not, but every
// availability rounds down to 0, there is nothing to divide by, and one level gets everything.
//
// During a ramp, loads follow the admitted capacity, but panic mode depends on the real health. Otherwise a healthy locality
// that is ramping up could cause panic mode, which sends traffic to dead endpoints.
func setLevelLoads(levels []level, overprovisioning, panicThreshold uint64) {
	if len(levels) == 0 {
		return
	}
	others, last := levels[:len(levels)-1], &levels[len(levels)-1]
	if last.lastResort && slices.ContainsFunc(others, func(l level) bool { return l.healthy+l.degraded > 0 }) {
		last.health = availability(overprovisioning, last.healthy, last.total, 1)
		levels = others // only a capacity gives it load
	}
	var totalHealth, admittedHealth uint64
	for i := range levels {
		l := &levels[i]
		l.health = availability(overprovisioning, l.healthy, l.total, 1)
		l.degradedHealth = availability(overprovisioning, l.degraded, l.total, 1)
		totalHealth += l.health + l.degradedHealth
		admittedHealth += availability(overprovisioning, l.admitted, l.total, Unit) + l.degradedHealth
	}
	if markPanic(levels, min(100, totalHealth), panicThreshold) {
		loadByHosts(levels)
		return
	}
	if totalHealth == 0 {
		loadFirstServing(levels)
		return
	}
	loadByHealth(levels, overprovisioning, admittedHealth)
}

// markPanic puts each level in panic mode that has less than threshold percent of its open endpoints available, unless the levels
// together can take all traffic. It reports whether there are levels with open endpoints, and all of them are in panic mode.
func markPanic(levels []level, available, threshold uint64) bool {
	some, all := false, true
	for i := range levels {
		l := &levels[i]
		l.panic = available < 100 && 100*(l.healthy+l.degraded) < min(100, threshold)*l.open()
		some = some || l.panic
		all = all && (l.panic || l.open() == 0)
	}
	return some && all
}

// loadByHosts spreads the load by the number of open endpoints, whatever their health. The first level that has any gets the
// rounding remainder.
func loadByHosts(levels []level) {
	var hosts uint64
	for i := range levels {
		hosts += levels[i].open()
	}
	left := uint64(100)
	for i := range levels {
		l := &levels[i]
		l.load = 100 * l.open() / hosts
		l.healthyLoad = l.load
		left -= l.load
	}
	first := &levels[slices.IndexFunc(levels, func(l level) bool { return l.open() > 0 })]
	first.load += left
	first.healthyLoad += left
}

// loadFirstServing gives all load to the first level with an available endpoint, or to level 0 if there is none. It applies
// when panic mode is off or has no endpoint to use, and every availability rounds down to 0. Envoy always chooses level 0 in that case.
func loadFirstServing(levels []level) {
	first := &levels[0]
	for i := range levels {
		if levels[i].healthy+levels[i].degraded > 0 {
			first = &levels[i]
			break
		}
	}
	first.load = 100
	if first.healthy > 0 || first.degraded == 0 {
		first.healthyLoad = 100
	} else {
		first.degradedLoad = 100
	}
}

// loadByHealth assigns load to the healthy endpoints of each level in order, and the rest to the degraded ones. If they
// cannot take all traffic, their loads are scaled up to 100. The first available level gets the rounding remainder.
func loadByHealth(levels []level, overprovisioning, admittedHealth uint64) {
	health := func(l *level) uint64 { return availability(overprovisioning, l.admitted, l.total, Unit) }
	if admittedHealth == 0 { // the admitted capacity rounds down to 0, so ignore the ramp
		health = func(l *level) uint64 { return l.health }
		for i := range levels {
			admittedHealth += levels[i].health
		}
	}
	whole := min(100, admittedHealth)
	left := uint64(100)
	var first *uint64 // the load that gets the rounding remainder
	fill := func(load *uint64, available uint64) {
		*load = min(left, available*100/whole)
		left -= *load
		if first == nil && available > 0 {
			first = load
		}
	}
	for i := range levels {
		fill(&levels[i].healthyLoad, health(&levels[i]))
	}
	for i := range levels {
		fill(&levels[i].degradedLoad, levels[i].degradedHealth)
	}
	*first += left
	for i := range levels {
		levels[i].load = levels[i].healthyLoad + levels[i].degradedLoad
	}
}

// roundToLoads turns the shares of the levels into whole percentages that add up to 100. degraded is a part of load.
func roundToLoads(levels []shares, set func(i int, load, degraded uint64)) {
	prorate(100, len(levels), func(i int) uint64 { return levels[i].sum() }, func(i int, load uint64) {
		all := max(1, levels[i].sum())
		set(i, load, (load*levels[i].degraded+all/2)/all)
	})
}
