package replica

import (
	"encoding/json"
	"fmt"
	"maps"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/internal/api/evacuationpb"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

// percentByRegion is where the clients of a region are sent.
type percentByRegion map[string]uint32

// awaitShares waits until every replica sends the clients in eu-central to shop/checkout as expected.
func (fed threeRegions) awaitShares(t *testbed, what string, want percentByRegion) {
	t.Helper()
	for _, a := range fed.all() {
		await.Until(t, waitTimeout, a.info.Replica.Region+": "+what, func() error {
			in := locality.Input{
				Service:    a.catalog.Service(catalog.ServiceName{Namespace: "shop", Name: "checkout"}),
				Conditions: a.catalog.Conditions(),
				Client:     catalog.Locality{Region: "eu-central"},
			}
			shares := percentByRegion{}
			for _, priority := range locality.Resolve(in).Priorities {
				for _, l := range priority.Localities {
					if l.Weight > 0 {
						shares[l.Region] += l.Weight / 10_000 // from parts per million
					}
				}
			}
			if !maps.Equal(shares, want) {
				return fmt.Errorf("got %v, want %v", shares, want)
			}
			return nil
		})
	}
}

func checkoutPolicy(extraFields string) string {
	return "{apiVersion: federator.dev/v1alpha1, kind: ResolutionPolicy, metadata: {namespace: shop, name: checkout}, " +
		"spec: {service: checkout, regionOrder: [us-west, asia-east]" + extraFields + "}}"
}

// Each region has one endpoint of shop/checkout, in zone a. The steps move the traffic of eu-central's clients to us-west,
// which the policy ranks first, and back.
func TestEvacuationAndFailbackInThreeRegions(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		fed := newThreeRegions(t)
		newSocketClient(t, fed.west).apply(checkoutPolicy(""))
		fed.awaitShares(t, "the clients stay in their region", percentByRegion{"eu-central": 100})
		t.step("scoped evacuation", fed.scopedEvacuation)
		t.step("failback", fed.failback)
	})
}

// scopedEvacuation evacuates a percentage of a zone and of a region.
func (fed threeRegions) scopedEvacuation(t *testbed) {
	ctx := t.Context()
	conn := newSocketClient(t, fed.asia).conn
	client := evacuationpb.NewEvacuationsClient(conn)
	request := func(scope *evacuationpb.Scope, percent uint32) *evacuationpb.StartRequest {
		return &evacuationpb.StartRequest{Scope: scope, Percent: percent, Duration: durationpb.New(time.Hour)}
	}
	zone, region := &evacuationpb.Scope{Region: "eu-central", Zone: "a"}, &evacuationpb.Scope{Region: "eu-central"}
	for want, requests := range map[codes.Code][]*evacuationpb.StartRequest{
		codes.NotFound: {
			request(&evacuationpb.Scope{Region: "eu-central", Zone: "typo"}, 100),
			request(&evacuationpb.Scope{Region: "eu-central", Cluster: "typo"}, 100),
			request(&evacuationpb.Scope{Region: "eu-central", Service: "shop/typo"}, 100),
		},
		codes.InvalidArgument: {
			request(zone, 0), request(zone, 101),
			{Scope: zone, Percent: 100, Duration: durationpb.New(time.Minute), Ramp: durationpb.New(time.Hour)},
			{Scope: zone, Percent: 100, Duration: durationpb.New(time.Minute), Return: durationpb.New(-time.Hour)},
		},
	} {
		for _, r := range requests {
			if _, err := client.Start(ctx, r); status.Code(err) != want {
				t.Errorf("%v: got %v, want %s", r, err, want)
			}
		}
	}

	var plan drill.Plan
	if err := json.Unmarshal(must.Get(client.Plan(ctx, request(zone, 25))).GetPlan(), &plan); err != nil {
		t.Fatal(err)
	}
	// The zone has one of three endpoints. Three quarters of that third are 25 %, or 250,000 parts per million.
	if l := plan.Load[0]; !l.Drilled || l.After/100 != 2500 || len(fed.asia.catalog.ScopedEvacuations()) > 0 {
		t.Errorf("got the plan %+v, want the zone to keep three quarters, and no evacuation", plan.Load)
	}

	must.Get(client.Start(ctx, request(zone, 25)))
	fed.awaitShares(t, "a quarter leaves the zone", percentByRegion{"eu-central": 75, "us-west": 25})
	if listed := must.Get(client.List(ctx, &evacuationpb.ListRequest{})); len(listed.GetEvacuations()) > 0 {
		t.Errorf("it is listed as the evacuation of a whole region: %v", listed)
	}
	if listed := must.Get(client.List(ctx, &evacuationpb.ListRequest{})).GetScopedEvacuations(); len(listed) != 1 ||
		listed[0].GetScope().GetMovedPercent() != 25 {
		t.Errorf("got the list %v, want one evacuation of 25 %%", listed)
	}
	must.Get(client.Stop(ctx, &evacuationpb.StopRequest{Scope: zone}))

	must.Get(client.Start(ctx, request(region, 100)))
	must.Get(client.Start(ctx, request(region, 40)))
	fed.awaitShares(t, "a partial evacuation replaces the whole one", percentByRegion{"eu-central": 60, "us-west": 40})
	must.Get(client.Stop(ctx, &evacuationpb.StopRequest{Scope: region, Return: durationpb.New(24 * time.Hour)}))
	fed.awaitShares(t, "the return begins", percentByRegion{"eu-central": 62, "us-west": 38})
	must.Get(client.Stop(ctx, &evacuationpb.StopRequest{Scope: region}))
	fed.awaitShares(t, "the traffic is back", percentByRegion{"eu-central": 100})
}

// failback fails and recovers the endpoint of eu-central. The traffic must stay away (a hold) until an operator releases it,
// or until the policy's delay has passed.
func (fed threeRegions) failback(t *testbed) {
	west := newSocketClient(t, fed.west)
	ctx := t.Context()
	client := evacuationpb.NewFailbackClient(west.conn)
	awaitHold := func(state string) {
		t.Helper()
		await.Until(t, waitTimeout, "all regions hold the zone: "+state, func() error {
			holds := must.Get(client.ListHolds(ctx, &evacuationpb.ListHoldsRequest{})).GetHolds()
			if len(holds) != 1 || holds[0].GetLocality() != "eu-central/a" || holds[0].GetState() != state ||
				len(holds[0].GetClientRegions()) != 3 {
				return fmt.Errorf("got %v", holds)
			}
			return nil
		})
	}
	failAndRecover := func(state string) {
		t.Helper()
		_ = fed.workload.Close()
		awaitHold("failing")
		fed.workload = t.listen(fed.workload.Addr().String())
		awaitHold(state)
		fed.awaitShares(t, "the traffic stays away", percentByRegion{"us-west": 100})
	}

	west.apply(checkoutPolicy(", failback: {manual: true}"))
	failAndRecover("manual")
	must.Get(client.Release(ctx, &evacuationpb.Scope{Region: "eu-central"}))
	fed.awaitShares(t, "the operator has released it", percentByRegion{"eu-central": 100})

	west.apply(checkoutPolicy(", failback: {after: 1h}"))
	failAndRecover("delayed")
	west.apply(checkoutPolicy(", failback: {after: 1s}"))
	fed.awaitShares(t, "the delay is over", percentByRegion{"eu-central": 100})
}
