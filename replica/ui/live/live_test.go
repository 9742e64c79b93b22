package live

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/livepb"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/signals/health"
)

// world is a catalog of the regions east and west, and an index that follows it.
type world struct {
	t       *testing.T
	catalog *catalog.Catalog
	watch   *catalog.Watch
	index   index
}

func newWorld(t *testing.T) *world {
	c := catalog.New("east", "east")
	w := &world{t: t, catalog: c, watch: c.Watch()}
	for _, region := range []string{"east", "west"} {
		records := []catalog.Record{{Cluster: &catalog.Cluster{Name: region + "-1"}}}
		if err := c.Reset(catalog.Snapshot{Region: region, Version: catalog.Version{Epoch: 1, Seq: 1}, Records: records}, time.Now()); err != nil {
			t.Fatal(err)
		}
	}
	w.setWest(catalog.Reachable)
	return w
}

func (w *world) setWest(reach catalog.Reach) {
	w.catalog.SetReachability(catalog.Reachability{Regions: map[string]catalog.Reach{"west": reach}}, time.Now())
}

// export gives a service one endpoint for each health in a region.
func (w *world) export(region, name string, healths ...catalog.Health) {
	service, _ := catalog.ParseServiceName(name)
	set := &catalog.EndpointSet{SetKey: catalog.SetKey{Cluster: region + "-1", Service: service}, Source: "file", Ports: []catalog.Port{{Name: "http", Protocol: catalog.TCP, Number: 80}}}
	for i, health := range healths {
		set.Endpoints = append(set.Endpoints, catalog.Endpoint{ID: fmt.Sprint(i), Address: netip.AddrFrom4([4]byte{10, region[0], 0, byte(i + 1)}), Weight: 1, Health: health})
	}
	version := w.catalog.Version(region)
	version.Seq++
	if err := w.catalog.Apply(catalog.Delta{Region: region, Version: version, Upserts: []catalog.Record{{Set: set}}}, time.Now()); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) snapshot() *snapshot {
	w.index.update(w.catalog, w.watch.Take(), time.Now())
	return w.index.snapshot()
}

// evaluate returns the health with an examination that has just ended.
func (w *world) evaluate(e *health.Examination) *health.Result {
	e.Began = time.Now()
	return health.Evaluate(health.Input{Now: e.Began, Examination: e, Conditions: w.catalog.Conditions(), Services: w.catalog.Services()})
}

const up, down = catalog.Healthy, catalog.Unhealthy

func TestSearchFiltersAndPages(t *testing.T) {
	w := newWorld(t)
	w.export("east", "shop/cart", up, up)
	w.export("east", "shop/pay", up, up)
	w.snapshot()
	w.export("west", "bank/pay", up)
	w.export("east", "shop/pay", up, down)
	latest := w.snapshot()
	for want, request := range map[string]*livepb.ServicesRequest{
		"3: shop/pay bank/pay shop/cart": {},
		"3: bank/pay shop/cart shop/pay": {Sort: "name"},
		"3: shop/pay shop/cart bank/pay": {Sort: "name", Reverse: true},
		"3:":                             {Offset: 7},
		"2: shop/pay bank/pay":           {Search: "PAY"},
		"1: shop/cart":                   {Search: "art shop"},
		"1: shop/pay":                    {Unhealthy: true},
		"3: shop/cart":                   {Offset: 2, Limit: 1},
	} {
		found := search(latest, w.evaluate(&health.Examination{}), request)
		got := fmt.Sprint(found.GetMatching(), ":")
		for _, row := range found.GetServices() {
			got += " " + row.GetName()
		}
		if got != want {
			t.Errorf("%v: got %q, want %q", request, got, want)
		}
	}
}

func TestCountsFlowsAndHistoryFollowFailures(t *testing.T) {
	w := newWorld(t)
	w.export("east", "shop/cart", up, up)
	w.export("west", "shop/cart", up, up)
	var cache flowCache
	expect := func(want string) {
		t.Helper()
		latest := w.snapshot()
		if total := fmt.Sprint(latest.total); total != "map[east-1:2 west-1:2]" {
			t.Errorf("endpoints: %s", total)
		}
		got := fmt.Sprint(latest.healthy)
		flows, _ := cache.mean(latest, func(catalog.ServiceName) locality.Factors { return nil })
		for _, f := range flows {
			got += fmt.Sprintf(" %s>%s=%.1f", f.GetFrom(), f.GetTo(), f.GetShare())
			if f.GetFromOut() {
				got += "(out)"
			}
		}
		if got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
	expect("map[east-1:2 west-1:2] east>east=1.0 west>west=1.0")
	w.export("west", "shop/cart", up, down)
	expect("map[east-1:2 west-1:1] east>east=1.0 west>east=0.3 west>west=0.7")
	w.setWest(catalog.Out)
	expect("map[east-1:2 west-1:0] east>east=1.0 west>east=1.0(out)")

	var changes []string
	for _, c := range w.snapshot().history.recent("shop/cart", 10) {
		changes = append(changes, strings.Join([]string{c.GetRegion(), c.GetService(), c.GetAfter()}, ","))
	}
	if !slices.Contains(changes, "west,,out") || !slices.Contains(changes, "west,shop/cart,unhealthy") {
		t.Errorf("changes %q, want those of the region and of the endpoint", changes)
	}
}

func TestHistoryIsBounded(t *testing.T) {
	var list []*livepb.HealthChange
	for i := range 100 {
		list = appendBounded(list, 10, &livepb.HealthChange{After: fmt.Sprint(i)})
	}
	if len(list) < 10 || len(list) > 20 || list[len(list)-1].GetAfter() != "99" {
		t.Errorf("kept %v", list)
	}
}

func TestASampleDoesNotFollowAPatternInTheNames(t *testing.T) {
	services := make([]*catalog.Service, 10_000)
	for i := range services {
		services[i] = &catalog.Service{Headless: i%2 == 0}
	}
	odd := slices.DeleteFunc(sample(services, 500), func(s *catalog.Service) bool { return s.Headless })
	if len(odd) < 200 || len(odd) > 300 {
		t.Errorf("%d of 500 sampled services have an odd position", len(odd))
	}
}

type listStream struct {
	grpc.ServerStream
	ctx  context.Context
	sent chan *livepb.ServiceList
}

func (s listStream) Context() context.Context { return s.ctx }

func (s listStream) Send(list *livepb.ServiceList) error {
	s.sent <- list
	return nil
}

func TestAStreamSendsChangesPromptlyAndNothingElse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		server := New(Config{Catalog: w.catalog, Health: health.NewMonitor(w.catalog, slog.New(slog.DiscardHandler))})
		running, stop := context.WithCancel(t.Context())
		go func() {
			_ = server.Health.Run(running, func(context.Context) *health.Examination { return &health.Examination{Began: time.Now()} })
		}()
		go func() { _ = server.Run(running) }()
		stream, ended := listStream{ctx: t.Context(), sent: make(chan *livepb.ServiceList, 1000)}, make(chan error)
		go func() { ended <- server.WatchServices(&livepb.ServicesRequest{}, stream) }()
		<-stream.sent
		time.Sleep(time.Minute)
		if len(stream.sent) > 0 {
			t.Errorf("%d messages without a change", len(stream.sent))
		}
		for i := range 100 {
			w.export("east", fmt.Sprint("shop/s", i), up)
			time.Sleep(10 * time.Millisecond)
		}
		time.Sleep(batchPause + minPause)
		var last *livepb.ServiceList
		messages := len(stream.sent)
		for range messages {
			last = <-stream.sent
		}
		if last.GetTotal() != 100 || messages > 8 {
			t.Errorf("%d messages, the last with %d services; want at most 8, and 100 services", messages, last.GetTotal())
		}
		stop()
		if err := <-ended; err == nil {
			t.Error("the stream ended without an error when the replica stopped")
		}
	})
}
