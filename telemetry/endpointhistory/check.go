package endpointhistory

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/internal/wait"
)

var codeEndpointFlapping = problem.Services.Declare("endpoint-flapping", problem.Warning, "Some endpoints keep failing and coming back",
	problem.See("../operate/observe.md#find-the-endpoint-that-fails"))

// Examine implements [feature.Snapshot].
func (h *History) Examine(facts *feature.Facts) (out []feature.Problem) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.sweep(facts.Now)
	texts := map[catalog.ServiceName][]string{}
	since := map[catalog.ServiceName]time.Time{}
	for key, o := range h.outages {
		if !facts.Now.Before(o.flapsUntil) || wasSwitchedSince(facts, key.Service, o.since) {
			continue
		}
		what := "become unhealthy or crashed"
		switch o.departures {
		case 0:
			what = "become unhealthy"
		case o.count:
			what = "crashed"
		}
		texts[key.Service] = append(texts[key.Service], fmt.Sprintf("%s in cluster %s has %s %d times", o.address, key.Cluster, what, o.count))
		since[key.Service] = wait.Earliest(since[key.Service], o.since)
	}
	for _, name := range slices.SortedFunc(maps.Keys(texts), catalog.ServiceName.Compare) {
		slices.Sort(texts[name])
		out = append(out, feature.Problem{
			Code:     codeEndpointFlapping,
			Affects:  feature.OfService(name),
			Expected: "its endpoints stay up",
			Found:    "the endpoint " + brief.List(texts[name], feature.MaxListed),
			Action: "read the log of the program at that address, and look for crashes, a lack of memory, or a health check that is too " +
				"strict; see its state: federator endpoints " + name.String(),
			Since: since[name],
		})
	}
	return out
}

// wasSwitchedSince reports whether an operator has switched the primary of a service, which makes its servers fail their checks in turn.
func wasSwitchedSince(facts *feature.Facts, name catalog.ServiceName, since time.Time) bool {
	return slices.ContainsFunc(facts.Services, func(s *catalog.Service) bool {
		return s.Name == name && s.Primary != nil && s.Primary.Rehearsed.After(since)
	})
}
