package locality

import (
	"cmp"
	"slices"

	"github.com/federator/federator/catalog"
)

// This file turns evacuations, breakers, holds and drills into exclusions.

func omissionOf(scope catalog.Scope, cause Cause, share uint32) Omission {
	at := catalog.Locality{Region: scope.Region, Zone: scope.Zone}
	return Omission{Locality: at, Cluster: scope.Cluster, Cause: cause, Share: min(share, Unit)}
}

// evacuations returns the service's evacuations, which the catalog has put in order.
func (p *plan) evacuations() (list []exclusion) {
	for _, e := range p.in.Service.Evacuations {
		o := omissionOf(e.Scope, Evacuated, e.Share)
		o.Evacuation = e.Object.Name
		list = append(list, exclusion{Omission: o, forced: e.Forced})
	}
	return list
}

// Breakers returns the circuit breakers that move the traffic of the client's region away from localities where calls fail.
// [Resolution.Ignored] lists those that have no effect. The caller must not change the result.
func (r Resolution) Breakers() []catalog.Breaker { return breakersOf(r.in.Service, r.Client.Region) }

func breakersOf(s *catalog.Service, clientRegion string) []catalog.Breaker {
	if s == nil || s.Breakers[clientRegion] == nil {
		return nil
	}
	return s.Breakers[clientRegion].Breakers
}

func (p *plan) breakers() (list []exclusion) {
	for _, b := range breakersOf(p.in.Service, p.client.Region) {
		o := Omission{Locality: b.Locality, Cause: Failing, Share: Unit}
		switch trial := min(b.TrialPercent, 100) * (Unit / 100); {
		case b.State == catalog.BreakerProbing: // a trial share goes elsewhere, to see whether calls succeed there
			o.Share = trial
		case b.State == catalog.BreakerHalfOpen && p.in.Reporting: // only reported calls can show that the locality has recovered
			o.Share = Unit - trial
		}
		list = append(list, exclusion{Omission: o})
	}
	return list
}

// holds returns the localities that are held for the client: they have failed, and the policy delays the failback.
//
// The holds stand or fall together, so that after a failure of all zones not one of them gets all traffic. With a fixed order that
// applies to each region, and the regions are judged in that order. A standby is often held too, because it has failed its check
// until its promotion. The traffic then stays with it, and does not return to the former primary.
func (p *plan) holds() (list []exclusion) {
	breakers := breakersOf(p.in.Service, p.client.Region)
	var held []catalog.Scope
	for i := range p.in.Service.Holds {
		h := &p.in.Service.Holds[i]
		// A breaker needs trial requests in order to close.
		hasBreaker := slices.ContainsFunc(breakers, func(b catalog.Breaker) bool { return b.Locality == h.Locality })
		// A hold with an empty Service comes from the outage of a whole region. It does not apply to a host name in the public DNS zone,
		// whose endpoints are ingress gateways, if this replica probes those itself during outages. Their health then decides.
		wasProbed := h.Service == (catalog.ServiceName{}) && probesGateways(p.in.Service, h.Region)
		if h.AppliesTo(p.client.Region) && !hasBreaker && !wasProbed {
			held = append(held, catalog.Scope{Region: h.Region, Zone: h.Zone})
		}
	}
	turn := func(s catalog.Scope) int {
		if !p.policy.HasFixedOrder() {
			return 0
		}
		return p.policy.Position(p.client.Region, s.Region)
	}
	slices.SortFunc(held, func(a, b catalog.Scope) int {
		return cmp.Or(turn(a)-turn(b), cmp.Compare(a.Region, b.Region), cmp.Compare(a.Zone, b.Zone))
	})
	for held = slices.Compact(held); len(held) > 0; {
		n := 1
		for n < len(held) && turn(held[n]) == turn(held[0]) {
			n++
		}
		for _, scope := range held[:n] {
			list = append(list, exclusion{Omission: omissionOf(scope, Held, Unit), together: held[:n]})
		}
		held = held[n:]
	}
	return list
}

// drills returns the drills that concern the service. Only the first by [catalog.DrillInForce.Compare] can apply, and it comes last.
// Endpoints play no part in that choice, so that every replica makes the same one.
func (p *plan) drills() (list []exclusion) {
	var drills []catalog.DrillInForce
	for _, d := range p.in.Conditions.Drills {
		if d.Share > 0 && d.Scope.Concerns(p.in.Service.Name) && !p.ignoresDrills {
			drills = append(drills, d)
		}
	}
	if len(drills) == 0 {
		return nil
	}
	slices.SortFunc(drills, catalog.DrillInForce.Compare)
	add := func(d catalog.DrillInForce, rule string) {
		o := omissionOf(d.Scope, Drilled, d.Share)
		o.Drill = d.ID
		o.Rule = rule
		list = append(list, exclusion{Omission: o, forced: d.Forced})
	}
	for _, d := range drills[1:] {
		add(d, "would be the second drill on the service, beside "+drills[0].ID)
	}
	rule := ""
	if p.in.Pin != "" {
		rule = "does not apply to a name that asks for region " + p.in.Pin
	}
	add(drills[0], rule)
	p.drilled = drills[0].Scope
	return list
}
