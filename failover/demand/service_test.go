package demand

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/arrivalspb"
	"github.com/federator/federator/internal/api/demandpb"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/telemetry/arrivals"
)

// network connects exchanges in memory.
type network struct {
	t        *testing.T
	replicas []*replica
	running  sync.WaitGroup
	calls    atomic.Int64
}

type replica struct {
	*Service
	grpc.ClientConnInterface
	self catalog.Replica
	net  *network
	down atomic.Bool
	// snapshots are what its catalog began with, by region.
	snapshots map[string]catalog.Snapshot
}

func newNetwork(t *testing.T, policy string, replicas ...catalog.Replica) *network {
	n := &network{t: t}
	t.Cleanup(n.running.Wait)
	for _, self := range replicas {
		r := &replica{self: self, net: n, snapshots: map[string]catalog.Snapshot{}}
		c := catalog.New(self.Region, "west")
		for _, region := range []string{"west", "east"} {
			set := &catalog.EndpointSet{SetKey: catalog.SetKey{Cluster: region + "-1", Service: checkout}, Endpoints: []catalog.Endpoint{{ID: "1", Zone: "a", Health: catalog.Healthy}}}
			object := &catalog.Object{
				ObjectKey: catalog.ObjectKey{Kind: catalog.KindPolicy, Name: checkout.String()},
				Version:   catalog.ObjectVersion{Generation: 1, Region: "west"}, Spec: []byte(policy),
			}
			r.snapshots[region] = catalog.Snapshot{Region: region, Version: catalog.Version{Epoch: 1, Seq: 1}, Records: []catalog.Record{{Set: set}, {Object: object}}}
			c.Reset(r.snapshots[region], time.Now())
		}
		r.Service = NewService(Config{Region: self.Region, Catalog: c, Members: r, Dial: n.dial, LookedUp: noLookups, Served: n.served})
		n.replicas = append(n.replicas, r)
	}
	for _, r := range n.replicas {
		n.running.Go(func() { _ = r.run(t.Context()) })
	}
	return n
}

func (n *network) served(context.Context) arrivals.View {
	list := &arrivalspb.ArrivalList{}
	for _, r := range n.replicas {
		list.Loads = append(list.Loads, r.Loads()...)
	}
	return arrivals.NewView(list, 0, arrivals.Residents{})
}

func noLookups(context.Context, time.Time) map[catalog.ServiceName][]string { return nil }

func (n *network) dial(_ context.Context, to catalog.Replica) (grpc.ClientConnInterface, io.Closer, error) {
	return n.replicas[slices.IndexFunc(n.replicas, func(r *replica) bool { return r.self.Name == to.Name })], io.NopCloser(nil), nil
}

func (r *replica) Invoke(ctx context.Context, method string, request, response any, _ ...grpc.CallOption) (err error) {
	r.net.calls.Add(1)
	var answer proto.Message
	switch {
	case r.down.Load():
		err = errors.New("down")
	case method == demandpb.Demand_GetMeasured_FullMethodName:
		answer, err = r.GetMeasured(ctx, nil)
	case method == demandpb.Demand_GetCopy_FullMethodName:
		answer, err = r.GetCopy(ctx, request.(*demandpb.GetCopyRequest))
	default:
		answer, err = r.GetPublished(ctx, request.(*demandpb.Cursor))
	}
	if err == nil {
		proto.Merge(response.(proto.Message), answer)
	}
	return err
}

func (r *replica) Of(region string) (out []catalog.Replica) {
	for _, other := range r.net.replicas {
		if other.self.Region == region && other != r {
			out = append(out, other.self)
		}
	}
	return out
}

func (r *replica) Siblings() []catalog.Replica { return r.Of(r.self.Region) }

func (r *replica) Others() []string {
	return slices.DeleteFunc([]string{"west", "east"}, func(region string) bool { return region == r.self.Region })
}

// start runs a function until the test ends, or stop is called.
func (r *replica) start(do func(context.Context)) (stop func()) {
	ctx, stop := context.WithCancel(r.net.t.Context())
	r.net.running.Go(func() { do(ctx) })
	return stop
}

// report runs a client that sends 100 requests a second.
func (r *replica) report(zone string) (stop func()) {
	load := Load{Service: checkout, Version: checkout, Requests: 250, Period: 2500 * time.Millisecond}
	return r.start(func(ctx context.Context) {
		for wait.For(ctx, load.Period) {
			r.Count(catalog.Locality{Region: r.self.Region, Zone: zone}, slices.Values([]Load{load}))
		}
	})
}

// expect lets time pass, and then compares the demand of a replica within the filter's tolerance.
func (r *replica) expect(after time.Duration, want map[string]float64) {
	r.net.t.Helper()
	time.Sleep(after)
	got := map[string]float64{}
	for _, d := range r.Catalog.Service(checkout).Demand {
		got[d.Client.String()] += float64(d.RequestsPerSecond)
	}
	if diff := cmp.Diff(want, got, cmp.Comparer(func(a, b float64) bool { return math.Abs(a-b) <= 0.05*max(a, b) })); diff != "" {
		r.net.t.Fatalf("%s: -want +got:\n%s", r.self.Name, diff)
	}
}

var threeReplicas = []catalog.Replica{{Region: "west", Name: "w0"}, {Region: "west", Name: "w1"}, {Region: "east", Name: "e0"}}

func TestServiceGivesEveryReplicaTheDemand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t, `{"capacity": {"requestsPerEndpoint": 10}}`, threeReplicas...)
		w0, w1, e0 := n.replicas[0], n.replicas[1], n.replicas[2]
		stepDown := w0.start(w0.lead)
		e0.start(e0.lead)
		w0.report("a")
		w1.report("a")
		stopClient := w1.report("invented")
		e0.report("a")
		all := map[string]float64{"west/a": 200, "west": 100, "east/a": 100}
		e0.expect(15*time.Second, all)
		w0.expect(0, all)
		w1.expect(0, all)

		// Neither steady load nor an election changes the service.
		before := e0.Catalog.Service(checkout)
		stepDown()
		time.Sleep(3 * time.Second)
		w1.start(w1.lead)
		if time.Sleep(5 * time.Minute); e0.Catalog.Service(checkout) != before {
			t.Errorf("the demand changed from %v to %v", before.Demand, e0.Catalog.Service(checkout).Demand)
		}

		stopClient()
		delete(all, "west")
		e0.expect(2*time.Minute, all)

		// The clients of a region without a control plane go on calling. A region that is out counts for another minute.
		w0.down.Store(true)
		w1.down.Store(true)
		e0.Catalog.SetReachability(catalog.Reachability{Regions: map[string]catalog.Reach{"west": catalog.ControlPlaneLost}}, time.Now())
		e0.expect(10*time.Minute, all)
		e0.Catalog.SetReachability(catalog.Reachability{Regions: map[string]catalog.Reach{"west": catalog.Out}}, time.Now())
		e0.expect(55*time.Second, all)
		e0.expect(10*time.Second, map[string]float64{"east/a": 100})
		w0.down.Store(false)
		w1.down.Store(false)
		e0.expect(10*time.Second, all)
	})
}

func TestServiceIsSilentWithoutACapacity(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t, `{"ramp": "1s"}`, threeReplicas...)
		w0 := n.replicas[0]
		w0.start(w0.lead)
		w0.report("a")
		w0.expect(time.Minute, map[string]float64{})
		if calls, measured := n.calls.Load(), w0.meter.read(time.Now()); calls > 0 || len(measured) > 0 {
			t.Errorf("found %d calls and the rates %v", calls, measured)
		}
	})
}

func TestPublicationSendsOnlyChanges(t *testing.T) {
	other := catalog.ServiceName{Namespace: "shop", Name: "other"}
	west := catalog.Locality{Region: "west"}
	p := newPublication(rates{{service: checkout, client: west}: 103, {service: other, client: west}: 103})
	cursor := p.after(nil).GetCursor()
	p.step(rates{{service: checkout, client: west}: 100, {service: other, client: west}: 200})
	changes := p.after(cursor)
	if services := changes.GetServices(); len(services) != 1 || services[0].GetService() != "shop/other" {
		t.Errorf("expected only shop/other, found %v", services)
	}
	if services := p.after(changes.GetCursor()).GetServices(); len(services) > 0 {
		t.Errorf("expected no change, found %v", services)
	}
}

func TestTableChangesTheCatalogOnceForAllRegions(t *testing.T) {
	var changes [][]catalog.Demand
	table := newTable(func(all map[catalog.ServiceName][]catalog.Demand) { changes = append(changes, all[checkout]) })
	regions := []string{"east", "north", "west"}
	for _, region := range regions {
		p := newPublication(rates{{service: checkout, client: catalog.Locality{Region: region}}: 10})
		table.apply(region, nil, p.after(nil), time.Now())
	}
	table.flush()
	table.flush()
	if len(changes) != 1 || len(changes[0]) != len(regions) {
		t.Errorf("got the changes %v, want one with the demand of all regions", changes)
	}
}

func FuzzTable(f *testing.F) {
	for _, rate := range []float64{1, -1, math.NaN(), math.Inf(1), maxRate} {
		r := &demandpb.Rate{Region: "west", RequestsPerSecond: rate}
		seed, _ := proto.Marshal(&demandpb.Published{
			Cursor: &demandpb.Cursor{Run: 1}, Services: []*demandpb.ServiceRates{{Service: "shop/checkout", Rates: []*demandpb.Rate{r, r, {Region: "/"}}}},
		})
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		var p demandpb.Published
		if proto.Unmarshal(data, &p) != nil {
			return
		}
		table := newTable(func(all map[catalog.ServiceName][]catalog.Demand) {
			for name, list := range all {
				invalid := func(d catalog.Demand) bool { return d.RequestsPerSecond > maxRate || !isLabel(d.Client.Region) }
				if name.Validate() != nil || len(list) > maxRatesPerService || slices.ContainsFunc(list, invalid) {
					t.Errorf("accepted %v for %s", list, name)
				}
			}
		})
		table.apply("west", nil, &p, time.Now())
		table.flush()
	})
}

func TestMeterDoesNotTakeDelayedReportsForDemand(t *testing.T) {
	const period = 2500 * time.Millisecond
	var start time.Time
	m, k := newMeter(start), key{service: checkout}
	// The reports of the first ten seconds all arrive at their end.
	m.add(start.Add(4*period), k, 250, period, 0)
	for range 3 {
		m.add(start.Add(4*period), k, 250, period, period)
	}
	m.add(start.Add(5*period), k, 250, period, 0)
	if rate := m.read(start.Add(14 * time.Second))[k]; rate != 100 {
		t.Errorf("expected 100 requests a second, found %f", rate)
	}
}

// BenchmarkLeaderSecond measures what a leader does each second for 1,000 services with clients in three zones.
func BenchmarkLeaderSecond(b *testing.B) {
	var keys []key
	for i := range 3000 {
		service := catalog.ServiceName{Namespace: "shop", Name: fmt.Sprint("s", i/3)}
		keys = append(keys, key{service: service, client: catalog.Locality{Region: "west", Zone: fmt.Sprint("z", i%3)}})
	}
	var now time.Time
	m, p := newMeter(now), newPublication(nil)
	for b.Loop() {
		now = now.Add(time.Second)
		for _, k := range keys {
			m.add(now, k, 100, time.Second, 0)
		}
		p.step(m.read(now))
	}
}
