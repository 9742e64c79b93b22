package replica

import (
	"bytes"
	"context"
	"encoding/json"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/await"
)

// Every replica must rank the regions for a client in us-west by the round-trip times (distances) that us-west has published.
// Here all of them are about zero, so the test publishes its own values, in both orders.
func TestResolveRanksByClientRegionDistances(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		t.delay = func(_, _ netip.Addr) time.Duration { return 100 * time.Microsecond } // a distance of zero counts as unknown
		west := startFirstReplica(t, "us-west", "a", writeServices(t, "127.0.0.11"))
		eu := west.admit(t, "eu-central", "a", writeServices(t, "127.0.0.21"))
		asia := west.admit(t, "asia-east", "a", writeServices(t, "127.0.0.31"))
		all := []*agent{west, eu, asia}
		for _, a := range all {
			await.True(t, longTimeout, a.info.Replica.Region+" has each region's distances to the two other regions", func() bool {
				complete := func(o *catalog.Object) bool { return len(o.Distances()) == 2 }
				return len(slices.DeleteFunc(a.catalog.Objects(), func(o *catalog.Object) bool { return !complete(o) })) == 3
			})
		}
		for _, order := range [][]string{{"eu-central", "asia-east"}, {"asia-east", "eu-central"}} {
			want := append([]string{"us-west"}, order...)
			await.True(t, waitTimeout, "every replica sends clients of us-west on to "+order[0], func() bool {
				publishDistances(t, west, order) // again, if the leader was just writing its last measurements
				return !slices.ContainsFunc(all, func(a *agent) bool { return !slices.Equal(ranked(a, "us-west"), want) })
			})
		}
	})
}

// publishDistances publishes round-trip times of 0.5 ms, 1 ms and so on from the agent's region to the regions in order, unless
// they are published already. The leader may at once correct a time that is more than 2 ms above its measurement.
func publishDistances(t *testbed, a *agent, order []string) {
	t.Helper()
	d := catalog.Distances{RTT: map[string]catalog.Duration{}}
	for i, region := range order {
		d.RTT[region] = catalog.Duration((i + 1) * int(500*time.Microsecond))
	}
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	key := catalog.ObjectKey{Kind: catalog.KindDistances, Name: a.info.Replica.Region}
	spec, err := json.Marshal(d)
	if err != nil {
		t.Fatal(err)
	}
	if o := a.catalog.Object(key); o != nil && bytes.Equal(o.Spec, spec) {
		return
	}
	if _, err := a.region.Propose(ctx, a.region.Meta(), &state.PutObject{ObjectKey: key, Spec: spec}); err != nil {
		t.Fatal(err)
	}
}

// ranked returns the regions to which a replica sends the clients of a region, in priority order.
func ranked(a *agent, from string) (regions []string) {
	answer, err := a.operatorServer().Resolve(context.Background(), &pb.ResolveRequest{Service: "shop/checkout", From: from})
	if err != nil {
		return nil
	}
	for _, p := range answer.GetPriorities() {
		for _, l := range p.GetLocalities() {
			regions = append(regions, l.GetRegion())
		}
	}
	return regions
}
