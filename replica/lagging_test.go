package replica

import (
	"context"
	"encoding/json"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/failover/rollout"
	"github.com/federator/federator/failover/rollout/rolloutrun"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/suite"
)

// The leader confirms a write before a follower with a slow disk has it. That follower must not answer from its older state.
// There is only one region, because the follower would also import the write from any other.
func TestWritesThroughALaggingReplicaShowTheirResult(t *testing.T) {
	suite.Long.Require(t)
	simulate(t, []int{3}, func(f *simFederation) {
		region := f.regions[0]
		follower := region.nodes[(slices.Index(region.nodes, region.leader())+1)%3]
		// lagging runs a command while the follower's disk needs longer than a forwarded command waits for it.
		lagging := func(command func(context.Context) error) {
			f.wait(10 * time.Second)
			f.slowDisk(follower, 3200*time.Millisecond)
			must.OK(f.t, command(f.t.Context()))
			f.slowDisk(follower, 0)
		}
		meta := state.Meta{Actor: "tester"}
		var started *canary.View
		lagging(func(ctx context.Context) error {
			spec := canary.Spec{Strategy: canary.Strategy{Service: "api", To: "api-v2"}}
			plan, err := follower.rollouts.Start(ctx, meta, rolloutrun.Request{Namespace: "shop", Spec: spec})
			if err == nil {
				started = plan.Existing
			}
			return err
		})
		if started == nil {
			f.t.Fatal("rollout start: expected the rollout, found none")
		}
		lagging(func(ctx context.Context) error {
			v, err := follower.rollouts.Do(ctx, meta, started.ID, rollout.Command{Verb: rollout.Abort})
			if err == nil && !v.State.Ended() {
				f.t.Errorf("rollout abort: expected the end of the rollout, found it %s", v.State)
			}
			return err
		})
		lagging(func(ctx context.Context) error {
			drill := drillFor(&agent{Replica: follower.Replica}, "lagging", "r1", time.Minute)
			drill.Forced = true
			_, err := follower.operatorServer().StartDrill(ctx, &pb.StartDrillRequest{Spec: must.Get(json.Marshal(drill))})
			return err
		})
		lagging(func(ctx context.Context) error {
			info, err := follower.operatorServer().StopDrill(ctx, &pb.StopDrillRequest{})
			if err == nil && info.GetOutcome() != string(catalog.OutcomeStopped) {
				f.t.Errorf("drill stop: expected a stopped drill, found %v", info)
			}
			return err
		})
	})
}
