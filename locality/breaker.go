package locality

import (
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/lists"
)

// Breakers returns the circuit breakers that move the traffic of the client's region away from localities where calls fail.
// [Resolution.Ignored] lists those that have no effect. The caller must not change the result.
func (r Resolution) Breakers() []catalog.Breaker { return breakersOf(r.in) }

func breakersOf(in Input) []catalog.Breaker {
	if in.Service == nil || len(in.Service.Breakers) == 0 {
		return nil
	}
	region := in.Client.Region
	if region == "" && in.Conditions != nil {
		region = in.Conditions.Region
	}
	if decision := in.Service.Breakers[region]; decision != nil {
		return decision.Breakers
	}
	return nil
}

// movedShare returns the part of a locality's traffic that its breaker moves, in parts per million.
// reporting is true if the client sends load reports. Only then can its calls show that the locality has recovered.
func movedShare(b *catalog.Breaker, reporting bool) uint64 {
	trial := uint64(min(b.TrialPercent, 100)) * (Unit / 100)
	switch {
	case b.State == catalog.BreakerProbing:
		return trial // a trial share goes elsewhere, to see whether calls succeed there
	case b.State == catalog.BreakerHalfOpen && reporting:
		return Unit - trial // a trial share comes back
	}
	return Unit // the breaker is open for this client
}

// failingAt returns the localities whose breakers move at least minShare of their traffic.
func failingAt(breakers []catalog.Breaker, minShare uint64, reporting bool) (failing []catalog.Locality) {
	for i := range breakers {
		if movedShare(&breakers[i], reporting) >= minShare {
			failing = append(failing, breakers[i].Locality)
		}
	}
	return failing
}

// resolveUnderBreakers resolves the endpoints in in.Service.Backends under the breakers of the client's
// region. It applies no split.
//
// A breaker that moves only part of a locality's traffic is applied by resolving the service with and without the locality,
// and mixing the results. With several breakers there is one resolution for each distinct part. If A moves 10 % and B 90 %,
// then 10 % of the traffic avoids both localities, 80 % avoids only B, and 10 % avoids neither.
func resolveUnderBreakers(in Input, options setOptions) Resolution {
	breakers := breakersOf(in)
	if len(breakers) == 0 {
		return resolveOnce(in, options)
	}
	// If this is one part of a split or of a partial evacuation, skip the breakers that the enclosing resolution has ignored.
	if ignored := options.ignored(); len(ignored) > 0 {
		breakers = slices.DeleteFunc(slices.Clone(breakers), func(b catalog.Breaker) bool {
			return slices.ContainsFunc(ignored, func(o Omission) bool { return o.Cause == Failing && o.Locality == b.Locality })
		})
	}
	// The sorted shares cut the traffic into bands: 0-10 %, 10-90 % and 90-100 % in the example. A band avoids the localities
	// whose breakers move at least as much as its upper end.
	bandEnds := []uint64{Unit}
	for i := range breakers {
		bandEnds = lists.AppendNew(bandEnds, movedShare(&breakers[i], in.Reporting))
	}
	slices.Sort(bandEnds)
	m := newMixer(in)
	var bandStart uint64
	for _, bandEnd := range bandEnds {
		options.failing = failingAt(breakers, bandEnd, in.Reporting)
		res := resolveOnce(in, options)
		if len(bandEnds) == 1 {
			return res // one band, so there is nothing to mix
		}
		width := bandEnd - bandStart
		m.add(&res, origin{}, portion{share: width, standby: width}, nil) // adds all endpoints, scaled to the band
		m.addExclusions(&res, "")                                         // "" and origin{} stand for the service itself
		bandStart = bandEnd
		m.res.Omitted = res.Omitted // the last resolution omits only what all of them omit
	}
	return m.finish()
}

// excludeFailing excludes the localities whose breakers are open. It ignores a breaker that would
// leave no available endpoint, or break a safety rule.
func (p *plan) excludeFailing() {
	for _, scope := range p.failing {
		covers := func(zone *zonePlan) bool { return p.isIncluded(zone) && isWithin(zone.Locality, scope) }
		hasEndpoints := slices.ContainsFunc(p.zones, func(zone zonePlan) bool { return covers(&zone) })
		othersAvailable := slices.ContainsFunc(p.zones, func(zone zonePlan) bool {
			return p.isIncluded(&zone) && !covers(&zone) && zone.available() > 0
		})
		if !hasEndpoints {
			continue
		}
		o := Omission{Locality: scope, Cause: Failing}
		if othersAvailable {
			o.Rule = p.brokenRule(o, func(zone *zonePlan) endpointCounts {
				if covers(zone) {
					return endpointCounts{}
				}
				return zone.endpointCounts
			})
		}
		if !othersAvailable || o.Rule != "" {
			p.ignored = append(p.ignored, o)
			continue
		}
		for i := range p.zones {
			if zone := &p.zones[i]; covers(zone) {
				zone.level = dropped
			}
		}
		p.omitted = append(p.omitted, o)
	}
}
