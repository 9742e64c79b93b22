package replica

import (
	"encoding/json"
	"errors"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/maintenance"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/api/regionpb"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/token"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

// These tests prove that a removed region or cluster keeps no access, and leaves nothing in force for the next of its name.

func (a *agent) removeRegion(t *testbed, name string) {
	t.Helper()
	await.Until(t, 2*waitTimeout, "the removal", func() error {
		_, err := a.authority.Remove(t.Context(), name, "tester", "test", withForce)
		return err
	})
}

func TestRemovalOfARegionEndsItsCertificates(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west, _ := initAt(t, time.Now())
		east := west.admit(t, "east", "a", noServices)
		awaitRotationsDone(t, west, east)
		oldRoot, gossipKey := west.root(), west.keystore.Keyring().Version
		ada := createOperator(t, west.localOperator(t), "ada")
		join := newJoinToken(t, west.localOperator(t))
		east.putObject(t, policyKey("kept"), `{}`, west)

		// The certificate of this workload runs out within seconds, and its renewal has the next root in its bundle.
		ca, _ := west.keystore.Signer()
		request := identity.WorkloadRequest{Namespace: "shop", ServiceAccount: "web", PublicKey: must.Get(identity.NewKey()).Public()}
		west.rotator.HandOutSVID("shop/web", must.Get(ca.LimitWorkloads(10*time.Second).SignWorkload(request, time.Now())))
		west.removeRegion(t, "east")
		west.awaitRemedy(t, "removed-region-trusted", "--without-workloads")
		ours, theirs := west.svid(t, "web").GetChain(), east.svid(t, "web").GetChain()

		await.True(t, longTimeout, "the bundle refuses the removed region", func() bool { return verifyWithBundle(t, west, theirs) != nil })
		if err := verifyWithBundle(t, west, ours); err != nil {
			t.Errorf("expected a member's certificate under the old root to stay valid, found %v", err)
		}
		if !west.verifier.Lineage().Leads([]identity.KeyID{oldRoot}, west.root()) {
			t.Error("the pin of the old root no longer works")
		}
		west.awaitProblemText(t, "the old root has left the bundle")
		connectOperator(t, ada, west)
		joinWith(t, join, "west", "b")
		if west.catalog.Object(policyKey("kept")) == nil {
			t.Error("the removed region's policy is gone")
		}
		await.True(t, waitTimeout, "the gossip key is replaced", func() bool { return west.keystore.Keyring().Version > gossipKey })
	})
}

// leaveBehind writes an evacuation of the scope and a maintenance in the cluster, and returns their keys.
func (a *agent) leaveBehind(t *testbed, scope catalog.Scope, cluster string, others ...*agent) []catalog.ObjectKey {
	t.Helper()
	hold := catalog.Shape{Hold: catalog.Duration(time.Hour)}
	evacuation := catalog.ScopedEvacuation{Scope: scope, Target: 500_000, Shape: hold, Started: time.Now(), Since: time.Now()}
	keys := []catalog.ObjectKey{scope.Key(catalog.KindScopedEvacuation), {Kind: maintenance.StoredAs, Name: "in-" + cluster}}
	for i, spec := range []any{evacuation, maintenance.Spec{Endpoint: "10.0.0.1", Cluster: cluster, Reason: "repair"}} {
		a.putObject(t, keys[i], string(must.Get(json.Marshal(spec))), others...)
	}
	return keys
}

func (a *agent) expectDeleted(t *testbed, want bool, keys []catalog.ObjectKey) {
	t.Helper()
	for _, key := range keys {
		if deleted := a.storedObject(key).Deleted; deleted != want {
			t.Errorf("%s: deleted is %t, want %t", key, deleted, want)
		}
	}
}

func TestClusterDeleteLeavesNothingForTheNextCluster(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west, _ := initAt(t, time.Now())
		operator := west.localOperator(t)
		p := newPlace(t, "west", "b")
		p.Cluster = "old"
		west.join(t, p)
		createFor := func(cluster string) enroll.MachineAttempt {
			request := &pb.CreateMachineTokenRequest{
				Workload: "shop/db", Services: []string{"shop/db"}, Cidrs: []string{"10.0.0.0/8"}, Cluster: cluster, Machines: 5,
			}
			created := must.Get(token.Parse(must.Get(operator.CreateMachineToken(t.Context(), request)).GetToken()))
			return enroll.MachineAttempt{TokenID: created.ID, Secret: created.Secret, Key: identity.KeyID{1}}
		}
		own := west.info.Replica.Cluster
		machine, otherMachine := createFor("old"), createFor(own)
		join := must.Get(token.Parse(must.Get(operator.CreateToken(t.Context(), &pb.CreateTokenRequest{Cluster: "old"})).GetToken()))
		otherJoin := newJoinToken(t, operator)
		gone := west.leaveBehind(t, catalog.Scope{Region: "west", Cluster: "old"}, "old")
		kept := west.leaveBehind(t, catalog.Scope{Region: "west"}, own)
		must.Get(operator.Leave(t.Context(), &pb.LeaveRequest{Name: "b"}))

		conn := west.localConn(t)
		clusters := regionpb.NewClustersClient(conn)
		must.Get(clusters.Delete(t.Context(), &regionpb.DeleteClusterRequest{Cluster: "old", DryRun: true}))
		west.expectDeleted(t, false, gone)
		must.Get(clusters.Delete(t.Context(), &regionpb.DeleteClusterRequest{Cluster: "old"}))

		west.expectDeleted(t, true, gone)
		west.expectDeleted(t, false, kept)
		expectMachineTokenRevoked(t, west, machine)
		p = newPlace(t, "west", "next")
		p.Cluster = "old"
		if _, err := Join(t.Context(), JoinOptions{Place: p, Token: join}); !errors.Is(err, enroll.ErrUnknownToken) {
			t.Errorf("expected the join token to be revoked, found %v", err)
		}
		must.Get(west.workloads.MachineSVID(t.Context(), otherMachine))
		joinWith(t, otherJoin, "west", "c")
	})
}

func TestRegionDeleteLeavesNothingForTheNextRegion(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west, _ := initAt(t, time.Now())
		east := west.admit(t, "east", "a", noServices)
		machine := redeemMachine(t, east.localOperator(t), east)
		gone := east.leaveBehind(t, catalog.Scope{Region: "east"}, east.info.Replica.Cluster, west)
		gone = append(gone, catalog.ObjectKey{Kind: catalog.KindEvacuation, Name: "east"})
		whole := catalog.RegionEvacuation{Region: "east", Started: time.Now(), Duration: catalog.Duration(time.Hour)}
		west.putObject(t, gone[2], string(must.Get(json.Marshal(whole))))
		kept := west.leaveBehind(t, catalog.Scope{Region: "west"}, west.info.Replica.Cluster)
		_ = east.stop()

		west.removeRegion(t, "east")
		west.expectDeleted(t, true, gone)
		west.expectDeleted(t, false, kept)
		awaitRotationsDone(t, west)
		east = west.admit(t, "east", "a", noServices)
		awaitExchange(t, west, east)
		expectMachineTokenRevoked(t, east, machine)
	})
}
