package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/limits"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/peering/enroll"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/requests"
)

func mustWrite(t *testbed, a *agent, cmd state.Command) {
	t.Helper()
	if err := a.region.Write(t.Context(), cmd); err != nil {
		t.Fatal(err)
	}
}

// reportsLimit reports whether check finds a resource at its limit.
func reportsLimit(t *testbed, a *agent, subject string) bool {
	t.Helper()
	answer, err := a.operatorServer().Check(t.Context(), &pb.CheckRequest{})
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range answer.GetProblems() {
		if p.GetCode() == "limit-reached" && p.GetSubject() == subject {
			return true
		}
	}
	return false
}

// A federation has more regions and policies than the limits allow, as an earlier release could store them. New regions and
// policies must be refused. Replicas can still join, and existing policies can be changed and deleted.
func TestLimitsRefuseOnlyGrowth(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west := startFirstReplica(t, "us-west", "a", noServices)
		for i := range limits.MaxRegions {
			mustWrite(t, west, &state.RegisterRegion{Region: fmt.Sprint("region-", i), Founder: strings.Repeat("0", 64)})
		}
		stored := &state.MergeObjects{}
		for i := range limits.Objects(limits.MaxRegions).Max + 1 {
			stored.Objects = append(stored.Objects, catalog.Object{
				ObjectKey: catalog.ObjectKey{Kind: catalog.KindPolicy, Name: fmt.Sprint("shop/s", i)},
				Version:   catalog.ObjectVersion{Generation: 1, Region: "us-west"}, Spec: []byte("{}"),
			})
		}
		mustWrite(t, west, stored)
		await.True(t, waitTimeout, "the catalog has every policy", func() bool {
			return len(slices.Collect(west.catalog.Conditions().Policies.Keys())) == len(stored.Objects)
		})
		if !reportsLimit(t, west, "regions of the federation") || !reportsLimit(t, west, "routes and policies of the federation") {
			t.Error("check does not report both limits")
		}

		ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
		defer cancel()
		invitation := west.joinToken(t)
		_, err := Join(ctx, JoinOptions{Place: newPlace(t, "eu-central", "a"), Token: invitation, Progress: func(string) {}})
		if !errors.Is(err, enroll.ErrLimit) || !strings.Contains(err.Error(), "at most 120 regions in a federation") {
			t.Errorf("a new region got %v, want the limit of regions", err)
		}
		if _, err := Join(ctx, JoinOptions{Place: newPlace(t, "us-west", "b"), Token: invitation, Progress: func(string) {}}); err != nil {
			t.Errorf("a replica of an existing cluster cannot join with the same token: %v", err)
		}

		added := &state.PutObject{ObjectKey: catalog.ObjectKey{Kind: catalog.KindPolicy, Name: "shop/new"}, Spec: []byte("{}")}
		if err := west.region.Write(ctx, added); !errors.Is(err, limits.ErrReached) {
			t.Errorf("a new policy got %v, want the limit", err)
		}
		mustWrite(t, west, &state.PutObject{ObjectKey: stored.Objects[0].ObjectKey, Spec: []byte("{}")})
		mustWrite(t, west, &state.PutObject{ObjectKey: stored.Objects[1].ObjectKey, Deleted: true})
	})
}

// Another region has nearly all endpoints that the federation may have. An applied service may reach the limit but not exceed
// it. Beyond the limit, a service may still shrink.
func TestApplyingServicesStopsAtTheLimitOfEndpoints(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		west := startFirstReplica(t, "us-west", "a", noServices)
		applyEndpoints := func(endpoints int) error {
			document := "services:\n  - name: shop/checkout\n    ports: [{name: http, port: 80}]\n    endpoints:\n"
			for i := range endpoints {
				document += fmt.Sprintf("      - {address: 127.0.0.%d}\n", i+1)
			}
			_, err := west.objects().Apply(t.Context(), requests.Services(document))
			return err
		}
		// importEndpoints replaces the copy of the region eu with one that has so many endpoints, in sets of up to 10,000. eu is not in
		// the registry, so they count toward the limit without being merged into services.
		importEndpoints := func(seq uint64, endpoints int) {
			set := &catalog.EndpointSet{
				SetKey:    catalog.SetKey{Cluster: "eu-1", Service: catalog.ServiceName{Namespace: "shop", Name: fmt.Sprint("s", seq)}},
				Endpoints: make([]catalog.Endpoint, 10_000),
			}
			snapshot := catalog.Snapshot{Region: "eu", Version: catalog.Version{Epoch: 1, Seq: seq}}
			for ; endpoints > 0; endpoints -= len(set.Endpoints) {
				next := *set
				next.Service.Namespace = fmt.Sprint("n", endpoints)
				next.Endpoints = set.Endpoints[:min(endpoints, len(set.Endpoints))]
				snapshot.Records = append(snapshot.Records, catalog.Record{Set: &next})
			}
			if err := west.catalog.Reset(snapshot, time.Now()); err != nil {
				t.Fatal(err)
			}
		}
		const firstSeq, secondSeq = 1, 2
		importEndpoints(firstSeq, limits.MaxEndpoints-3) // leaves room for three endpoints
		if err := applyEndpoints(4); rpc.Reason(err) != "LIMIT_REACHED" || !strings.Contains(err.Error(), "at most 1,200,000 endpoints") {
			t.Errorf("one endpoint too many got %v, want the limit", err)
		}
		if err := applyEndpoints(3); err != nil {
			t.Errorf("the last endpoints were refused: %v", err)
		}

		// The other region alone now exceeds the limit. The local service shrinks from three endpoints to two.
		importEndpoints(secondSeq, limits.MaxEndpoints+100)
		if err := applyEndpoints(2); err != nil {
			t.Errorf("a smaller service was refused beyond the limit: %v", err)
		}
	})
}
