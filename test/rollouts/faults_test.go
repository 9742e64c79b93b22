//go:build e2e

package rollouts

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/must"
)

const stable, next = "checkout", "checkout-v2"

var regions = []string{"west", "east", "south"}

// lab has three regions of one replica. Rollouts start in west.
type lab struct {
	*world.World
	calls *calls
	// id is that of the latest rollout.
	id string
}

func newLab(t *testing.T) *lab {
	l := &lab{World: world.New(t, regions...), calls: &calls{reached: map[string][]string{}}}
	l.Patience = 3 * time.Minute
	l.Grow(1, regions...)
	for _, region := range regions {
		l.deploy(region)
	}
	l.reach([]string{stable}, regions...)
	return l
}

// start starts a rollout that stays at 50 % until it is promoted or fails.
func (l *lab) start() {
	l.Helper()
	var status canary.Status
	must.OK(l, json.Unmarshal([]byte(l.Admin("west", "rollout", "start", "shop/checkout", "--to", next, "--steps", "50,100", "--interval", "1h", "-o", "json")), &status))
	l.id = status.ID
	l.expect(canary.Running, 50, regions...)
}

// expect waits until regions show a state and a share, and their clients act accordingly.
func (l *lab) expect(state canary.State, percent int32, regions ...string) {
	l.Helper()
	for _, region := range regions {
		l.Await(fmt.Sprintf("the rollout to be %s at %d %% in %s", state, percent, region), func() error {
			var status canary.Status
			result := l.Replicas(region)[0].CLI("rollout", "status", l.id, "-o", "json")
			if json.Unmarshal([]byte(result.Out), &status) != nil || status.State != state || status.Percents[region] != percent {
				return errors.New(result.Out + result.Err)
			}
			return nil
		})
	}
	l.reach(map[int32][]string{0: {stable}, 50: {stable, next}, 100: {next}}[percent], regions...)
	l.Logf("%v: %s at %d %%", regions, state, percent)
}

// reach waits until 50 new calls in a row from each region reach exactly these versions.
func (l *lab) reach(versions []string, regions ...string) {
	l.Helper()
	for _, region := range regions {
		before := len(l.calls.since(region, 0))
		l.Await(fmt.Sprint("the client of ", region, " to reach ", versions), func() error {
			all := l.calls.since(region, before)
			found := slices.Compact(slices.Sorted(slices.Values(all[max(0, len(all)-50):])))
			if len(all) < 50 || !slices.Equal(found, versions) {
				return fmt.Errorf("found %v after %d calls", found, len(all))
			}
			return nil
		})
	}
}

func TestNoRegionEndsOnAVersionThatAnotherRolledBack(t *testing.T) {
	l := newLab(t)
	west := l.Replicas("west")[0]

	t.Log("the starting region dies, and the others roll back without it")
	l.start()
	west.Kill()
	l.expect(canary.Paused, 50, "east", "south")
	l.calls.fail("south")
	l.expect(canary.RolledBack, 0, "east", "south")
	west.Start()
	l.expect(canary.RolledBack, 0, regions...)

	t.Log("a region that is cut off rolls back alone, and wins against a promotion")
	l.calls.fail("")
	l.start()
	must.OK(l, l.Net.Isolate("south"))
	west.Kill()
	l.expect(canary.Paused, 50, "east", "south")
	l.calls.fail("south")
	l.expect(canary.RolledBack, 0, "south")
	l.Admin("east", "rollout", "promote", "--full", "--without", "west")
	west.Start()
	l.expect(canary.Paused, 50, "west", "east")
	must.OK(l, l.Net.Heal())
	l.expect(canary.RolledBack, 0, regions...)

	t.Log("an operator finishes without the starting region, which follows when it returns")
	l.calls.fail("")
	l.start()
	west.Kill()
	l.Admin("east", "rollout", "promote", "--full", "--without", "west")
	l.expect(canary.Finished, 100, "east", "south")
	west.Start()
	l.expect(canary.Finished, 100, regions...)
}
