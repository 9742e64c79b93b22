package federation

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/internal/kubecluster"
	"github.com/federator/federator/federation/internal/objects"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/test/await"
)

func intentsOf(a *agent) kubecluster.Intents {
	return kubecluster.Intents{Region: a.region, Members: a.members, Runner: a.drills, Catalog: a.catalog}
}

func TestPoliciesOfRemovedClusterAreDeleted(t *testing.T) {
	t.Parallel()
	a := startFirstReplica(t, "west", "west-0", "")
	ctx, cancel := context.WithTimeout(t.Context(), longTimeout)
	defer cancel()
	mine := catalog.PolicyOrigin{Cluster: a.info.Replica.Cluster, Namespace: "shop", Name: "mine"}
	gone := catalog.PolicyOrigin{Cluster: "gone-1", Namespace: "shop", Name: "old"}
	policy := &catalog.ClusterPolicy{Service: "checkout", CreatedAt: time.Now()}
	for _, origin := range []catalog.PolicyOrigin{mine, gone} {
		if err := intentsOf(a).PutPolicy(ctx, origin, policy, catalog.ObjectVersion{}); err != nil {
			t.Fatal(err)
		}
	}
	var others []catalog.ObjectKey
	for _, kind := range []catalog.ObjectKind{"clusterhttproute", "clusterreferencegrant", "clustertrafficpolicy", catalog.KindClusterAccessPolicy, catalog.KindClusterMTLS} {
		for _, origin := range []catalog.PolicyOrigin{mine, gone} {
			others = append(others, catalog.ObjectKey{Kind: kind, Name: origin.String()})
			if err := a.region.Write(ctx, &state.PutObject{ObjectKey: others[len(others)-1], Spec: []byte("{}")}); err != nil {
				t.Fatal(err)
			}
		}
	}
	await.True(t, patience, "the other kinds are known", func() bool { return a.catalog.Object(others[len(others)-1]) != nil })
	await.True(t, patience, "both are known, and one is of no cluster of the region", func() bool {
		s := a.catalog.ClusterPolicies()
		if len(s) == 1 && s[0].PolicyOrigin == mine {
			return true // the leader's own task has deleted the other, which was written before the kinds above
		}
		return len(s) == 2 && s[0].PolicyOrigin == gone && s[0].Standing == catalog.StandsForeign && s[1].Standing == catalog.StandsInForce
	})
	if err := (&objects.Reconciler{Members: a.members, Region: a.region, Log: a.log}).RetirePolicies(ctx); err != nil {
		t.Fatal(err)
	}
	await.True(t, patience, "only that one is deleted", func() bool {
		s := a.catalog.ClusterPolicies()
		wrong := func(key catalog.ObjectKey) bool {
			o := a.catalog.Object(key)
			return (o == nil || o.Deleted) != (key.Name == gone.String())
		}
		return len(s) == 1 && s[0].PolicyOrigin == mine && !slices.ContainsFunc(others, wrong)
	})
}

// PutPolicy takes the version that its caller has seen. It refuses an outdated one, and otherwise writes the next generation.
func TestPutPolicyReplacesObservedVersion(t *testing.T) {
	a := startFirstReplica(t, "west", "west-0", "")
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	origin := catalog.PolicyOrigin{Cluster: a.info.Replica.Cluster, Namespace: "shop", Name: "mine"}
	write := func(seen catalog.ObjectVersion, order ...string) error {
		return intentsOf(a).PutPolicy(ctx, origin, &catalog.ClusterPolicy{Service: "checkout", CreatedAt: time.Now(), Policy: catalog.Policy{RegionOrder: order}}, seen)
	}
	held := func() (v catalog.ObjectVersion) {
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
	first := held()
	if err := write(catalog.ObjectVersion{}, "by a writer that knows of none"); !errors.Is(err, state.ErrConflict) {
		t.Errorf("expected a conflict, found %v", err)
	}

	// The region was restored from a backup, and another still holds what it wrote last.
	spec, err := json.Marshal(catalog.ClusterPolicy{Service: "checkout", CreatedAt: time.Now()})
	if err != nil {
		t.Fatal(err)
	}
	// Any generation above the local one would do.
	last := catalog.Object{ObjectKey: origin.Key(), Spec: spec, Version: catalog.ObjectVersion{Generation: first.Generation + 6, HLC: first.HLC + 1, Region: "west"}, Actor: "test"}
	err = a.catalog.Reset(catalog.Snapshot{Region: "east", Version: catalog.Version{Epoch: 1, Seq: 1}, Records: []catalog.Record{{Object: &last}}}, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	seen := catalog.ObjectVersion{}
	for _, o := range intentsOf(a).Policies() {
		seen = o.Version
	}
	if seen != last.Version {
		t.Fatalf("expected to see %v, found %v", last.Version, seen)
	}
	if err := write(seen, "two"); err != nil {
		t.Fatal(err)
	}
	if now := held(); now.Generation != last.Version.Generation+1 {
		t.Errorf("expected the write to follow %v, found %v", last.Version, now)
	}
}
