package replica

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/authorship"
	"github.com/federator/federator/federation/objects"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/host/sockets"
	"github.com/federator/federator/peering/token"
	"github.com/federator/federator/replica/kubecluster"
	"github.com/federator/federator/replica/objectsync"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

// putPolicy stores a ResolutionPolicy as the controller of a Kubernetes cluster does.
func putPolicy(ctx context.Context, r *Replica, origin catalog.PolicyOrigin, p *catalog.ClusterPolicy, seen catalog.ObjectVersion) error {
	return kubecluster.ObjectStore{Members: r.members, Region: r.region}.PutObject(ctx, origin.Key(), must.Get(json.Marshal(p)), seen)
}

// The region stores policies and routes from its own Kubernetes cluster, and from a cluster gone-1 that it does not have.
// RetirePolicies must delete the objects of gone-1, of every kind, and keep the rest.
func TestPoliciesOfRemovedClusterAreDeleted(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		a := startFirstReplica(t, "west", "west-0", noServices)
		ctx, cancel := context.WithTimeout(t.Context(), longTimeout)
		defer cancel()
		ownCluster := catalog.PolicyOrigin{Cluster: a.info.Replica.Cluster, Namespace: "shop", Name: "mine"}
		removedCluster := catalog.PolicyOrigin{Cluster: "gone-1", Namespace: "shop", Name: "old"}
		policy := &catalog.ClusterPolicy{Service: "checkout", CreatedAt: time.Now()}
		for _, origin := range []catalog.PolicyOrigin{ownCluster, removedCluster} {
			if err := putPolicy(ctx, a.Replica, origin, policy, catalog.ObjectVersion{}); err != nil {
				t.Fatal(err)
			}
		}

		// Each of the two clusters also gets one object of each of these other kinds. The last is one that the leader keeps.
		var otherKinds []catalog.ObjectKey
		for _, kind := range []catalog.ObjectKind{"clusterhttproute", "clusterreferencegrant", "clustertrafficpolicy",
			catalog.KindClusterAccessPolicy, catalog.KindClusterMTLS} {
			for _, origin := range []catalog.PolicyOrigin{removedCluster, ownCluster} {
				otherKinds = append(otherKinds, catalog.ObjectKey{Kind: kind, Name: origin.String()})
				if err := a.region.Write(ctx, &state.PutObject{ObjectKey: otherKinds[len(otherKinds)-1], Spec: []byte("{}")}); err != nil {
					t.Fatal(err)
				}
			}
		}
		await.True(t, waitTimeout, "the other kinds are known", func() bool { return a.catalog.Object(otherKinds[len(otherKinds)-1]) != nil })
		await.True(t, waitTimeout, "the catalog ignores the policy of the removed cluster", func() bool {
			s := a.catalog.ClusterPolicies()
			if len(s) == 1 && s[0].PolicyOrigin == ownCluster {
				return true // the leader's periodic task has already deleted the policy of gone-1
			}
			// StandsForeign marks a policy whose cluster does not belong to the region that wrote it.
			return len(s) == 2 && s[0].PolicyOrigin == removedCluster && s[0].Standing == catalog.StandsForeign &&
				s[1].Standing == catalog.StandsInForce
		})
		// Concurrent passes list objects that another pass deletes first, and must continue with the rest.
		reconciler := &objects.Reconciler{Members: a.members, Region: a.region, Log: a.log}
		var passes errgroup.Group
		for range 3 {
			passes.Go(func() error { return reconciler.RetirePolicies(ctx) })
		}
		if err := passes.Wait(); err != nil {
			t.Fatal(err)
		}
		await.True(t, waitTimeout, "only the objects of the removed cluster are deleted", func() bool {
			s := a.catalog.ClusterPolicies()
			wrong := func(key catalog.ObjectKey) bool {
				o := a.catalog.Object(key)
				deleted := o == nil || o.Deleted
				wantDeleted := key.Name == removedCluster.String()
				return deleted != wantDeleted
			}
			return len(s) == 1 && s[0].PolicyOrigin == ownCluster && !slices.ContainsFunc(otherKinds, wrong)
		})
	})
}

// The registry still assigns a deleted cluster to its region, so its policy would otherwise stay in force.
func TestPoliciesOfDeletedClusterAreDeleted(t *testing.T) {
	simulate(t, []int{1}, func(f *simFederation) {
		first := f.node(1, 1)
		second := f.newNode(first.home)
		second.place.Cluster = "r1-2"
		ctx, cancel := commandContext()
		defer cancel()
		created := must.Get(first.operatorServer().CreateToken(ctx, &pb.CreateTokenRequest{}))
		host := f.t.network.Host(second.addr)
		must.Get(Join(sockets.With(ctx, host), JoinOptions{Place: second.place, Token: must.Get(token.Parse(created.GetToken()))}))
		host.Kill()

		origin := catalog.PolicyOrigin{Cluster: "r1-2", Namespace: "shop", Name: "web"}
		policy := &catalog.ClusterPolicy{Service: "web", CreatedAt: time.Now()}
		must.OK(t, putPolicy(ctx, first.Replica, origin, policy, catalog.ObjectVersion{}))
		expectInForce := func(want bool) {
			must.OK(t, f.retry(func() error {
				if _, inForce := first.catalog.Conditions().Policies.Lookup("shop/web"); inForce != want {
					return fmt.Errorf("the policy is in force: %t", inForce)
				}
				return nil
			}))
		}
		time.Sleep(3 * time.Second) // the leader's tasks have run
		expectInForce(true)
		must.Get(first.operatorServer().Leave(ctx, &pb.LeaveRequest{Name: second.place.Name}))
		must.OK(t, first.region.Write(ctx, &state.RemoveCluster{Cluster: "r1-2"}))
		expectInForce(false)
	})
}

// PutPolicy takes the version that its caller has seen. It refuses an outdated one, and otherwise writes the next generation.
func TestPutPolicyReplacesObservedVersion(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		a := startFirstReplica(t, "west", "west-0", noServices)
		ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
		defer cancel()
		origin := catalog.PolicyOrigin{Cluster: a.info.Replica.Cluster, Namespace: "shop", Name: "mine"}
		write := func(seen catalog.ObjectVersion, order ...string) error {
			return putPolicy(ctx, a.Replica, origin, &catalog.ClusterPolicy{
				Service:   "checkout",
				CreatedAt: time.Now(),
				Policy:    catalog.Policy{RegionOrder: order},
			}, seen)
		}
		storedVersion := func() (v catalog.ObjectVersion) {
			a.region.Read(func(s *state.State) {
				if o := s.Object(origin.Key()); o != nil {
					v = o.Version
				}
			})
			return v
		}
		if err := write(catalog.ObjectVersion{}, "one"); err != nil {
			t.Fatal(err)
		}
		first := storedVersion()
		if err := write(catalog.ObjectVersion{}, "by a writer that knows of none"); !errors.Is(err, objectsync.ErrConflict) {
			t.Errorf("expected a conflict, found %v", err)
		}

		// As if west had been restored from a backup, east holds a newer version of the policy that west once wrote.
		spec, err := json.Marshal(catalog.ClusterPolicy{Service: "checkout", CreatedAt: time.Now()})
		if err != nil {
			t.Fatal(err)
		}
		// Any generation above the local one would do.
		last := catalog.Object{
			ObjectKey: origin.Key(),
			Spec:      spec,
			Version:   catalog.ObjectVersion{Generation: first.Generation + 6, HLC: first.HLC + 1, Region: "west"},
			Actor:     "test",
		}
		ca, _ := a.keystore.Signer()
		if last, err = authorship.Sign(last, ca); err != nil { // another region's copy counts only with the writer's signature
			t.Fatal(err)
		}
		err = a.catalog.Reset(catalog.Snapshot{
			Region:  "east",
			Version: catalog.Version{Epoch: 1, Seq: 1},
			Records: []catalog.Record{{Object: &last}},
		}, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		seen := a.catalog.Object(origin.Key()).Version
		if seen != last.Version {
			t.Fatalf("expected to see %v, found %v", last.Version, seen)
		}
		if err := write(seen, "two"); err != nil {
			t.Fatal(err)
		}
		if now := storedVersion(); now.Generation != last.Version.Generation+1 {
			t.Errorf("expected the write to follow %v, found %v", last.Version, now)
		}
	})
}
