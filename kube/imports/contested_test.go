package imports

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
)

var (
	servicesResource = corev1.SchemeGroupVersion.WithResource("services")
	importsResource  = mcsv1beta1.SchemeGroupVersion.WithResource("serviceimports")
	exportsResource  = mcsv1beta1.SchemeGroupVersion.WithResource("serviceexports")
)

// webhook is an admission webhook that changes what is written.
func webhook(change func(runtime.Object)) func(*server) (stop func()) {
	return func(s *server) func() {
		s.set(func(s *server) { s.mutatingWebhook = change })
		return func() { s.set(func(s *server) { s.mutatingWebhook = nil }) }
	}
}

// controller is another controller, which acts a hundred times a second.
func controller(act func(*server)) func(*server) (stop func()) {
	return func(s *server) func() {
		ctx, cancel := context.WithCancel(context.Background())
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			for ctx.Err() == nil {
				act(s)
				time.Sleep(10 * time.Millisecond)
			}
		}()
		return func() { cancel(); <-ended }
	}
}

// exportWithAffinity exports endpoints in these states, of a service with session affinity.
func exportWithAffinity(t testing.TB, w *fakeFederation, states string) {
	t.Helper()
	b := backend("west-1@us-west/a", states)
	b.Set.AffinitySeconds = 600
	w.export(t, b)
}

func removeAffinity(o runtime.Object) {
	if s, ok := o.(*corev1.Service); ok {
		s.Spec.SessionAffinity = corev1.ServiceAffinityNone
		s.Spec.SessionAffinityConfig = nil
	}
}

// In each case something keeps undoing the writer's work, which would cause thousands of writes without a backoff. The writer must
// slow down, report the object as contested, and recover when the interference ends.
//
// The backoff lets the writer execute 5 plans (extraPasses) after each pause. For writes that affect traffic, the pause grows to
// 30 s, which allows 30 plans in three minutes. A maxWrites of 60 allows two writes for each plan, and 150 allows five. If only a
// status is contested, the pause grows beyond a minute, so at most three pauses end in that time.
func TestContestedWritesBackOff(t *testing.T) {
	derived, importObject := "Service shop/"+DerivedName(checkout), "ServiceImport shop/checkout"
	for name, tt := range map[string]struct {
		interfere func(*server) (stop func())
		object    string // the object that is reported; for slices, any of them
		maxWrites int    // the maximum number of writes in three minutes
		absent    bool   // the object does not exist, so it gets no Event
	}{
		"a webhook strips a field of the Service": {interfere: webhook(removeAffinity), object: derived, maxWrites: 60},
		"a webhook changes the ServiceImport": {
			interfere: webhook(func(o runtime.Object) {
				if i, ok := o.(*mcsv1beta1.ServiceImport); ok {
					i.Spec.Ports = nil
				}
			}),
			object:    importObject,
			maxWrites: 150,
		},
		"a webhook changes its status": {
			interfere: webhook(func(o runtime.Object) {
				if i, ok := o.(*mcsv1beta1.ServiceImport); ok {
					i.Status.Clusters = nil
				}
			}),
			object:    importObject,
			maxWrites: 3 * extraPasses,
		},
		"a webhook strips a label by which slices are known": {
			interfere: webhook(func(o runtime.Object) {
				if api, ok := o.(*discoveryv1.EndpointSlice); ok {
					delete(api.Labels, mcsv1beta1.LabelSourceCluster)
				}
			}),
			object:    "EndpointSlice shop/",
			maxWrites: 150,
		},
		"a webhook takes an endpoint out, always another one": {
			interfere: webhook(func(o runtime.Object) {
				if api, ok := o.(*discoveryv1.EndpointSlice); ok && len(api.Endpoints) > 1 {
					api.Endpoints = api.Endpoints[1:]
				}
			}),
			object:    "EndpointSlice shop/",
			maxWrites: 150,
		},
		"a controller deletes the Service": {
			interfere: controller(func(api *server) {
				_ = api.core.Tracker().Delete(servicesResource, "shop", DerivedName(checkout))
			}),
			object:    derived,
			maxWrites: 150,
		},
		"a controller deletes the ServiceImport": {
			interfere: controller(func(api *server) {
				_ = api.mcs.Tracker().Delete(importsResource, "shop", "checkout")
			}),
			object:    importObject,
			maxWrites: 150,
			absent:    true,
		},
		"a controller writes the conditions of the export": {
			interfere: controller(func(api *server) {
				api.set(func(api *server) {
					object, err := api.mcs.Tracker().Get(exportsResource, "shop", "checkout")
					if err != nil {
						return
					}
					next := object.(*mcsv1beta1.ServiceExport).DeepCopy()
					if meta.SetStatusCondition(&next.Status.Conditions, metav1.Condition{Type: "Ready", Status: "False", Reason: "OtherController"}) {
						api.version++
						next.ResourceVersion = "999" + next.ResourceVersion
						_ = api.mcs.Tracker().Update(exportsResource, next, "shop")
					}
				})
			}),
			object:    "ServiceExport shop/checkout",
			maxWrites: 3 * extraPasses,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				api, fed := newAPIServer(t), newFakeFederation()
				api.create(t, &mcsv1beta1.ServiceExport{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "checkout"}})
				stop := tt.interfere(api)
				exportWithAffinity(t, fed, healthy(2))
				writer := api.start(t, "replica-0", fed.Catalog)
				defer writer.stop()

				// Let the backoff grow, and then count the writes of three minutes.
				advance(2 * time.Minute)
				api.clearWrites()
				advance(3 * time.Minute)
				if n := len(api.written()); n == 0 || n > tt.maxWrites {
					t.Errorf("expected some writes in three minutes, and not more than %d, found %d", tt.maxWrites, n)
				}
				if got := writer.Status().Contested; !slices.ContainsFunc(got, func(o string) bool { return strings.HasPrefix(o, tt.object) }) {
					t.Errorf("expected %q to be reported as contested, found %q", tt.object, got)
				}
				if got := gauges(t, writer)["federator_kube_import_contested_services"]; got != 1 {
					t.Errorf("expected one contested service in the metrics, found %v", got)
				}
				if got := api.eventReasons(t); !tt.absent && !slices.ContainsFunc(got, func(e string) bool { return strings.HasSuffix(e, "ChangedBack") }) {
					t.Errorf("expected an Event ChangedBack, found %v", got)
				}

				// The interference ends. After the last pause, a fresh look at all services must find nothing to write.
				stop()
				advance(lastPause + 2*quietPeriod)
				api.clearWrites()
				writer.LookAll()
				advance(time.Minute)
				if got := writer.Status().Contested; len(api.written()) != 0 || len(got) != 0 || len(api.readySources(t)) != 2 {
					t.Errorf("once nothing interferes any more: expected all in place and nothing contested, found %q, %q, %d endpoints",
						api.written(), got, len(api.readySources(t)))
				}
			})
		})
	}
}

// A webhook keeps removing the Service's session affinity, so the writer backs off. Health changes must still reach the
// EndpointSlices at once.
func TestContestedObjectDoesNotBlockEndpoints(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		api, fed := newAPIServer(t), newFakeFederation()
		api.set(func(api *server) { api.mutatingWebhook = removeAffinity })
		exportWithAffinity(t, fed, healthy(2))
		writer := api.start(t, "replica-0", fed.Catalog)
		defer writer.stop()
		advance(10 * time.Minute)
		if len(writer.Status().Contested) == 0 {
			t.Fatal("expected the Service to be contested")
		}
		for _, states := range []string{healthy(1) + unhealthy(1), healthy(2), unhealthy(1) + healthy(1), healthy(2)} {
			exportWithAffinity(t, fed, states)
			advance(20 * time.Millisecond)

			// states has one letter for each endpoint, so this counts the healthy ones.
			if got, want := len(api.readySources(t)), strings.Count(states, healthy(1)); got != want {
				t.Errorf("20 ms after the endpoints became %s: expected %d ready, found %d", states, want, got)
			}
		}
	})
}

// The writer pauses a service that needs more than 8 plans with writes (initialPasses) while its inputs stay the same, because
// another controller may be undoing them. Each case changes an input 32 times. The writes that follow are legitimate, and must cause
// no pause.
func TestCatalogChangesAreNotContested(t *testing.T) {
	west, east := exportSpec("west-1@us-west/a", healthy(2)), exportSpec("east-1@us-east/a", healthy(2))
	for name, step := range map[string]func(t *testing.T, s *server, w *fakeFederation, toggled bool){
		"a region comes and goes": func(t *testing.T, _ *server, w *fakeFederation, toggled bool) {
			local := backend(west)
			if toggled {
				local = backend("west-1@us-west/a", unhealthy(2))
			}
			w.export(t, local, backend(east))
		},
		"an exporter comes and goes": func(t *testing.T, _ *server, w *fakeFederation, toggled bool) {
			if toggled {
				w.export(t, backend(west))
			} else {
				w.export(t, backend(west), backend(east))
			}
		},
		"the service comes and goes": func(t *testing.T, _ *server, w *fakeFederation, toggled bool) {
			if toggled {
				w.export(t)
			} else {
				w.export(t, backend(west), backend(east))
			}
		},
		"it becomes headless and back": func(t *testing.T, _ *server, w *fakeFederation, toggled bool) {
			b := backend(west)
			b.Set.Headless = toggled
			w.export(t, b)
		},
		"exported labels change": func(t *testing.T, _ *server, w *fakeFederation, toggled bool) {
			labels := map[string]string{"team": "a"}
			if toggled {
				labels["team"] = "b"
			}
			w.export(t, withProperties(backend(west), catalog.Properties{Labels: labels}))
		},
		"a user recreates the export": func(t *testing.T, s *server, _ *fakeFederation, toggled bool) {
			export := &mcsv1beta1.ServiceExport{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "checkout"}}
			if !toggled {
				if _, err := s.mcs.MulticlusterV1beta1().ServiceExports("shop").Create(t.Context(), export, metav1.CreateOptions{}); err != nil {
					t.Fatal(err)
				}
			} else if err := s.mcs.Tracker().Delete(exportsResource, "shop", "checkout"); err != nil {
				t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, w := newAPIServer(t), newFakeFederation()
				w.export(t, backend(west), backend(east))
				r := s.start(t, "replica-0", w.Catalog)
				defer r.stop()
				advance(5 * time.Second)
				s.clearWrites()
				for i := range 4 * initialPasses {
					step(t, s, w, i%2 == 1)
					advance(garbageCollectorGrace + time.Second)
					for name, c := range r.leading.Load().throttle.histories {
						if c.pauses > 0 {
							t.Fatalf("step %d: the writer paused %s, want no pause", i, name)
						}
					}
				}
				if n := len(s.written()); n < 2*initialPasses {
					t.Errorf("expected writes at every second step at least, found %d", n)
				}
			})
		})
	}
}

// throttleFixture drives a writeThrottle with a fake clock, for a service that always needs one write.
type throttleFixture struct {
	testing.TB
	writeThrottle
	now    time.Time
	intent intent
	verb   Verb
}

func newThrottleFixture(t testing.TB, v Verb) *throttleFixture {
	return &throttleFixture{
		TB: t, writeThrottle: writeThrottle{histories: map[catalog.ServiceName]*writeHistory{}}, now: start, verb: v,
		intent: intent{service: &catalog.Service{}, conditions: &catalog.Conditions{}},
	}
}

// pass plans once, and writes unless the throttle holds the plan. due then says when to try again.
func (o *throttleFixture) pass() (held bool, due time.Duration, contested []string) {
	o.Helper()
	object := &mcsv1beta1.ServiceImport{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "checkout"}}
	p := Plan{intent: o.intent, Again: true, Writes: []Write{{Verb: o.verb, Object: object}}}
	at := o.hold(checkout, &p, o.now)
	held = len(p.Writes) == 0
	if held == p.Again || held == at.IsZero() {
		o.Errorf("expected a due time and no Again exactly if the plan is held: held is %v, again %v, due %v", held, p.Again, at)
	}
	if !held {
		o.wrote(checkout, &p, 1, o.now)
		return false, 0, p.Contested
	}
	return true, at.Sub(o.now), p.Contested
}

const backToBack = time.Duration(0)

// passUntilHeld runs passes until the throttle holds one. It returns the number of passes before that, and the length of the pause.
func (o *throttleFixture) passUntilHeld(apart time.Duration) (passes int, pause time.Duration) {
	o.Helper()
	for passes < 100 {
		held, due, _ := o.pass()
		if held {
			return passes, due
		}
		passes++
		o.now = o.now.Add(apart)
	}
	o.Fatal("nothing is ever held")
	return 0, 0
}

// planNothing submits a plan without writes.
func (o *throttleFixture) planNothing() (due time.Time, contested []string) {
	p := Plan{intent: o.intent}
	due = o.hold(checkout, &p, o.now)
	return due, p.Contested
}

// Another controller reverts every write. The throttle allows a few passes (executed plans), and then pauses for twice as long as
// before. An Update can affect traffic, so its pauses end at maxTrafficPause (30 s), and those of a status at lastPause (5 min).
func TestThrottlePausesGrowDuringConflict(t *testing.T) {
	for verb, longest := range map[Verb]time.Duration{UpdateStatus: lastPause, Update: maxTrafficPause} {
		for _, apart := range []time.Duration{time.Millisecond, 20 * time.Second, quietPeriod} { // the time between two passes
			throttle := newThrottleFixture(t, verb)
			wantPause := firstPause
			wantPasses := initialPasses
			for n := range 12 {
				passes, pause := throttle.passUntilHeld(apart)
				if passes != wantPasses || pause != min(wantPause, longest) {
					t.Errorf("%s every %v, round %d: %d passes and a pause of %v, expected %d and %v",
						verb, apart, n, passes, pause, wantPasses, min(wantPause, longest))
				}
				if _, _, contested := throttle.pass(); (len(contested) == 1) != (n+1 >= reportAfterPauses) {
					t.Errorf("round %d: expected a report only after reportAfterPauses pauses, found %v", n, contested)
				}
				throttle.now = throttle.now.Add(pause)
				wantPause = min(2*wantPause, lastPause)
				wantPasses = extraPasses
			}
		}
	}
}

// A service is reported as contested after several pauses. Once it has needed no write for quietPeriod, the throttle forgets
// it. prune also forgets a service that has not been planned for two resyncs.
func TestThrottleForgetsResolvedConflict(t *testing.T) {
	throttle := newThrottleFixture(t, Update)

	// Each round writes until the throttle pauses the service, and then waits for that pause to end.
	for range reportAfterPauses {
		_, pause := throttle.passUntilHeld(backToBack)
		throttle.now = throttle.now.Add(pause)
	}

	// planNothing stands for a plan that needs no write, and pass for one that does.
	if due, contested := throttle.planNothing(); len(contested) != 1 || !due.Equal(throttle.now.Add(quietPeriod)) {
		t.Errorf("nothing to write: expected it to stay contested for quietPeriod, found %v until %v", contested, due)
	}
	throttle.now = throttle.now.Add(quietPeriod / 2)
	if _, _, contested := throttle.pass(); len(contested) != 1 {
		t.Error("another write within quietPeriod: expected the service to stay contested")
	}
	throttle.planNothing()
	throttle.now = throttle.now.Add(quietPeriod)
	if due, contested := throttle.planNothing(); len(contested) != 0 || !due.IsZero() || len(throttle.histories) != 0 {
		t.Errorf("after quietPeriod: expected no history, found contested %v, due %v, %d services remembered",
			contested, due, len(throttle.histories))
	}
	if passes, pause := throttle.passUntilHeld(backToBack); passes != initialPasses || pause != firstPause {
		t.Errorf("a new conflict: expected initialPasses and firstPause, found %d passes and a pause of %v", passes, pause)
	}
	throttle.prune(throttle.now.Add(2 * resync))
	if len(throttle.histories) != 1 {
		t.Error("a recently planned service was pruned")
	}
	throttle.prune(throttle.now.Add(2*resync + time.Nanosecond))
	if len(throttle.histories) != 0 {
		t.Error("a service that is no longer planned was not pruned")
	}
}

// The throttle has paused a service's writes, because they keep being reverted. When an input of its plan (the intent) changes, the
// service may execute 5 more plans (extraPasses), and then returns to its long pause. A change of the service's own inputs has that
// effect at once. Inputs that all services share have it at most once in 2 s (rampPause).
func TestThrottleAdmitsNewIntentAtOnce(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(*intent)
		shared bool // the change affects shared inputs, which grant passes only every two seconds
	}{
		"service":    {change: func(i *intent) { i.service = &catalog.Service{} }},
		"verdict":    {change: func(i *intent) { i.verdict.Refused = "by a rule" }},
		"export":     {change: func(i *intent) { i.export = "another" }},
		"generation": {change: func(i *intent) { i.generation++ }},
		"conditions": {change: func(i *intent) { i.conditions = &catalog.Conditions{} }, shared: true},
		"ramp":       {change: func(i *intent) { i.ramp = map[catalog.Locality]uint32{{Region: "us-west"}: 1} }, shared: true},
		"zones":      {change: func(i *intent) { i.zones = map[string]int{"a": 1} }, shared: true},
		"behind":     {change: func(i *intent) { i.behind = "west-1" }, shared: true},
	} {
		throttle := newThrottleFixture(t, UpdateStatus)
		// The pause starts at a second and doubles each time. After seven, it is longer than the minute (quietPeriod) checked below.
		for range 7 {
			_, pause := throttle.passUntilHeld(backToBack)
			throttle.now = throttle.now.Add(pause)
		}
		// Change a shared input now, so that the next such change must wait for rampPause.
		throttle.intent.conditions = &catalog.Conditions{}
		throttle.passUntilHeld(backToBack)
		tt.change(&throttle.intent)
		if tt.shared {
			if held, due, _ := throttle.pass(); !held || due != rampPause {
				t.Errorf("%s: held is %v for %v, expected %v", name, held, due, rampPause)
			}
			throttle.now = throttle.now.Add(rampPause)
		}
		if passes, pause := throttle.passUntilHeld(backToBack); passes != extraPasses || pause < quietPeriod {
			t.Errorf("%s: expected extraPasses and then the long pause again, found %d passes and a pause of %v", name, passes, pause)
		}
	}
}

// The throttle pauses a service that keeps needing writes, because another controller may be undoing them. A drill causes many
// writes too, but each of its steps changes the catalog's conditions. Such a change allows 5 more plans (extraPasses), at most once
// in 2 s (rampPause). So a step may wait for up to 2 s, but must never count as a conflict.
func TestStepsOfADrillAreNotContested(t *testing.T) {
	for _, apart := range []time.Duration{50 * time.Millisecond, 250 * time.Millisecond, time.Second, 3 * time.Second} {
		throttle, written := newThrottleFixture(t, Update), 0
		for range 400 {
			throttle.intent.conditions = &catalog.Conditions{} // a new pointer counts as a change
			held, due, contested := throttle.pass()            // a held plan is not written, and is tried again after due
			if held && due > rampPause || len(contested) > 0 {
				t.Fatalf("steps every %v: held for %v, contested %v", apart, due, contested)
			}
			written += btoi(!held)
			throttle.now = throttle.now.Add(apart)
		}
		// The shortest run has 400 steps of 50 ms. Those 20 s allow extraPasses ten times.
		if history := throttle.histories[checkout]; history.pauses != 0 || written < 10*extraPasses {
			t.Errorf("steps every %v: %d pauses, %d of 400 written", apart, history.pauses, written)
		}
	}
}

// Another controller keeps reverting a service's writes, so the throttle pauses them. A change of the service (a new intent) ends a
// pause early, and only a pause that has run in full doubles the next one. After 100 changes in five seconds, the pause may
// therefore have grown only from 1 s to 2 s and 4 s.
func TestThrottlePausesDoNotGrowWithNewIntents(t *testing.T) {
	throttle := newThrottleFixture(t, UpdateStatus)
	for range 100 { // in five seconds
		throttle.intent.service = &catalog.Service{} // a new pointer counts as a change
		throttle.passUntilHeld(backToBack)
		throttle.now = throttle.now.Add(50 * time.Millisecond)
	}
	if _, pause, _ := throttle.pass(); pause > 4*time.Second {
		t.Errorf("after five seconds of contested health changes: a pause of %v", pause)
	}
	// One write per change is no conflict. Twenty changes, almost a minute (quietPeriod) apart, outlast contestTimeout (15 min), after
	// which the backoff resets.
	for range 20 {
		throttle.intent.service = &catalog.Service{} // a new pointer counts as a change
		throttle.pass()
		throttle.now = throttle.now.Add(quietPeriod - 1)
	}
	if c := throttle.histories[checkout]; c.pauses != 0 {
		t.Errorf("after twenty minutes of health changes only: still contested, %+v", c)
	}
}

// The throttle pauses a service after it has executed 8 plans (initialPasses). A plan can be interrupted after some of its writes.
// Such writes must add up to whole plans, or a service that is always interrupted would never be paused.
func TestThrottleCountsInterruptedPasses(t *testing.T) {
	throttle := writeThrottle{histories: map[catalog.ServiceName]*writeHistory{}}
	p := Plan{Writes: slices.Repeat([]Write{{Object: &corev1.Service{}}}, 4)}
	for range initialPasses {
		for _, executed := range []int{1, 0, 1, 2} { // together one pass of the plan's four writes
			throttle.wrote(checkout, &p, executed, start)
		}
	}
	if left := throttle.histories[checkout].passesLeft; left != 0 {
		t.Errorf("expected all passes to be used up, found %d left", left)
	}
}
