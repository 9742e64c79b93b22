package locality

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/persistent"
)

// capacity explains the demand and the capacity of the service, and what they change for this client.
func (e *explainer) capacity() {
	in := e.res.in
	if e.policy().Capacity == nil || in.Service == nil || in.Pin != "" {
		return
	}
	demand := DemandOf(in.Service, in.Conditions)
	if len(demand) == 0 {
		e.addStep(StepContext, "", "no demand is known, so the capacity has no effect; sidecars, gateways and gRPC clients report "+
			"their demand, and for other clients set capacity.load or capacity.unreportedDemand")
		return
	}
	var requests, capacity, clientDemand float64
	for _, l := range Loads(in) {
		requests += l.Requests
		capacity += l.Capacity
	}
	for _, d := range demand {
		if client := e.res.Client; d.Client.Region == client.Region && (client.Zone == "" || d.Client.Zone == client.Zone) {
			clientDemand += float64(d.RequestsPerSecond)
		}
	}
	e.addStep(StepContext, "", "demand is %.0f requests/s, of which %.0f come from %s; the available capacity is %.0f requests/s",
		requests, clientDemand, e.res.Client, capacity)
	if e.res.Panic {
		e.addStep(StepContext, "", "the capacity has no effect in panic mode")
		return
	}
	if requests > capacity+0.5 { // half a request allows for rounding
		e.addStep(StepContext, "", "demand exceeds all capacity, so traffic is spread in proportion to capacity; add endpoints")
		return
	}
	for _, region := range in.Conditions.Regions() {
		hasDemand := slices.ContainsFunc(demand, func(d catalog.Demand) bool { return d.Client.Region == region })
		if hasDemand && in.Conditions.Reach[region] == catalog.Out {
			e.addStep(StepContext, "", "%s is out, so the nearest regions keep capacity free for its users", region)
		}
	}
	unlimited := Resolve(withoutCapacity(in, e.res.Policy))
	for i := range unlimited.Priorities {
		for j := range unlimited.Priorities[i].Localities {
			l := &unlimited.Priorities[i].Localities[j]
			if limited := e.res.weightOf(l); limited+Unit/10_000 <= l.Weight { // lower by at least 0.01 %, the smallest step that percent prints
				e.addStep(StepContext, l.String(), "%s%s is full, so it gets %s of this client's traffic instead of %s; "+
					"the rest goes to the nearest spare capacity", l, l.qualifier(), percent(limited), percent(l.Weight))
			}
		}
	}
}

func withoutCapacity(in Input, policyName string) Input {
	policy := in.Conditions.Policies.Get(policyName)
	policy.Capacity = nil
	in.Conditions = new(*in.Conditions)
	in.Conditions.Policies = persistent.Of(map[string]catalog.Policy{policyName: policy})
	return in
}

// weightOf returns the share of a locality of another resolution, or 0 if this one does not have it.
func (r *Resolution) weightOf(other *Locality) uint32 {
	same := func(l Locality) bool {
		return l.OwnCluster == other.OwnCluster && l.matchesLoad(Load{Locality: other.Locality, Version: other.Version})
	}
	for _, p := range r.Priorities {
		if i := slices.IndexFunc(p.Localities, same); i >= 0 {
			return p.Localities[i].Weight
		}
	}
	return 0
}

// sharingSettings lists what a policy sets about groups and capacity.
func sharingSettings(p catalog.Policy) (settings []string) {
	for _, group := range p.RegionGroups {
		settings = append(settings, strings.Join(group, ", ")+" share a priority")
	}
	if p.SpreadWithin != nil {
		settings = append(settings, fmt.Sprintf("regions within %s of the nearest share a priority", time.Duration(*p.SpreadWithin)))
	}
	if p.Capacity != nil {
		settings = append(settings, fmt.Sprintf("capacity %d requests/s for each endpoint", p.Capacity.RequestsPerEndpoint))
	}
	return settings
}
