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

var codeEndpointFlapping = problem.Declare("endpoint-flapping", problem.Warning, "Some endpoints keep failing and coming back",
	"An endpoint [has failed or crashed, and come back](../operate/observe.md#find-the-endpoint-that-fails), twice within a minute or three "+
		"times within five.",
	problem.ServerFault)

// Examine implements [feature.Snapshot].
func (h *History) Examine(facts *feature.Facts) []feature.Examination {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.sweep(facts.Now)
	texts := map[catalog.ServiceName][]string{}
	since := map[catalog.ServiceName]time.Time{}
	for key, o := range h.outages {
		if !facts.Now.Before(o.flapsUntil) {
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
	e := feature.Examination{Name: "endpoints that flap", Area: feature.Services, Skipped: true}
	for _, name := range slices.SortedFunc(maps.Keys(texts), catalog.ServiceName.Compare) {
		slices.Sort(texts[name])
		e.Problems = append(e.Problems, feature.Problem{
			Severity: feature.Warning,
			Code:     codeEndpointFlapping,
			Subject:  "service " + name.String(),
			Affects:  feature.OfService(name),
			Expected: "its endpoints stay up",
			Found:    "the endpoint " + brief.List(texts[name], feature.MaxListed),
			Action: "read the log of the program at that address, and look for crashes, a lack of memory, or a health check that is too " +
				"strict; see its state: federator endpoints " + name.String(),
			Since: since[name],
		})
	}
	return []feature.Examination{e}
}
