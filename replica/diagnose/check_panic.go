package diagnose

import (
	"fmt"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/internal/wait"
)

var codeServiceInPanic = problem.Services.Declare("service-in-panic", problem.Warning, "Traffic goes to failing endpoints",
	problem.See("failover.md#panic"), problem.Has(problem.HurtsAsWarning), problem.Follows(problem.LostEndpoints),
	problem.ShowsAfter(15*time.Second))

// checkPanics reports services in panic mode: so few endpoints are healthy that clients are also sent to failing ones. A service
// without any healthy endpoint is left to [checkEndpoints].
func (v *View) checkPanics() (out []feature.Problem) {
	var causedByPartition []catalog.ServiceName
	var since time.Time
	for _, panicking := range v.Panics {
		available, total := 0, 0
		for _, b := range panicking.Service.Backends {
			for i, h := range b.Health {
				if b.Counts(i) {
					total++
				}
				if h.Available() {
					available++
				}
			}
		}
		if available == 0 {
			continue
		}
		if v.failsOnlyWhereUnreachable(panicking.Service) {
			causedByPartition = append(causedByPartition, panicking.Service.Name)
			since = wait.Earliest(since, panicking.Since)
			continue
		}
		name := panicking.Service.Name.String()
		out = append(out, feature.Problem{Code: codeServiceInPanic, Subject: "service " + name, Since: panicking.Since,
			Affects:  feature.OfService(panicking.Service.Name),
			Expected: "traffic only to healthy endpoints",
			Found:    fmt.Sprintf("panic mode: only %d of %d endpoints are available, so health is ignored and clients are also sent to endpoints that fail their check", available, total),
			Action:   "see which endpoints fail: federator endpoints " + name + "; if they fail on purpose, as the standbys of a primary do, remove panicThresholdPercent from policy " + panicking.Policy})
	}
	return append(out, partitionProblem(feature.Problem{Code: codeServiceInPanic, Expected: "traffic only to healthy endpoints",
		Found: "panic mode: too many endpoints in unreachable regions do not answer from here, so health is ignored and clients are also sent to those",
		Since: since,
	}, causedByPartition)...)
}
