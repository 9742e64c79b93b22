package health

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/pb"
)

const up, down = catalog.Healthy, catalog.Unhealthy

var cart = catalog.ServiceName{Namespace: "shop", Name: "cart"}

// newCatalog returns the catalog of a replica in east. Each region has one cluster, and west has this reach.
func newCatalog(t testing.TB, west catalog.Reach) *catalog.Catalog {
	c := catalog.New("east", "east")
	for _, region := range []string{"east", "west"} {
		records := []catalog.Record{{Cluster: &catalog.Cluster{Name: region + "-1"}}}
		if err := c.Reset(catalog.Snapshot{Region: region, Version: catalog.Version{Epoch: 1, Seq: 1}, Records: records}, time.Now()); err != nil {
			t.Fatal(err)
		}
	}
	c.SetReachability(catalog.Reachability{Regions: map[string]catalog.Reach{"west": west}}, time.Now())
	return c
}

func export(t testing.TB, c *catalog.Catalog, region string, name catalog.ServiceName, healths ...catalog.Health) {
	set := &catalog.EndpointSet{SetKey: catalog.SetKey{Cluster: region + "-1", Service: name}, Source: "file"}
	for i, h := range healths {
		address := netip.AddrFrom4([4]byte{10, region[0], 0, byte(i + 1)})
		set.Endpoints = append(set.Endpoints, catalog.Endpoint{ID: fmt.Sprint(i), Address: address, Weight: 1, Health: h})
	}
	version := c.Version(region)
	version.Seq++
	if err := c.Apply(catalog.Delta{Region: region, Version: version, Upserts: []catalog.Record{{Set: set}}}, time.Now()); err != nil {
		t.Fatal(err)
	}
}

func examination(problems ...*pb.Problem) *Examination {
	return &Examination{
		Began: time.Now(), Check: &pb.CheckResponse{Problems: problems}, Unabridged: problems,
		Regions: []string{"east", "west"}, Clusters: map[string]string{"east-1": "east", "west-1": "west"},
	}
}

func evaluate(c *catalog.Catalog, e *Examination) *Result {
	return Evaluate(Input{Now: time.Now(), Examination: e, Conditions: c.Conditions(), Services: c.Services()})
}

func TestLevels(t *testing.T) {
	type healths = []catalog.Health
	old, withoutWest := examination(), examination()
	old.Began = old.Began.Add(-MaxAge)
	withoutWest.Regions, withoutWest.Clusters = []string{"east"}, map[string]string{"east-1": "east"}
	for _, c := range []struct {
		name        string
		east, west  healths
		reach       catalog.Reach
		examination *Examination
		want        string // the federation, the service, region west and its cluster
	}{
		{"all is well", healths{up}, healths{up}, catalog.Reachable, examination(), "healthy healthy healthy healthy"},
		{"nothing was checked", healths{up}, healths{up}, catalog.Reachable, nil, "unknown unknown unknown unknown"},
		{"the checks are old", healths{up}, healths{up}, catalog.Reachable, old, "unknown unknown unknown unknown"},
		{"a fault shows without checks", healths{down}, healths{down}, catalog.Reachable, nil, "unhealthy unhealthy unhealthy unhealthy"},
		{"an endpoint fails", healths{up}, healths{up, down}, catalog.Reachable, examination(), "degraded degraded degraded degraded"},
		{"an endpoint drains", healths{up}, healths{up, catalog.Draining}, catalog.Reachable, examination(), "healthy healthy healthy healthy"},
		{"the endpoints of a region fail", healths{up}, healths{down}, catalog.Reachable, examination(), "degraded degraded unhealthy unhealthy"},
		{"it is scaled to zero", healths{}, healths{}, catalog.Reachable, examination(), "healthy unknown healthy healthy"},
		{"its last endpoint stops", healths{}, healths{catalog.Draining}, catalog.Reachable, examination(),
			"healthy unknown healthy healthy"},
		{"one stops, and one fails", nil, healths{catalog.Draining, down}, catalog.Reachable, examination(),
			"unhealthy unhealthy unhealthy unhealthy"},
		{"a region is silent", healths{up}, healths{up}, catalog.Silent, examination(), "degraded unknown degraded degraded"},
		{"a region is out", healths{up}, healths{up}, catalog.Out, examination(), "unhealthy degraded unhealthy unhealthy"},
		{"the only region of a service is out", nil, healths{up}, catalog.Out, examination(), "unhealthy unhealthy unhealthy unhealthy"},
		{"a removed region is out", healths{up}, nil, catalog.Out, withoutWest, "healthy healthy unknown unknown"},
		{"a service has an error", healths{up}, healths{up}, catalog.Reachable,
			examination(&pb.Problem{Severity: "error", Services: []string{"shop/cart"}}), "unhealthy unhealthy healthy healthy"},
		{"a cluster has a warning", healths{up}, healths{up}, catalog.Reachable,
			examination(&pb.Problem{Severity: "warning", Clusters: []string{"west-1"}}), "degraded healthy degraded degraded"},
		{"an older replica reports an error", healths{up}, healths{up}, catalog.Reachable,
			examination(&pb.Problem{Severity: "error"}), "unhealthy healthy healthy healthy"},
		{"a service has a note", healths{up}, healths{up}, catalog.Reachable,
			examination(&pb.Problem{Severity: "info", Services: []string{"shop/cart"}}), "healthy healthy healthy healthy"},
	} {
		cat := newCatalog(t, c.reach)
		for region, list := range map[string]healths{"east": c.east, "west": c.west} {
			if list != nil {
				export(t, cat, region, cart, list...)
			}
		}
		r := evaluate(cat, c.examination)
		if found := fmt.Sprint(r.Federation.Level, r.Service(cart).Level, r.Region("west").Level, r.Cluster("west-1").Level); found != c.want {
			t.Errorf("%s: expected %s, found %s: %q", c.name, c.want, found, r.Federation.Texts())
		}
		if r.ServicesByLevel[r.Service(cart).Level] != 1 || (len(r.Federation.Reasons) == 0) != (r.Federation.Level == Healthy) {
			t.Errorf("%s: found the counts %v and %v", c.name, r.ServicesByLevel, r.Federation)
		}
	}
}

func TestWhatIsNotExportedIsKnownOnlyByItsTraffic(t *testing.T) {
	for traffic, want := range map[Traffic]Level{{}: Unknown, {Requests: 2, Errors: 2}: Unknown, {Requests: 2}: Healthy, {Connections: 1}: Healthy} {
		e := examination()
		e.Traffic = map[Destination]Traffic{{Name: cart}: traffic}
		r := evaluate(newCatalog(t, catalog.Reachable), e)
		if r.Service(cart).Level != want || r.External(cart).Level != Unknown {
			t.Errorf("%+v: expected %s, found %v, and %v for the external service of that name", traffic, want, r.Service(cart), r.External(cart))
		}
	}
}

func TestTheWorstReasonsAreKept(t *testing.T) {
	var h Health
	for i := range 10 {
		h = h.With(Reason{Level: Degraded, Text: fmt.Sprint(i)})
	}
	worse := h.With(Reason{Level: Unhealthy, Text: "worst"})
	if found := fmt.Sprint(worse.Level, worse.Texts(), worse.More, h.Texts()); found != "unhealthy [worst 0 1 2 3] 6 [0 1 2 3 4]" {
		t.Errorf("found %s", found)
	}
}

func TestTheMonitorFollowsItsCallersAndNeverHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCatalog(t, catalog.Reachable)
		export(t, c, "east", cart, up)
		m := NewMonitor(c, slog.New(slog.DiscardHandler))
		var runs atomic.Int32
		var hang atomic.Bool
		go func() {
			_ = m.Run(t.Context(), func(ctx context.Context) *Examination {
				e := examination()
				runs.Add(1)
				if hang.Load() {
					<-ctx.Done()
				}
				return e
			})
		}()
		// poll asks 20 times a second, and returns the last level and the longest wait.
		poll := func(duration time.Duration) (level Level, longest time.Duration) {
			for end := time.Now().Add(duration); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
				began := time.Now()
				level = m.Current(t.Context()).Federation.Level
				longest = max(longest, time.Since(began))
			}
			return level, longest
		}
		time.Sleep(time.Hour)
		if n := runs.Swap(0); n != int32(time.Hour/minIdlePause) {
			t.Errorf("the checks ran %d times at rest", n)
		}
		if level := m.Current(t.Context()).Federation.Level; level != Healthy {
			t.Errorf("the first answer is %s", level)
		}
		if poll(10 * minRestPause); runs.Load() != 10 {
			t.Errorf("expected 10 runs of the checks, found %d", runs.Load())
		}
		export(t, c, "east", cart, up, down)
		if level := m.Current(t.Context()).Federation.Level; level != Degraded {
			t.Errorf("after a failure, the next answer is %s", level)
		}
		export(t, c, "east", cart, up)
		hang.Store(true)
		if level, longest := poll(MaxAge + 2*time.Second); level != Unknown || longest > firstPatience {
			t.Errorf("while the checks hang: found %s, after waiting up to %s", level, longest)
		}
		hang.Store(false)
		if level, _ := poll(MaxAge + maxPause); level != Healthy {
			t.Errorf("after the checks work again: found %s", level)
		}
		overtaken := examination()
		overtaken.Began = overtaken.Began.Add(-maxPause)
		m.Record(examination(&pb.Problem{Severity: "error"}))
		m.Record(overtaken)
		m.requested = time.Now()
		if level := m.Current(t.Context()).Federation.Level; level != Unhealthy {
			t.Errorf("after check has found an error: found %s", level)
		}
	})
}

func BenchmarkEvaluate(b *testing.B) {
	c := newCatalog(b, catalog.Reachable)
	for i := range 10_000 {
		name := catalog.ServiceName{Namespace: "shop", Name: fmt.Sprint("s", i)}
		export(b, c, "east", name, up, up, up)
		export(b, c, "west", name, up, up, []catalog.Health{up, down}[i%100/99])
	}
	e := examination()
	for b.Loop() {
		evaluate(c, e)
	}
}
