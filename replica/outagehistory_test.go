package replica

import (
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/problem"
	"github.com/federator/federator/signals/health"
)

// Nobody asks the replicas for their health. The history must have the loss when it happened, whenever their checks are due.
func TestHistoryHasTheLossOfARegionAtOnce(t *testing.T) {
	simulate(t, []int{1, 1, 1}, func(f *simFederation) {
		witness, lost := f.node(1, 1), f.node(3, 1)
		losses := func(n *simNode, since time.Time) []health.Episode {
			return lists.Filter(n.health.History(), func(e health.Episode) bool {
				return slices.Contains(problem.LostRegion.Codes, e.Problem.GetCode()) && !e.Opened.Before(since)
			})
		}
		await := func(isReachable bool) {
			for (witness.catalog.Conditions().Reach["r3"] == catalog.Reachable) != isReachable {
				f.wait(100 * time.Millisecond)
			}
			f.wait(300 * time.Millisecond)
		}
		crashed := time.Now()
		f.crash(lost)
		await(false)
		found := losses(witness, crashed)
		if len(found) == 0 || found[0].Problem.GetSubject() != "region r3" || found[0].Problem.GetAction() == "" {
			f.t.Fatalf("expected the loss of r3 with advice, found %v", found)
		}
		f.start(lost)
		await(true)
		if found := losses(witness, crashed); slices.ContainsFunc(found, func(e health.Episode) bool { return e.Cleared.IsZero() }) {
			f.t.Errorf("expected the return of r3, found %v", found)
		}
		if found := losses(lost, crashed); len(found) > 0 {
			f.t.Errorf("expected a replica that starts to record no loss, found %v", found)
		}
	})
}
