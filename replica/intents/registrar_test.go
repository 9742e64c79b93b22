package intents

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kube"
	"github.com/federator/federator/kube/api/v1alpha1"
	"github.com/federator/federator/test/support/leaks"
	"github.com/federator/federator/test/support/must"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// statusWrite is one update of a policy's status.
type statusWrite struct {
	Name       string
	Conditions []conditionSummary
}

// recordedEvent is an Event with the object that it was recorded on.
type recordedEvent struct {
	Kind, Namespace, Name, UID string
	Reason, Message            string
}

// server is a fake API server for status updates of ResolutionPolicies. It checks and increments resource versions. Tests
// fill the informer themselves.
type server struct {
	mu       sync.Mutex
	policies map[string]*v1alpha1.ResolutionPolicy
	version  int
	writes   []statusWrite
	times    []time.Time
	forbid   bool
}

// RoundTrip serves a request without a network, so that tests can use simulated time.
func (s *server) RoundTrip(r *http.Request) (*http.Response, error) {
	response := httptest.NewRecorder()
	s.ServeHTTP(response, r)
	return response.Result(), nil
}

// ServeHTTP implements [http.Handler].
func (s *server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var next v1alpha1.ResolutionPolicy
	if r.Method != http.MethodPut || !strings.HasSuffix(r.URL.Path, "/status") || json.NewDecoder(r.Body).Decode(&next) != nil {
		http.Error(w, "unexpected "+r.Method+" "+r.URL.Path, http.StatusBadRequest)
		return
	}
	s.writes = append(s.writes, statusWrite{Name: next.Name, Conditions: conditionsOf(&next)})
	s.times = append(s.times, time.Now())
	w.Header().Set("Content-Type", "application/json")
	if s.forbid {
		w.WriteHeader(http.StatusForbidden)
		_, _ = w.Write([]byte(`{"kind":"Status","apiVersion":"v1","status":"Failure","reason":"Forbidden","code":403,` +
			`"message":"federator may not update resolutionpolicies/status"}`))
		return
	}
	have := s.policies[next.Name]
	if have == nil || have.ResourceVersion != next.ResourceVersion {
		w.WriteHeader(http.StatusConflict)
		_, _ = w.Write([]byte(`{"kind":"Status","apiVersion":"v1","status":"Failure","reason":"Conflict","code":409}`))
		return
	}
	s.version++
	stored := have.DeepCopy()
	stored.Status, stored.ResourceVersion = next.Status, fmt.Sprint(s.version)
	stored.Kind = v1alpha1.KindResolutionPolicy
	stored.APIVersion = v1alpha1.GroupVersion().String()
	s.policies[next.Name] = stored
	_ = json.NewEncoder(w).Encode(stored)
}

// fakeLink is a Link whose state the test sets.
type fakeLink struct {
	outage, lacking error
	since           time.Time
}

func (l *fakeLink) State() (time.Time, error)         { return l.since, l.outage }
func (l *fakeLink) Lacking(string) (time.Time, error) { return l.since, l.lacking }
func (l *fakeLink) Changed() <-chan struct{}          { return nil }
func (l *fakeLink) setUnreadable(err error, ago time.Duration) {
	l.lacking, l.since = err, time.Now().Add(-ago)
}

// fakeFederation is a Federation that applies writes to a catalog at once.
type fakeFederation struct {
	catalog *catalog.Catalog
	version uint64
	objects map[string]*catalog.Object
	putErr  error
	slow    bool // writes fail shortly before the caller's deadline
	puts    int
}

func newFakeFederation() *fakeFederation {
	return &fakeFederation{catalog: catalog.New("west", "west"), objects: map[string]*catalog.Object{}}
}

func (f *fakeFederation) Policies() (out []*catalog.Object) {
	for _, o := range f.objects {
		out = append(out, o)
	}
	return out
}

func (f *fakeFederation) PutPolicy(
	ctx context.Context, origin catalog.PolicyOrigin, p *catalog.ClusterPolicy, _ catalog.ObjectVersion,
) error {
	f.puts++
	if f.slow {
		deadline, _ := ctx.Deadline()
		time.Sleep(time.Until(deadline) * 9 / 10)
	}
	if f.putErr != nil {
		return f.putErr
	}
	f.version++
	o := &catalog.Object{
		ObjectKey: origin.Key(),
		Version:   catalog.ObjectVersion{Generation: f.version, HLC: int64(f.version), Region: "west"},
		Deleted:   p == nil,
	}
	if p != nil {
		o.Spec, _ = json.Marshal(p)
	}
	f.objects[o.Name] = o
	records := []catalog.Record{{Region: &catalog.Region{Name: "west", Epoch: 1, Clusters: []string{"w1"}}}}
	for _, one := range f.objects {
		records = append(records, catalog.Record{Object: one})
	}
	return f.catalog.Reset(catalog.Snapshot{
		Region:  "west",
		Version: catalog.Version{Epoch: 1, Seq: f.version},
		Records: records,
	}, time.Now())
}

func (f *fakeFederation) Drills() []catalog.DrillView           { return nil }
func (f *fakeFederation) Report(*catalog.DrillView) DrillReport { return DrillReport{} }
func (f *fakeFederation) StartDrill(context.Context, catalog.Drill) error {
	return errors.New("the fake has no drills")
}
func (f *fakeFederation) StopDrill(_ context.Context, id, reason string) error {
	return errors.New("the fake has no drills")
}

// registrarFixture connects a registrar to a fake API server and a fake federation.
type registrarFixture struct {
	*Registrar
	t          *testing.T
	server     *server
	link       *fakeLink
	federation *fakeFederation
	leading    atomic.Bool
	metrics    *prometheus.Registry
	events     []recordedEvent
}

func newRegistrarFixture(t *testing.T) *registrarFixture {
	t.Helper()
	f := &registrarFixture{
		t:          t,
		server:     &server{policies: map[string]*v1alpha1.ResolutionPolicy{}, version: 10},
		link:       &fakeLink{},
		federation: newFakeFederation(),
		metrics:    prometheus.NewRegistry(),
	}
	f.leading.Store(true)
	client := must.Get(kube.NewFederator(&rest.Config{Host: "http://127.0.0.1", Transport: f.server, QPS: -1}))
	f.Registrar = must.Get(New(Config{
		Kube: &kube.Cluster{Federator: client, FederatorInformers: kube.NewFederatorInformers(client)},
		Link: f.link, Cluster: "w1", Region: "west",
		Catalog: f.federation.catalog, Federation: f.federation, Leading: f.leading.Load, Tell: f.recordEvent,
		Logger: slog.New(slog.DiscardHandler), Metrics: f.metrics,
	}))
	f.policies.synced = func() bool { return true }
	return f
}

// withRegistrar runs a test in simulated time. The status writer runs, but the test triggers each reconciliation.
func withRegistrar(t *testing.T, test func(*testing.T, *registrarFixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := newRegistrarFixture(t)
		go f.statuses.Run(t.Context())
		test(t, f)
	})
}

// reconcileOnce reconciles the policies, and waits for the status updates that the rate limit admits at once.
func (f *registrarFixture) reconcileOnce() {
	f.reconcilePolicies(f.t.Context())
	synctest.Wait()
}

func (f *registrarFixture) recordEvent(on *corev1.ObjectReference, n Notice) {
	f.events = append(f.events, recordedEvent{on.Kind, on.Namespace, on.Name, string(on.UID), n.Reason, n.Message})
}

// syncInformer copies the server's objects into the informer.
func (f *registrarFixture) syncInformer() {
	f.server.mu.Lock()
	defer f.server.mu.Unlock()
	var all []any
	for _, p := range f.server.policies {
		all = append(all, p)
	}
	if err := f.policies.store.Replace(all, ""); err != nil {
		f.t.Fatal(err)
	}
}

// create adds a policy for shop/checkout to the API server and to the informer.
func (f *registrarFixture) create(name string) {
	p := testPolicy(name, "checkout", t0.Add(time.Minute), "west")
	p.ResourceVersion = "5"
	f.server.mu.Lock()
	f.server.policies[name] = p
	f.server.mu.Unlock()
	f.syncInformer()
}

func (f *registrarFixture) origin(name string) catalog.PolicyOrigin {
	return catalog.PolicyOrigin{Cluster: "w1", Namespace: "shop", Name: name}
}

// expectWrites checks the number of writes to the federation, and the status updates so far.
func (f *registrarFixture) expectWrites(puts int, statuses ...statusWrite) {
	f.t.Helper()
	if f.federation.puts != puts {
		f.t.Errorf("expected %d writes to the federation, found %d", puts, f.federation.puts)
	}
	if diff := cmp.Diff(statuses, f.server.writes); diff != "" {
		f.t.Errorf("status updates (-want +got):\n%s", diff)
	}
}

// A new policy causes one write to the federation and one status update, however often the registrar reconciles.
func TestRegistrarWritesEachChangeOnce(t *testing.T) {
	inForce := statusWrite{Name: "a", Conditions: []conditionSummary{
		{Type: "Ready", Status: "True", Reason: "InForce"},
		{Type: "Conflict", Status: "False", Reason: "NoConflicts"},
		{Type: "Refused", Status: "False", Reason: "Allowed"},
	}}
	withRegistrar(t, func(t *testing.T, f *registrarFixture) {
		f.create("a")
		f.reconcileOnce() // writes the policy to the federation
		f.expectWrites(1)
		f.reconcileOnce() // finds it there, and writes the status
		f.expectWrites(1, inForce)
		f.reconcileOnce() // the informer does not show the write yet
		f.expectWrites(1, inForce)
		f.syncInformer()
		f.reconcileOnce()
		f.expectWrites(1, inForce)
		if got := f.policiesByReason(); !maps.Equal(got, map[string]float64{"InForce": 1}) {
			t.Errorf("expected one policy to be counted as in force, found %v", got)
		}
	})
}

// policiesByReason returns the number of policies for each reason, from the metric.
func (f *registrarFixture) policiesByReason() map[string]float64 {
	families, err := f.metrics.Gather()
	if err != nil {
		f.t.Fatal(err)
	}
	out := map[string]float64{}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == "federator_kube_resolution_policies" {
				out[m.GetLabel()[0].GetValue()] = m.GetGauge().GetValue()
			}
		}
	}
	return out
}

// The policy vanishes from the informer. That counts as a deletion only if the list is trustworthy, or the CRD has long been gone.
func TestRegistrarKeepsPoliciesWhileItCannotReadTheCluster(t *testing.T) {
	withRegistrar(t, func(t *testing.T, f *registrarFixture) {
		f.create("a")
		f.reconcileOnce()
		clear(f.server.policies)
		f.syncInformer()
		for what, change := range map[string]func(){
			"the API server is down":           func() { f.link.outage = errors.New("outage") },
			"the informer is not synced":       func() { f.policies.synced = func() bool { return false } },
			"the kind may not be read":         func() { f.link.setUnreadable(errors.New("forbidden"), time.Hour) },
			"the kind is missing for a moment": func() { f.link.setUnreadable(kube.ErrNotInstalled, time.Second) },
			"another replica is the writer":    func() { f.leading.Store(false) },
			"the kind is missing during an outage": func() {
				f.link.setUnreadable(kube.ErrNotInstalled, time.Hour)
				f.link.outage = errors.New("outage")
			},
		} {
			change()
			f.reconcileOnce()
			if len(f.federation.catalog.ClusterPolicies()) != 1 {
				t.Errorf("%s: expected the policy to stay", what)
			}

			// Undo the change.
			f.link.outage = nil
			f.link.lacking = nil
			f.policies.synced = func() bool { return true }
			f.leading.Store(true)
		}
		f.link.setUnreadable(fmt.Errorf("kubernetes: %w resolutionpolicies", kube.ErrNotInstalled), time.Hour)
		f.reconcileOnce()
		if len(f.federation.catalog.ClusterPolicies()) != 0 {
			t.Error("expected the policy to be deleted an hour after its CRD")
		}
	})
}

// Every pass retries the write to the federation, but the status Pending is written only once.
func TestRegistrarReportsAndRetriesFailedWrite(t *testing.T) {
	withRegistrar(t, func(t *testing.T, f *registrarFixture) {
		f.create("a")
		f.federation.putErr = errors.New("no majority")
		f.reconcileOnce()
		f.reconcileOnce()
		// The number counts the attempts to write to the federation, one for each pass so far.
		f.expectWrites(2, statusWrite{Name: "a", Conditions: []conditionSummary{{Type: "Ready", Status: "False", Reason: "Pending"}}})
		f.reconcileOnce()
		f.expectWrites(3, statusWrite{Name: "a", Conditions: []conditionSummary{{Type: "Ready", Status: "False", Reason: "Pending"}}})
		f.syncInformer()
		f.federation.putErr = nil
		f.reconcileOnce()
		f.reconcileOnce()
		if got := conditionsOf(f.server.policies["a"]); len(got) == 0 || got[0] != readyInForce {
			t.Errorf("expected the policy to be in force, found %+v", got)
		}
	})
}

// A replica that does not hold the cluster's Lease neither writes a policy nor counts it in its metrics.
func TestRegistrarThatIsNotTheWriterWritesNothing(t *testing.T) {
	f := newRegistrarFixture(t)
	f.leading.Store(false)
	f.create("a")
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- f.Run(ctx) }()
	f.Look() // triggers a reconciliation
	time.Sleep(2 * debounce)
	if got := f.policiesByReason(); len(got) > 0 {
		t.Errorf("expected no counts on a replica that does not write, found %v", got)
	}
	cancel()
	if err := <-done; err != nil {
		t.Error(err)
	}
	f.expectWrites(0)
}

// 40 policies need a status at once. All get one, but never more than MostWritesPerSecond in a second.
func TestStatusWritesAreRateLimited(t *testing.T) {
	withRegistrar(t, func(t *testing.T, f *registrarFixture) {
		for i := range 40 {
			f.create(fmt.Sprintf("p%02d", i))
		}
		f.reconcileOnce() // writes the policies to the federation
		f.reconcileOnce() // queues their statuses
		time.Sleep(time.Minute)
		if n := len(f.statusWriteTimes()); n != 40 {
			t.Errorf("expected 40 status updates, found %d", n)
		}
		if f.federation.puts != 40 {
			t.Errorf("expected 40 policies to arrive, found %d", f.federation.puts)
		}
		times := f.statusWriteTimes()
		for i, from := range times {
			n := 0
			for _, at := range times[i:] {
				if at.Sub(from) < time.Second {
					n++
				}
			}
			if n > MostWritesPerSecond {
				t.Fatalf("expected at most %d writes in any second, found %d", MostWritesPerSecond, n)
			}
		}
	})
}

// statusWriteTimes returns when the statuses were written.
func (f *registrarFixture) statusWriteTimes() []time.Time {
	f.server.mu.Lock()
	defer f.server.mu.Unlock()
	return slices.Clone(f.server.times)
}

// An Event is recorded only when the status update that it describes has succeeded.
func TestPolicyEventIsRecordedOnceWithItsStatus(t *testing.T) {
	withRegistrar(t, func(t *testing.T, f *registrarFixture) {
		f.create("a")
		for range 3 {
			f.reconcileOnce()
			f.syncInformer()
		}
		want := []recordedEvent{{
			Kind:      "ResolutionPolicy",
			Namespace: "shop",
			Name:      "a",
			UID:       "a",
			Reason:    "InForce",
			Message:   "the policy is in effect for shop/checkout in every region",
		}}
		if diff := cmp.Diff(want, f.events); diff != "" {
			t.Errorf("Events (-want +got):\n%s", diff)
		}

		// The API server now rejects status updates.
		f.events = nil
		f.server.forbid = true
		f.federation.catalog = catalog.New("west", "west") // the catalog has lost the policy, so the status must change to Pending
		f.cfg.Catalog = f.federation.catalog
		f.reconcileOnce()
		if n := len(f.statusWriteTimes()); n != 2 {
			t.Errorf("expected one successful and one rejected status update, found %d", n)
		}
		if len(f.events) > 0 {
			t.Errorf("expected no Event for a status that could not be written, found %v", f.events)
		}
	})
}
