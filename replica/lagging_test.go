package replica

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/failover/evacuation"
	"github.com/federator/federator/failover/rollout"
	"github.com/federator/federator/failover/rollout/rolloutrun"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/evacuationpb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/must"
	"github.com/federator/federator/test/support/requests"
	"github.com/federator/federator/test/support/suite"
)

// laggingFollower returns a follower of the first region, and a function that runs a command while that follower's disk needs longer
// than a forwarded command waits for it.
func (f *simFederation) laggingFollower() (*simNode, func(command func(context.Context) error)) {
	region := f.regions[0]
	follower := region.nodes[(slices.Index(region.nodes, region.leader())+1)%3]
	return follower, func(command func(context.Context) error) {
		f.wait(10 * time.Second)
		f.slowDisk(follower, 3200*time.Millisecond)
		must.OK(f.t, command(f.t.Context()))
		f.slowDisk(follower, 0)
	}
}

// The leader confirms a write before a follower with a slow disk has it. That follower must not answer from its older state.
// There is only one region, because the follower would also import the write from any other.
func TestWritesThroughALaggingReplicaShowTheirResult(t *testing.T) {
	simulate(t, []int{3}, func(f *simFederation) {
		follower, lagging := f.laggingFollower()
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
		lagging(func(ctx context.Context) error {
			store := follower.operatorServer().Store
			scope := &evacuationpb.Scope{Region: "r1", Cluster: store.Self.Cluster}
			request := &evacuationpb.StartRequest{Scope: scope, Percent: 100, Duration: durationpb.New(time.Minute)}
			info, err := (&evacuation.Service{Store: store}).Start(ctx, request)
			if err == nil && info.GetIgnored() == "" {
				f.t.Errorf("evacuate: expected that the service without other endpoints stays, found %v", info)
			}
			return err
		})
		lagging(func(ctx context.Context) error {
			const route = `{"parents": [{"service": {"namespace": "shop", "name": "absent"}}], "rules": [{}]}`
			answer, err := follower.objects().Apply(ctx, requests.Object("HTTPRoute", "shop/absent", route))
			if err == nil && len(answer.GetChanges()[0].GetWarnings()) == 0 {
				f.t.Errorf("apply: expected a warning about the route's missing service, found %v", answer)
			}
			return err
		})
		lagging(func(ctx context.Context) error {
			before := must.Get(follower.operatorServer().KeyringStatus(ctx, nil))
			after, err := follower.operatorServer().RotateKeyring(ctx, &pb.RotateKeyringRequest{})
			if err == nil && after.GetVersion() <= before.GetVersion() {
				f.t.Errorf("keyring rotate: expected a version after %d, found %v", before.GetVersion(), after)
			}
			return err
		})
	})
}

type backupStream struct {
	grpc.ServerStream
	ctx  context.Context
	file bytes.Buffer
}

func (s *backupStream) Context() context.Context { return s.ctx }

func (s *backupStream) Send(part *pb.BackupResponse) error {
	s.file.Write(part.GetData())
	return nil
}

func TestBackupOfALaggingReplicaHasEveryAcknowledgedWrite(t *testing.T) {
	simulate(t, []int{3}, func(f *simFederation) {
		follower, lagging := f.laggingFollower()
		lagging(func(ctx context.Context) error {
			written := must.Get(f.regions[0].leader().operatorServer().Store.Note(ctx, "test", "a write", ""))
			stream := &backupStream{ctx: ctx}
			request := &pb.BackupRequest{Recipients: []string{f.recoveryKey.Recipient()}}
			must.OK(f.t, follower.operatorServer().Backup(request, stream))
			manifest, _, err := VerifyBackup(&stream.file, f.recoveryKey.Secret())
			if err == nil && manifest.Index < written.Index {
				f.t.Errorf("expected the log up to %d, found it up to %d", written.Index, manifest.Index)
			}
			return err
		})
	})
}

func TestRegionDeleteThroughALaggingReplicaShowsTheRemoval(t *testing.T) {
	suite.Full.Require(t)
	simulate(t, []int{3, 1}, func(f *simFederation) {
		f.loseRegion(f.regions[1])
		follower, lagging := f.laggingFollower()
		lagging(func(ctx context.Context) error {
			answer, err := follower.operatorServer().RemoveRegion(ctx, &pb.RemoveRegionRequest{Region: "r2"})
			if err == nil && !answer.GetRegion().GetRemoved() {
				f.t.Errorf("expected a removed region, found %v", answer)
			}
			return err
		})
	})
}
