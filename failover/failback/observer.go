package failback

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/publiczone"
	"github.com/federator/federator/locality"
)

const (
	// rejoinTime is how long after this region's isolation the others may still seem to be out.
	rejoinTime = 30 * time.Second
	// forgetEmptyAfter is how long the failure of a zone without endpoints is kept at least. After that, it makes room for others.
	forgetEmptyAfter = 24 * time.Hour
	// settleTime is how long a failure is kept after its recovery at least, so that the catalog has its holds.
	settleTime = 10 * time.Second
	// maxRecordBytes leaves room for the rest of the record's JSON.
	maxRecordBytes = catalog.MaxSpec - 1024
)

// observer finds the failures that one region sees. It does no I/O, and reads no clock.
type observer struct {
	// failures are by service, which is zero for those of whole regions.
	failures map[catalog.ServiceName][]catalog.Failure
	// serving has the zones of each service that have had an available endpoint, as they were last seen. A zone that
	// is only starting has not failed. If a service has no entry, all of its zones count as having served.
	serving map[catalog.ServiceName]map[catalog.Locality]zoneHealth
	// pathWorked has the regions in other networks whose path has been up.
	pathWorked map[string]bool
	isolatedAt time.Time
}

// newObserver continues a stored record.
func newObserver(stored catalog.FailureRecord) *observer {
	o := &observer{
		failures:   map[catalog.ServiceName][]catalog.Failure{},
		serving:    map[catalog.ServiceName]map[catalog.Locality]zoneHealth{},
		pathWorked: map[string]bool{},
	}
	for _, f := range stored.Failures {
		o.failures[f.Service] = append(o.failures[f.Service], f)
	}
	return o
}

// isFailing reports whether a failure is recorded, and has not ended.
func (o *observer) isFailing(service catalog.ServiceName, at catalog.Locality) bool {
	return slices.ContainsFunc(o.failures[service], func(f catalog.Failure) bool { return f.Locality == at && f.Recovered.IsZero() })
}

// note records whether a locality fails now. A failure after a recovery replaces the earlier one, and so restarts the delay.
func (o *observer) note(service catalog.ServiceName, at catalog.Locality, fails bool, now time.Time) {
	if fails == o.isFailing(service, at) {
		return
	}
	list := o.failures[service]
	i := slices.IndexFunc(list, func(f catalog.Failure) bool { return f.Locality == at })
	switch failure := (catalog.Failure{Locality: at, Service: service, Failed: now}); {
	case !fails:
		list[i].Recovered = now
	case i >= 0:
		list[i] = failure
	default:
		o.failures[service] = append(list, failure)
	}
}

// isLocalFault reports whether this region is cut off. With only one other region, that may as well have failed.
func isLocalFault(cond *catalog.Conditions) bool { return cond.Isolated && len(cond.Reach) > 2 }

// hasPath reports whether a region is in this network, or the path to its network is up.
func hasPath(cond *catalog.Conditions, region string) bool {
	return !cond.Topology.Remote(region) || cond.Topology.Paths[region].State == catalog.PathUp
}

// observeRegions notes the regions that are out, or to which the path has failed.
func (o *observer) observeRegions(cond *catalog.Conditions, now time.Time) {
	var whole catalog.ServiceName
	if isLocalFault(cond) {
		o.isolatedAt = now
	}
	for region, reach := range cond.Reach {
		at := catalog.Locality{Region: region}
		failing, reached := o.isFailing(whole, at), hasPath(cond, region)
		fails := reach == catalog.Out || !reached && (failing || o.pathWorked[region])
		o.pathWorked[region] = o.pathWorked[region] || reached && cond.Topology.Remote(region)
		if failing || now.Sub(o.isolatedAt).Abs() > rejoinTime {
			o.note(whole, at, fails, now)
		}
	}
	o.forget(whole, func(f catalog.Failure) bool {
		_, isMember := cond.Reach[f.Region]
		return !isMember
	})
}

// zoneHealth summarizes the endpoints of a service in one zone.
type zoneHealth struct{ exists, available, unhealthy, breakerOpen, hasPods bool }

// observeService notes the zones of a service that have lost their last available endpoint, or whose breaker is open.
//
// An endpoint is lost if it is unhealthy, and also if it is removed, as that of a dead machine is when its lease ends. Pods are the
// exception: Kubernetes moves them between zones, so their removal counts only if it leaves their region without an endpoint.
func (o *observer) observeService(s *catalog.Service, cond *catalog.Conditions, now time.Time) {
	zones := healthByZone(s, cond.Region)
	served, known := o.serving[s.Name]
	runsIn, availableIn := map[string]bool{}, map[string]bool{}
	for at, h := range zones {
		runsIn[at.Region] = runsIn[at.Region] || h.exists
		availableIn[at.Region] = availableIn[at.Region] || h.available
	}
	toObserve := slices.AppendSeq(slices.Collect(maps.Keys(zones)), maps.Keys(served))
	for _, f := range o.failures[s.Name] {
		toObserve = append(toObserve, f.Locality)
	}
	serving := map[catalog.Locality]zoneHealth{}
	for _, at := range toObserve {
		h := zones[at]
		before, hadServed := served[at]
		// The outage of a whole region is recorded once. But public gateways are probed meanwhile, and may still work.
		reach := cond.Reach[at.Region]
		if (reach == catalog.Silent || reach == catalog.Out) && !publiczone.IsPublic(s) || at.Region != cond.Region && isLocalFault(cond) {
			if hadServed && reach != catalog.Out {
				serving[at] = before
			}
			continue
		}
		if at.Zone == "" { // its hold would cover the whole region
			h.available = availableIn[at.Region]
		}
		if h.exists && (h.available || hadServed || !known) {
			serving[at] = h
		}
		wasRemoved := hadServed && !h.exists && (!before.hasPods || !runsIn[at.Region])
		down := !h.available && (o.isFailing(s.Name, at) || wasRemoved || (hadServed || !known) && h.unhealthy)
		o.note(s.Name, at, down || h.breakerOpen, now)
	}
	o.serving[s.Name] = serving
	o.noteReplaced(s, cond, availableIn)
	o.forget(s.Name, func(f catalog.Failure) bool {
		return !zones[f.Locality].exists && now.Sub(f.Failed) > forgetEmptyAfter && o.count() > catalog.MaxFailures/2
	})
}

// noteReplaced marks the held localities that a later region has replaced, if the service fails over in one direction. The mark stays
// until the release, whatever fails meanwhile. The outage of a region is shared by all services, so the service gets a copy of it.
func (o *observer) noteReplaced(s *catalog.Service, cond *catalog.Conditions, availableIn map[string]bool) {
	policy, _ := cond.Policy(s.Name)
	if !policy.FailsOverOneWay() {
		return
	}
	last := -1 // the position of the last region that can serve
	for region, available := range availableIn {
		if reach := cond.Reach[region]; available && policy.Allows(region) && reach != catalog.Silent && reach != catalog.Out {
			last = max(last, policy.Position(cond.Region, region))
		}
	}
	for _, h := range s.Holds {
		if h.SeenBy != cond.Region || !h.Replaced && policy.Position(cond.Region, h.Region) >= last {
			continue
		}
		h.Service = s.Name
		h.Replaced = true
		list := o.failures[s.Name]
		switch i := slices.IndexFunc(list, func(f catalog.Failure) bool { return f.Locality == h.Locality }); {
		case i < 0:
			o.failures[s.Name] = append(list, h.Failure)
		case list[i].Failed.Before(h.Failed): // an operator may have released the earlier failure
			list[i] = h.Failure
		default:
			list[i].Replaced = true
		}
	}
}

func (o *observer) count() (n int) {
	for _, list := range o.failures {
		n += len(list)
	}
	return n
}

func healthByZone(s *catalog.Service, clientRegion string) map[catalog.Locality]zoneHealth {
	zones := map[catalog.Locality]zoneHealth{}
	for _, b := range locality.AllBackends(s) {
		for i, health := range b.Health {
			at := catalog.Locality{Region: b.Region, Zone: b.Set.Endpoints[i].Zone}
			h := zones[at]
			h.exists = true
			h.available = h.available || health.Available() || b.IsPaused(i) // only a confirmed failure starts a hold
			h.unhealthy = h.unhealthy || health == catalog.Unhealthy && b.Counts(i)
			h.hasPods = h.hasPods || b.IsPod(i)
			zones[at] = h
		}
	}
	if decision := s.Breakers[clientRegion]; decision != nil {
		for _, b := range decision.Breakers {
			h := zones[b.Locality]
			h.breakerOpen = b.State != catalog.BreakerProbing
			zones[b.Locality] = h
		}
	}
	return zones
}

// expectNew makes the observer treat a service as one whose zones have never served.
func (o *observer) expectNew(name catalog.ServiceName) { o.serving[name] = nil }

// drop forgets a service that has no failback any more.
func (o *observer) drop(name catalog.ServiceName) {
	delete(o.failures, name)
	delete(o.serving, name)
}

func (o *observer) forget(service catalog.ServiceName, obsolete func(catalog.Failure) bool) {
	if o.failures[service] = slices.DeleteFunc(o.failures[service], obsolete); len(o.failures[service]) == 0 {
		delete(o.failures, service)
	}
}

// forgetEnded forgets the failures that have ended, and for which no service is held any more.
func (o *observer) forgetEnded(now time.Time, isHeld func(catalog.Failure) bool) {
	for service := range o.failures {
		o.forget(service, func(f catalog.Failure) bool {
			return !f.Recovered.IsZero() && now.Sub(f.Recovered) > settleTime && !isHeld(f)
		})
	}
}

// record returns what to store. If not all failures fit, those of whole regions come first, and then the oldest.
func (o *observer) record() catalog.FailureRecord {
	all := slices.Concat(slices.Collect(maps.Values(o.failures))...)
	rank := func(f catalog.Failure) int { return min(len(f.Service.Name), 1) }
	slices.SortFunc(all, func(a, b catalog.Failure) int {
		return cmp.Or(rank(a)-rank(b), a.Failed.Compare(b.Failed), a.Service.Compare(b.Service), a.Locality.Compare(b.Locality))
	})
	size := 0
	for i, f := range all {
		f.Recovered = cmp.Or(f.Recovered, f.Failed) // so that it still fits when it has recovered
		encoded, _ := json.Marshal(f)
		if size += len(encoded) + len(","); i == catalog.MaxFailures || size > maxRecordBytes {
			return catalog.FailureRecord{Failures: all[:i], Incomplete: true}
		}
	}
	return catalog.FailureRecord{Failures: all}
}
