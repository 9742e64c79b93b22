package ratelimit

import (
	"context"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/ingress/edgepolicy"
	"github.com/federator/federator/internal/api/ratelimitpb"
)

var (
	publicGateway = identity.WorkloadID("example", "infra", ingress.Account("public"))
	checkout      = identity.WorkloadID("example", "shop", "checkout")
	serviceLimit  = traffic.RateLimit{Requests: 2, Unit: "Hour", Scope: "Region"}
)

// testRegion has three replicas. Its Gateway infra/public has the policies shop/p0 to shop/p19, with five requests an
// hour each, and infra/other has none.
type testRegion struct {
	replicas []*testReplica
	gateways map[traffic.Name]*ingress.Gateway
	unready  bool
	// compiling blocks the readers of the Gateways until it is closed. It may be nil.
	compiling chan struct{}
}

type testReplica struct {
	*Service
	grpc.ClientConnInterface
	// failure is the error of the calls of other replicas. With DeadlineExceeded they hang.
	failure codes.Code
	calls   atomic.Int64
}

func (r *testRegion) Ready() bool { return !r.unready }

func (r *testRegion) Gateway(name traffic.Name) *ingress.Gateway {
	if r.compiling != nil {
		<-r.compiling
	}
	return r.gateways[name]
}

func (r *testReplica) Invoke(ctx context.Context, _ string, request, response any, _ ...grpc.CallOption) error {
	r.calls.Add(1)
	if r.failure == codes.DeadlineExceeded {
		<-ctx.Done()
	}
	if r.failure != codes.OK {
		return status.Error(r.failure, "failing")
	}
	answer, err := r.Charge(ctx, request.(*ratelimitpb.ChargeRequest))
	proto.Merge(response.(proto.Message), answer)
	return err
}

func newTestRegion() *testRegion {
	e := &edgepolicy.Effective{}
	for i := range 20 {
		e.Limits = append(e.Limits, edgepolicy.Bound{Policy: &edgepolicy.Resolved{
			Origin: traffic.Origin{Cluster: "west-1", Namespace: "shop", Name: fmt.Sprint("p", i)},
			Spec:   &edgepolicy.Policy{RateLimits: []edgepolicy.RateLimit{{Requests: 5, Unit: "Hour"}}},
		}})
	}
	hosts := []*ingress.Host{{Rules: []*ingress.Rule{{Edge: e}}}}
	public, other := traffic.Name{Namespace: "infra", Name: "public"}, traffic.Name{Namespace: "infra", Name: "other"}
	r := &testRegion{gateways: map[traffic.Name]*ingress.Gateway{
		public: {Name: public, Ports: []*ingress.Port{{Listeners: []*ingress.Listener{{Hosts: hosts}}}}},
		other:  {Name: other},
	}}
	members := []catalog.Replica{{Name: "a"}, {Name: "b"}, {Name: "c"}}
	dial := func(_ context.Context, to catalog.Replica) (grpc.ClientConnInterface, io.Closer, error) {
		return r.replicas[to.Name[0]-'a'], io.NopCloser(nil), nil
	}
	limits := func(service traffic.Name, server identity.ID) []traffic.RateLimit {
		if service.String() != "shop/checkout" || server != checkout {
			return nil
		}
		return []traffic.RateLimit{serviceLimit}
	}
	for i, self := range members {
		siblings := func() []catalog.Replica { return slices.Delete(slices.Clone(members), i, i+1) }
		c := Config{Self: self.Name, Region: Region{siblings, dial}, Gateways: r, ServerLimits: limits, Metrics: prometheus.NewRegistry()}
		r.replicas = append(r.replicas, &testReplica{Service: New(c)})
	}
	return r
}

// about returns a request about the first limit of some policies.
func about(policies ...string) *ratelimitpb.EnvoyRequest {
	request := &ratelimitpb.EnvoyRequest{Domain: traffic.GatewayDomain}
	for _, policy := range policies {
		request.Descriptors = append(request.Descriptors, describe(policy, "0"))
	}
	return request
}

func describe(policy, limit string) *ratelimitpb.EnvoyDescriptor {
	return &ratelimitpb.EnvoyDescriptor{Entries: []*ratelimitpb.EnvoyDescriptor_Entry{
		{Key: traffic.DescriptorPolicy, Value: []byte(policy)}, {Key: traffic.DescriptorLimit, Value: []byte(limit)},
	}}
}

// admitted sends twelve requests to some replicas in turn.
func admitted(t *testing.T, replicas []*testReplica, caller identity.ID, request *ratelimitpb.EnvoyRequest) (count int) {
	t.Helper()
	for i := range 12 {
		response, err := replicas[i%len(replicas)].shouldRateLimit(t.Context(), caller, request)
		if err != nil {
			t.Fatal(err)
		}
		if response.GetOverallCode() == rlsv3.RateLimitResponse_OK {
			count++
		}
	}
	return count
}

// owner returns the replica that owns the counters of a policy, and the others.
func (r *testRegion) owner(policy string) (owner *testReplica, others []*testReplica) {
	for _, replica := range r.replicas {
		if len(replica.owners.before(time.Now(), traffic.GatewayDomain+" "+policy)) == 0 {
			owner = replica
		} else {
			others = append(others, replica)
		}
	}
	return owner, others
}

func TestAllReplicasShareEachCountAndEachOwnsSome(t *testing.T) {
	r := newTestRegion()
	for i := range 20 {
		if got := admitted(t, r.replicas, publicGateway, about(fmt.Sprint("shop/p", i))); got != 5 {
			t.Errorf("policy %d: expected 5 requests, found %d", i, got)
		}
	}
	for _, replica := range r.replicas {
		if size, _ := replica.counters.statistics(); size == 0 {
			t.Errorf("replica %s owns no counter", replica.Self)
		}
	}
}

func TestARefusedRequestUsesUpNoOtherPolicy(t *testing.T) {
	r := newTestRegion()
	admitted(t, r.replicas, publicGateway, about("shop/p0"))
	for i := 1; i < 20; i++ {
		other := fmt.Sprint("shop/p", i)
		refused := admitted(t, r.replicas, publicGateway, about("shop/p0", other)) + admitted(t, r.replicas, publicGateway, about(other, "shop/p0"))
		if alone := admitted(t, r.replicas, publicGateway, about(other)); refused != 0 || alone != 5 {
			t.Errorf("%s: expected 0 and 5 requests, found %d and %d", other, refused, alone)
		}
	}
}

func TestACallerCannotUseUpTheLimitsOfOthers(t *testing.T) {
	r := newTestRegion()
	ofService := &ratelimitpb.EnvoyRequest{
		Domain:      traffic.ServiceDomain,
		Descriptors: []*ratelimitpb.EnvoyDescriptor{describe("shop/checkout", serviceLimit.ID())},
	}
	for _, account := range [][2]string{{"infra", "public"}, {"infra", "other-gateway"}, {"shop", "public-gateway"}, {"shop", "web"}} {
		stranger := identity.WorkloadID("example", account[0], account[1])
		admitted(t, r.replicas, stranger, about("shop/p0"))
		admitted(t, r.replicas, stranger, ofService)
	}
	admitted(t, r.replicas, checkout, about("shop/p0"))
	admitted(t, r.replicas, publicGateway, ofService)
	for _, index := range []string{"1", "-1", "x"} {
		request := &ratelimitpb.EnvoyRequest{Domain: traffic.GatewayDomain, Descriptors: []*ratelimitpb.EnvoyDescriptor{describe("shop/p0", index)}}
		admitted(t, r.replicas, publicGateway, request)
	}
	gateway, server := admitted(t, r.replicas, publicGateway, about("shop/p0")), admitted(t, r.replicas, checkout, ofService)
	if gateway != 5 || server != 2 {
		t.Errorf("expected 5 and 2 requests, found %d and %d", gateway, server)
	}
}

func TestTheNextReplicaCountsWhileTheOwnerFails(t *testing.T) {
	// Each of the two other replicas calls the owner until it has given up.
	for failure, tries := range map[codes.Code]int64{codes.Unavailable: 2, codes.Unimplemented: 2, codes.DeadlineExceeded: 8} {
		synctest.Test(t, func(t *testing.T) {
			r := newTestRegion()
			owner, others := r.owner("shop/p0")
			owner.failure = failure
			if got := admitted(t, others, publicGateway, about("shop/p0")); got != 5 || owner.calls.Load() != tries {
				t.Errorf("%s: expected 5 requests and %d calls to the owner, found %d and %d", failure, tries, got, owner.calls.Load())
			}
			owner.failure = codes.OK
			time.Sleep(skipFailedFor)
			admitted(t, others, publicGateway, about("shop/p0"))
			if calls := owner.calls.Load() - tries; calls != 12 {
				t.Errorf("%s: expected the owner to get all 12 calls again, found %d", failure, calls)
			}
		})
	}
}

func TestARequestWaitsOnlyOnceForAFrozenOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestRegion()
		owner, others := r.owner("shop/p0")
		owner.failure = codes.DeadlineExceeded
		var policies []string
		for i := range 20 {
			policies = append(policies, fmt.Sprint("shop/p", i))
		}
		start := time.Now()
		_, err := others[0].shouldRateLimit(t.Context(), publicGateway, about(policies...))
		if err != nil || time.Since(start) > ownerTimeout {
			t.Errorf("expected an answer within %s, found %v after %s", ownerTimeout, err, time.Since(start))
		}
	})
}

func TestOneSlowCallDoesNotMoveTheCounters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestRegion()
		owner, others := r.owner("shop/p0")
		admitted(t, others, publicGateway, about("shop/p0"))
		owner.failure = codes.DeadlineExceeded
		if _, err := others[0].shouldRateLimit(t.Context(), publicGateway, about("shop/p0")); err != nil {
			t.Error(err)
		}
		owner.failure = codes.OK
		if got := admitted(t, others, publicGateway, about("shop/p0")); got != 0 {
			t.Errorf("expected no request, found %d", got)
		}
	})
}

func TestACallerThatHangsUpDoesNotMoveTheCounters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestRegion()
		owner, others := r.owner("shop/p0")
		admitted(t, others, publicGateway, about("shop/p0"))
		owner.failure = codes.DeadlineExceeded
		for range 20 {
			ctx, cancel := context.WithTimeout(t.Context(), ownerTimeout/2)
			if _, err := others[0].shouldRateLimit(ctx, publicGateway, about("shop/p0")); err == nil {
				t.Error("expected an error")
			}
			cancel()
		}
		owner.failure = codes.OK
		if got := admitted(t, others, publicGateway, about("shop/p0")); got != 0 {
			t.Errorf("expected no request, found %d", got)
		}
	})
}

func TestOnlyOneRequestWaitsForAChangeOfTheGateways(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newTestRegion()
		one := r.replicas[:1]
		admitted(t, one, publicGateway, about("shop/p0"))
		time.Sleep(policiesFor)
		r.compiling = make(chan struct{})
		go func() { _, _ = one[0].shouldRateLimit(t.Context(), publicGateway, about("shop/p0")) }()
		synctest.Wait()
		during := admitted(t, one, publicGateway, about("shop/p0"))
		clear(r.gateways)
		close(r.compiling)
		synctest.Wait()
		if after := admitted(t, one, publicGateway, about("shop/p0")); during != 0 || after != 12 {
			t.Errorf("expected 0 requests during the change and 12 after it, found %d and %d", during, after)
		}
	})
}

func TestRequestsThatCannotBeCheckedFail(t *testing.T) {
	r := newTestRegion()
	_, err := r.replicas[0].shouldRateLimit(t.Context(), publicGateway, about(make([]string, maxDescriptors+1)...))
	if status.Code(err) != codes.InvalidArgument {
		t.Errorf("too many descriptors: found %v", err)
	}
	_, err = r.replicas[0].Charge(t.Context(), &ratelimitpb.ChargeRequest{Charges: []*ratelimitpb.Charge{{Counter: []byte("short")}}})
	if status.Code(err) != codes.InvalidArgument {
		t.Errorf("a short counter: found %v", err)
	}
	r.unready = true
	_, err = r.replicas[0].shouldRateLimit(t.Context(), publicGateway, about("shop/p0"))
	if status.Code(err) != codes.Unavailable {
		t.Errorf("a replica that is not ready: found %v", err)
	}
}
