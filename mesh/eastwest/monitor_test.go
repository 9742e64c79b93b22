package eastwest

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
)

func TestHysteresis(t *testing.T) {
	// + success, - refusal, t timeout, d draining
	outcomes := map[rune]outcome{'+': succeeded, '-': failed, 't': failed, 'd': draining}
	for probes, want := range map[string]catalog.GatewayState{
		"---": "", "+": "ready", "----": "unreachable", "----+": "ready",
		"+---": "ready", "+----": "unreachable", "+t": "ready", "+tt": "unreachable", "+t+t+---+t": "ready",
		"+tt++": "unreachable", "+tt+++": "ready", "+tt++-++": "unreachable",
		"+d": "draining", "+ttd": "draining", "+d++": "draining", "+d+++": "ready", "+d---": "draining", "+d----": "unreachable",
	} {
		var h health
		for _, p := range probes {
			took := time.Millisecond
			if p == 't' {
				took = probeTimeout
			}
			h = h.fold(outcomes[p], took)
		}
		if h.state != want {
			t.Errorf("after %s the state is %q, want %q", probes, h.state, want)
		}
	}
	if h := (health{}).fold(succeeded, 0).fold(failed, time.Hour); h.state != catalog.GatewayReady {
		t.Error("a single lost probe changed the state")
	}
}

func TestIntervalsAndTimeouts(t *testing.T) {
	const ms = time.Millisecond
	for paths, want := range map[int]time.Duration{0: 500 * ms, 50: 500 * ms, 200: 2000 * ms, 6400: 5000 * ms} {
		if got := pathInterval(paths); got != want {
			t.Errorf("%d paths are probed every %v, want %v", paths, got, want)
		}
	}
	for want, rtts := range map[time.Duration][]time.Duration{1000 * ms: nil, 1300 * ms: {0}, 1620 * ms: {10 * ms, 300 * ms}, 3000 * ms: {time.Minute}} {
		if got := timeoutFor(rtts...); got != want {
			t.Errorf("the timeout for %v is %v, want %v", rtts, got, want)
		}
	}
}

func TestFaultsAreDetectedWithinSecondsAndBlamedCorrectly(t *testing.T) {
	for name, tt := range map[string]struct {
		ready, path behavior
		want        catalog.PathState
		least, most time.Duration
	}{
		"killed gateway": {refuses, refuses, catalog.PathNoLocalGateway, 1500 * time.Millisecond, 3 * time.Second},
		"frozen gateway": {hangs, hangs, catalog.PathNoLocalGateway, 2 * time.Second, 3 * time.Second},
		"draining":       {drains, answers, catalog.PathNoLocalGateway, 0, 500 * time.Millisecond},
		"refused path":   {answers, refuses, catalog.PathDown, 1500 * time.Millisecond, 3 * time.Second},
		"cut path":       {answers, hangs, catalog.PathDown, 2 * time.Second, 3200 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				g := named("g", 1)
				w.connect(g)
				w.expectAfter(0, 0, "the path is up", w.pathIs(catalog.PathUp))
				w.behave(g, tt.ready, tt.path)
				w.expectAfter(tt.least, tt.most, "the path is lost", func() bool { return w.pathState() != catalog.PathUp })
				w.expectAlways(10*time.Second, "the state is "+string(tt.want), w.pathIs(tt.want))
				if tunnel, blocked := w.monitor.TunnelTo("east"); name != "draining" && (tunnel != nil || blocked != (tt.want == catalog.PathDown)) {
					w.t.Errorf("TunnelTo = %v, %t", tunnel, blocked)
				}
				if _, lastError := w.monitor.PathDetail("east"); (lastError == "") != (name == "draining") {
					w.t.Errorf("the last error is %q", lastError)
				}
				w.behave(g, answers, answers)
				w.expectAfter(500*time.Millisecond, 3*time.Second, "the path is back", w.pathIs(catalog.PathUp))
				if n := w.logged("state=down"); (n == 1) != (tt.want == catalog.PathDown) {
					w.t.Errorf("the path was logged as down %d times", n)
				}
			})
		})
	}
}

func TestWhatIsNotTheFaultOfAPathDoesNotTakeItDown(t *testing.T) {
	everyOther := func(bad behavior) behavior {
		var n atomic.Int32
		return func(ctx context.Context) error {
			if n.Add(1)%2 == 0 {
				return bad(ctx)
			}
			return nil
		}
	}
	inWorld(t, func(w *world) {
		g := named("g", 1)
		w.connect(g)
		starved := func(ctx context.Context) error {
			w.pausedAt.CompareAndSwap(nil, new(time.Now()))
			defer w.pausedAt.Store(nil)
			wait.For(ctx, 3*time.Second)
			return ctx.Err()
		}
		for name, both := range map[string][2]behavior{
			"one remote gateway refuses": {answers, everyOther(refuses)},
			"one remote gateway hangs":   {answers, everyOther(hangs)},
			"single probes are lost":     {everyOther(hangs), answers},
			"no file descriptors":        {noLocalFiles, noLocalFiles},
			"the replica is paused":      {starved, starved},
		} {
			w.behave(g, both[0], both[1])
			w.expectAlways(8*time.Second, "the path is up although "+name, w.pathIs(catalog.PathUp))
			w.behave(g, answers, answers)
			w.pass(3 * time.Second)
		}
	})
}

func TestNothingIsUsedBeforeASuccessAndTheFirstRoundEnds(t *testing.T) {
	inWorld(t, func(w *world) {
		good, dead := named("good", 1), named("dead", 2)
		w.behave(dead, hangs, hangs)
		w.connect(good, dead)
		w.expectAfter(time.Second, 2*time.Second, "the monitor has settled", w.monitor.Settled)
		if got := w.catalog.Conditions().Topology.Paths["east"].Gateways; len(got) != 1 || got[0] != good.Address {
			t.Errorf("clients get the gateways %v, want only %v", got, good.Address)
		}
		w.behave(good, answers, func(ctx context.Context) error { wait.For(ctx, time.Second); return ctx.Err() })
		w.addRemoteRegion("north")
		w.expectAfter(time.Second, 1400*time.Millisecond, "the new region is used", func() bool {
			return w.catalog.Conditions().Topology.Paths["north"].State == catalog.PathUp
		})
	})
}

func TestMetrics(t *testing.T) {
	scrape := func(m *Monitor) map[string]float64 {
		registry, values := prometheus.NewPedanticRegistry(), map[string]float64{}
		registry.MustRegister(m.Collector())
		families, err := registry.Gather()
		if err != nil {
			t.Error(err)
		}
		for _, family := range families {
			for _, metric := range family.GetMetric() {
				name := strings.TrimPrefix(family.GetName(), "federator_gateway_")
				for _, label := range metric.GetLabel() {
					name += " " + label.GetValue()
				}
				values[name] = metric.GetGauge().GetValue() + metric.GetCounter().GetValue()
			}
		}
		return values
	}
	if flat := scrape(NewMonitor(catalog.New("west", "west"), nil, nil)); len(flat) > 0 {
		t.Errorf("a flat federation has the metrics %v", flat)
	}
	inWorld(t, func(w *world) {
		w.behave(named("b", 2), refuses, refuses)
		w.connect(named("a", 1), named("b", 2))
		w.pass(2200 * time.Millisecond)
		got := scrape(w.monitor)
		for name, want := range map[string]float64{
			"instances ready": 1, "instances unreachable": 1, "path_state east up": 1, "path_state east down": 0,
			"probe_failures_total gateway": 5, "probe_failures_total path": 0, "lanes open": 0, "lanes_limit": catalog.MaxLanes,
		} {
			if value, ok := got[name]; !ok || value != want {
				t.Errorf("%s = %v (present: %t), want %v", name, value, ok, want)
			}
		}
	})
}
