package failback

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
)

// A region flaps if this replica has lost it flapLimit times within flapWindow.
const (
	flapLimit  = 3
	flapWindow = 10 * time.Minute
)

// flapCounter remembers when this replica has lost each region.
type flapCounter struct {
	mu sync.Mutex
	// reached has the regions that were reachable at the last step.
	reached map[string]bool
	lost    map[string][]time.Time
}

func (c *flapCounter) follow(ctx context.Context, cat *catalog.Catalog) error {
	watch := cat.Watch()
	defer watch.Close()
	feature.Loop(ctx, feature.ErrorLog{}, func(context.Context) (feature.Next, error) {
		c.step(cat.Conditions(), time.Now())
		return feature.Next{Objects: watch}, nil
	})
	return nil
}

// step counts the regions that were reachable, and no longer are. The isolation of this region counts against itself.
func (c *flapCounter) step(cond *catalog.Conditions, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	reached, lost := map[string]bool{}, map[string][]time.Time{}
	for region, reach := range cond.Reach {
		lost[region] = slices.DeleteFunc(c.lost[region], func(t time.Time) bool { return now.Sub(t) > flapWindow })
		isOwn := region == cond.Region
		switch {
		case cond.CutOff != "" || !isOwn && isLocalFault(cond):
		case isOwn && isLocalFault(cond), reach >= catalog.ControlPlaneLost, !hasPath(cond, region):
			if c.reached[region] {
				lost[region] = append(lost[region], now)
			}
		default:
			reached[region] = reach == catalog.Reachable || c.reached[region] // a silent region is not lost yet
		}
	}
	c.reached, c.lost = reached, lost
}

// outages returns when each region was lost.
func (c *flapCounter) outages() map[string][]time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := maps.Clone(c.lost)
	for region, times := range out {
		out[region] = slices.Clone(times)
	}
	return out
}
