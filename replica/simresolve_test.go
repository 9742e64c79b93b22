package replica

import (
	"fmt"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/locality"
)

// This file has the invariants of what the replicas of a simFederation would answer to a plain client.

// uncheckedService has the same endpoints as shop/web, and no health check.
var uncheckedService = catalog.ServiceName{Namespace: "shop", Name: "unchecked"}

// resolve returns what a replica's DNS server would answer from, and the endpoints that get traffic.
func resolve(n *simNode, name catalog.ServiceName) (res locality.Resolution, serving []locality.Endpoint) {
	service := n.catalog.Service(name)
	if service == nil {
		return res, nil
	}
	res = locality.Resolve(locality.Input{Service: service, Conditions: n.catalog.Conditions(), DirectOnly: true})
	for _, priority := range res.Priorities {
		for _, l := range priority.Localities {
			for _, e := range l.Endpoints {
				if l.Weight > 0 && e.Weight > 0 {
					serving = append(serving, e)
				}
			}
		}
	}
	return res, serving
}

func omits(res locality.Resolution, cause locality.Cause) bool {
	return slices.ContainsFunc(res.Omitted, func(o locality.Omission) bool { return o.Cause == cause })
}

// noteResolution counts the rare reasons for which a replica moves traffic.
func (f *simFederation) noteResolution(n *simNode) {
	res, serving := resolve(n, webService)
	if omits(res, locality.Held) {
		f.reach(failbackHeld)
	}
	if omits(res, locality.Evacuated) {
		f.reach(regionEvacuated)
	}
	isRemote := func(e locality.Endpoint) bool { return regionNumber(e.Address) != n.home.number }
	if res.Policy != "" && len(res.Omitted) == 0 && len(n.home.failed) == 0 && len(n.cluster.listeners) > 0 &&
		slices.ContainsFunc(serving, isRemote) {
		f.reach(capacityExceeded)
	}
}

// requireLiveAnswers fails the test if a replica sends clients to a region that they cannot reach, or to an endpoint whose failure it
// could know, although it has a live endpoint in its own region. Neither an evacuation nor a drill, a hold or a capacity may cause that.
func (f *simFederation) requireLiveAnswers(n *simNode) {
	hasLive := slices.ContainsFunc(backendsOf(n, webService), func(b catalog.Backend) bool {
		return b.Region == n.home.name && slices.ContainsFunc(b.Set.Endpoints, func(e catalog.Endpoint) bool { return !n.home.failed[e.Address] })
	})
	if !hasLive || !f.isSound(n.home) {
		return
	}
	f.reach(answersRequired)
	for _, name := range []catalog.ServiceName{webService, uncheckedService} {
		res, serving := resolve(n, name)
		if len(serving) == 0 {
			f.violation("%s has no answer for %s", n, name)
		}
		for _, e := range serving {
			region := f.regionOf(e.Address)
			switch {
			case f.lostPackets(n.addr, e.Address) == 4 || f.lostPackets(e.Address, n.addr) == 4:
				f.violation("%s sends clients of %s to %s, which they cannot reach", n, name, e.Address)
			case name == webService && region.failed[e.Address] && !res.Panic && f.isSound(region) && f.reachesAll(n, region):
				f.violation("%s sends clients of %s to the failed endpoint %s", n, name, e.Address)
			}
		}
	}
}

// wrongAnswer requires that only an evacuation in effect keeps traffic from healthy endpoints after all faults, and that an endpoint
// without a health check of its own is withdrawn only if it has failed.
func (f *simFederation) wrongAnswer(n *simNode) error {
	res, _ := resolve(n, webService)
	for _, o := range slices.Concat(res.Omitted, res.Ignored) {
		evacuation := n.catalog.Object(catalog.ObjectKey{Kind: catalog.KindScopedEvacuation, Name: o.Region})
		isEvacuated := o.Cause == locality.Evacuated && evacuation != nil && !evacuation.Deleted
		hasHealthy := slices.ContainsFunc(backendsOf(n, webService), func(b catalog.Backend) bool {
			return b.Region == o.Region && slices.Contains(b.Health, catalog.Healthy)
		})
		if !isEvacuated && hasHealthy {
			return fmt.Errorf("it still avoids %s as %s", o.Locality, o.Cause)
		}
	}
	for _, b := range backendsOf(n, uncheckedService) {
		withdrawsLive := false
		for i, e := range b.Set.Endpoints {
			withdrawsLive = withdrawsLive || b.Health[i] == catalog.Unhealthy && !f.regionOf(e.Address).failed[e.Address]
		}
		if b.Stale || withdrawsLive {
			return fmt.Errorf("it has the unchecked endpoints of %s as %v; stale: %t", b.Set.Cluster, b.Health, b.Stale)
		}
	}
	return nil
}
