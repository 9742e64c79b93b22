package publisher

import (
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source/setmerge"
)

// This file decides which of the pods that are not ready stand for lost capacity.
//
// Traffic spills over to other localities by the share of endpoints that have failed. One ready pod among ten may mean that nine
// were lost, or that the Service is growing from one pod to ten. The EndpointSlices look the same, and only the past tells them apart:
//
//   - A pod that was ready, and is not terminating, has failed. It is published as unhealthy.
//   - A pod that is starting or terminating has not. It is published as unknown or draining, which do not count.
//   - But if more than half of the pods that were ready recently are gone, the starting pods count in their place. A rolling update
//     stays below that, although it has extra pods at times, and so does the drain of one node among several.
//
// The past is read from the published health, so that it outlasts a change of the owner.

const (
	// replacementTime is how long after a pod has stopped a new one is taken for its replacement. Kubernetes lists a pod only once
	// it has an address. A longer time would more often mistake scaling down and up again for a loss.
	replacementTime = 10 * time.Second
	// recoveryTime replaces replacementTime while a service has failed pods, or no ready one.
	recoveryTime = time.Hour
)

// formerSize is how many pods a service had before it shrank, and until when that matters.
type formerSize struct {
	pods  int
	until time.Time
}

// formerSizes has an entry for each service that has shrunk recently.
type formerSizes map[catalog.ServiceName]formerSize

func (sizes formerSizes) forgetExpired(now time.Time) {
	maps.DeleteFunc(sizes, func(_ catalog.ServiceName, size formerSize) bool { return now.After(size.until) })
}

// tellsStartingFromFailed reports whether the rules of this file apply to a source's set. They do not for a headless service,
// because DNS answers for the name of each of its pods whose health is unknown.
func tellsStartingFromFailed(set *catalog.EndpointSet) bool {
	return set.Source == setmerge.Kube && !set.Headless
}

// withLosses returns a copy of a set from Kubernetes, in which exactly the pods that stand for lost capacity are unhealthy. In
// reported, a pod that does not serve is unknown if it is terminating, and otherwise unhealthy.
func (sizes formerSizes) withLosses(reported *catalog.EndpointSet, published *catalog.Backend, now time.Time) *catalog.EndpointSet {
	countedBefore := 0
	for i := range published.Set.Endpoints {
		if published.IsPod(i) && published.Counts(i) {
			countedBefore++
		}
	}
	former := sizes[reported.Service]
	if now.After(former.until) {
		former = formerSize{}
	}
	expected := max(countedBefore, former.pods)

	set := new(*reported)
	set.Endpoints = slices.Clone(reported.Endpoints)
	ready, lost := markLosses(set.Endpoints, published, expected)

	switch counted := ready + lost; {
	case counted >= expected:
		delete(sizes, set.Service)
	case lost > 0 || ready == 0:
		sizes[set.Service] = formerSize{expected, now.Add(recoveryTime)}
	case counted < countedBefore || former.until.After(now.Add(replacementTime)): // it has just shrunk, or recovered
		sizes[set.Service] = formerSize{expected, now.Add(replacementTime)}
	}
	return set
}

// markLosses sets the health of the pods that do not serve, and counts the ready and the unhealthy ones. expected is how many
// pods the service had recently.
func markLosses(pods []catalog.Endpoint, published *catalog.Backend, expected int) (ready, lost int) {
	var evicted, starting []*catalog.Endpoint
	indexOf := endpointFinder(published.Set.Endpoints)
	for i := range pods {
		pod := &pods[i]
		switch pod.Health {
		case catalog.Healthy:
			ready++
		case catalog.Unknown:
			// The pods of a dead node fail first, and are deleted minutes later. They stay lost until they are replaced.
			if j := indexOf(i, pod); j >= 0 && published.Reported(j) == catalog.Unhealthy {
				evicted = append(evicted, pod)
			}
		case catalog.Unhealthy:
			switch j := indexOf(i, pod); {
			case j < 0: // it is looked at again once it is published
			case published.Counts(j):
				lost++
			default:
				pod.Health = catalog.Unknown
				starting = append(starting, pod)
			}
		}
	}
	missing := max(0, expected-ready-lost)
	standIns := evicted[:min(len(evicted), missing)]
	if replacements := starting[:min(len(starting), missing-len(standIns))]; lost+len(standIns)+len(replacements) > ready {
		standIns = append(standIns, replacements...)
	}
	for _, pod := range standIns {
		pod.Health = catalog.Unhealthy
	}
	return ready, lost + len(standIns)
}

// withNewPodsStarting returns a set from Kubernetes in which the pods that are not ready and not published yet are unknown. Once
// they are published, [formerSizes.withLosses] decides whether they count. A service that is published for the first time has no
// past, so all its pods count.
func withNewPodsStarting(reported catalog.EndpointSet, published *catalog.EndpointSet) catalog.EndpointSet {
	isUnready := func(e catalog.Endpoint) bool { return e.Health == catalog.Unhealthy }
	if published == nil || !tellsStartingFromFailed(&reported) || !slices.ContainsFunc(reported.Endpoints, isUnready) {
		return reported
	}
	indexOf := endpointFinder(published.Endpoints)
	reported.Endpoints = slices.Clone(reported.Endpoints)
	for i := range reported.Endpoints {
		if pod := &reported.Endpoints[i]; isUnready(*pod) && indexOf(i, pod) < 0 {
			pod.Health = catalog.Unknown
		}
	}
	return reported
}
