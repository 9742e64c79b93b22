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
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/test/leaks"
	"github.com/federator/federator/internal/test/suite"
	"github.com/federator/federator/kube"
	"github.com/federator/federator/kube/api/v1alpha1"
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
	mu      sync.Mutex
	have    map[string]*v1alpha1.ResolutionPolicy
	version int
	writes  []statusWrite
	times   []time.Time
	forbid  bool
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
		_, _ = w.Write([]byte(`{"kind":"Status","apiVersion":"v1","status":"Failure","reason":"Forbidden","code":403,"message":"federator may not update resolutionpolicies/status"}`))
		return
	}
	have := s.have[next.Name]
	if have == nil || have.ResourceVersion != next.ResourceVersion {
		w.WriteHeader(http.StatusConflict)
		_, _ = w.Write([]byte(`{"kind":"Status","apiVersion":"v1","status":"Failure","reason":"Conflict","code":409}`))
		return
	}
	s.version++
	stored := have.DeepCopy()
	stored.Status, stored.ResourceVersion = next.Status, fmt.Sprint(s.version)
	stored.Kind, stored.APIVersion = v1alpha1.KindResolutionPolicy, v1alpha1.GroupVersion().String()
	s.have[next.Name] = stored
	_ = json.NewEncoder(w).Encode(stored)
}

// fakeLink is a Link whose state the test sets.
type fakeLink struct {
	away, lacking error
	since         time.Time
}

func (l *fakeLink) State() (time.Time, error)         { return l.since, l.away }
func (l *fakeLink) Lacking(string) (time.Time, error) { return l.since, l.lacking }
func (l *fakeLink) Changed() <-chan struct{}          { return nil }
func (l *fakeLink) lack(err error, since time.Duration) {
	l.lacking, l.since = err, time.Now().Add(-since)
}

// fakeFederation is a Federation that applies writes to a catalog at once.
type fakeFederation struct {
	t       *testing.T
	catalog *catalog.Catalog
	version uint64
	objects map[string]*catalog.Object
	fails   error
	slow    bool // writes fail shortly before the caller's deadline
	puts    int
}

func newFederated(t *testing.T) *fakeFederation {
	return &fakeFederation{t: t, catalog: catalog.New("west", "west"), objects: map[string]*catalog.Object{}}
}

func (f *fakeFederation) Policies() (out []*catalog.Object) {
	for _, o := range f.objects {
		out = append(out, o)
	}
	return out
}

func (f *fakeFederation) PutPolicy(ctx context.Context, origin catalog.PolicyOrigin, p *catalog.ClusterPolicy, _ catalog.ObjectVersion) error {
	f.puts++
	if f.slow {
		deadline, _ := ctx.Deadline()
		time.Sleep(time.Until(deadline) * 9 / 10)
	}
	if f.fails != nil {
		return f.fails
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
	return f.catalog.Reset(catalog.Snapshot{Region: "west", Version: catalog.Version{Epoch: 1, Seq: f.version}, Records: records}, time.Now())
}

func (f *fakeFederation) Drills() []catalog.DrillView           { return nil }
func (f *fakeFederation) Report(*catalog.DrillView) DrillReport { return DrillReport{} }
func (f *fakeFederation) StartDrill(context.Context, catalog.Drill) error {
	return errors.New("not here")
}
func (f *fakeFederation) StopDrill(_ context.Context, id, reason string) error {
	return errors.New("not here")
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
	o := &registrarFixture{
		t:          t,
		server:     &server{have: map[string]*v1alpha1.ResolutionPolicy{}, version: 10},
		link:       &fakeLink{},
		federation: newFederated(t),
		metrics:    prometheus.NewRegistry(),
	}
	o.leading.Store(true)
	web := httptest.NewServer(o.server)
	t.Cleanup(web.Close)
	client, err := kube.NewFederator(&rest.Config{Host: web.URL, Transport: &http.Transport{DisableKeepAlives: true}})
	if err != nil {
		t.Fatal(err)
	}
	o.Registrar, err = New(Config{
		Kube: &kube.Cluster{Federator: client, FederatorInformers: kube.NewFederatorInformers(client)}, Link: o.link, Cluster: "w1", Region: "west",
		Catalog: o.federation.catalog, Federation: o.federation, Leading: o.leading.Load, Tell: o.hear,
		Logger: slog.New(slog.DiscardHandler), Metrics: o.metrics,
	})
	if err != nil {
		t.Fatal(err)
	}
	o.policies.synced = func() bool { return true }
	return o
}

func (o *registrarFixture) hear(on *corev1.ObjectReference, n Notice) {
	o.events = append(o.events, recordedEvent{on.Kind, on.Namespace, on.Name, string(on.UID), n.Reason, n.Message})
}

// syncInformer copies the server's objects into the informer.
func (o *registrarFixture) syncInformer() {
	o.server.mu.Lock()
	defer o.server.mu.Unlock()
	var all []any
	for _, p := range o.server.have {
		all = append(all, p)
	}
	if err := o.policies.informer.GetStore().Replace(all, ""); err != nil {
		o.t.Fatal(err)
	}
}

func (o *registrarFixture) create(name string) {
	p := testPolicy(name, "checkout", 1, "west")
	p.ResourceVersion = "5"
	o.server.mu.Lock()
	o.server.have[name] = p
	o.server.mu.Unlock()
	o.syncInformer()
}

func (o *registrarFixture) origin(name string) catalog.PolicyOrigin {
	return catalog.PolicyOrigin{Cluster: "w1", Namespace: "shop", Name: name}
}

// expectWrites checks the number of writes to the federation, and the status updates so far.
func (o *registrarFixture) expectWrites(puts int, statuses ...statusWrite) {
	o.t.Helper()
	if o.federation.puts != puts {
		o.t.Errorf("expected %d writes to the federation, found %d", puts, o.federation.puts)
	}
	if diff := cmp.Diff(statuses, o.server.writes); diff != "" {
		o.t.Errorf("status updates (-want +got):\n%s", diff)
	}
}

func TestRegistrarWritesEachChangeOnce(t *testing.T) {
	inForce := statusWrite{Name: "a", Conditions: []conditionSummary{
		{Type: "Ready", Status: "True", Reason: "InForce"},
		{Type: "Conflict", Status: "False", Reason: "NoConflicts"},
		{Type: "Refused", Status: "False", Reason: "Allowed"},
	}}
	o := newRegistrarFixture(t)
	o.create("a")
	ctx := t.Context()
	o.stepPolicies(ctx) // writes the policy to the federation
	o.expectWrites(1)
	o.stepPolicies(ctx) // finds it there, and writes the status
	o.expectWrites(1, inForce)
	o.stepPolicies(ctx) // the informer does not show the write yet
	o.expectWrites(1, inForce)
	o.syncInformer()
	o.stepPolicies(ctx)
	o.expectWrites(1, inForce)
	if got := o.counts(); !maps.Equal(got, map[string]float64{"InForce": 1}) {
		t.Errorf("expected one policy to be counted as in force, found %v", got)
	}
}

// counts returns the number of policies for each reason, from the metric.
func (o *registrarFixture) counts() map[string]float64 {
	families, err := o.metrics.Gather()
	if err != nil {
		o.t.Fatal(err)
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
	o := newRegistrarFixture(t)
	o.create("a")
	ctx := t.Context()
	o.stepPolicies(ctx)
	clear(o.server.have)
	o.syncInformer()
	for what, change := range map[string]func(){
		"the API server is away":           func() { o.link.away = errors.New("away") },
		"the informer has not read all":    func() { o.policies.synced = func() bool { return false } },
		"the kind may not be read":         func() { o.link.lack(errors.New("forbidden"), time.Hour) },
		"the kind is missing for a moment": func() { o.link.lack(kube.ErrNotInstalled, time.Second) },
		"another replica is the writer":    func() { o.leading.Store(false) },
		"the kind is missing during an outage": func() {
			o.link.lack(kube.ErrNotInstalled, time.Hour)
			o.link.away = errors.New("away")
		},
	} {
		change()
		o.stepPolicies(ctx)
		if len(o.federation.catalog.ClusterPolicies()) != 1 {
			t.Errorf("%s: expected the policy to stay", what)
		}
		o.link.away, o.link.lacking, o.policies.synced = nil, nil, func() bool { return true }
		o.leading.Store(true)
	}
	o.link.lack(fmt.Errorf("kubernetes: %w resolutionpolicies", kube.ErrNotInstalled), time.Hour)
	o.stepPolicies(ctx)
	if len(o.federation.catalog.ClusterPolicies()) != 0 {
		t.Error("expected the policy to go with its kind")
	}
}

// Every pass retries the write to the federation, but the status Pending is written only once.
func TestRegistrarReportsAndRetriesFailedWrite(t *testing.T) {
	o := newRegistrarFixture(t)
	o.create("a")
	o.federation.fails = errors.New("no majority")
	ctx := t.Context()
	o.stepPolicies(ctx)
	o.stepPolicies(ctx)
	o.expectWrites(2, statusWrite{Name: "a", Conditions: []conditionSummary{{Type: "Ready", Status: "False", Reason: "Pending"}}})
	o.stepPolicies(ctx)
	o.expectWrites(3, statusWrite{Name: "a", Conditions: []conditionSummary{{Type: "Ready", Status: "False", Reason: "Pending"}}})
	o.federation.fails = nil
	o.stepPolicies(ctx)
	o.stepPolicies(ctx)
	if got := conditionsOf(o.server.have["a"]); len(got) == 0 || got[0] != readyInForce {
		t.Errorf("expected the policy to be in force, found %+v", got)
	}
}

func TestRegistrarThatIsNotTheWriterWritesNothing(t *testing.T) {
	o := newRegistrarFixture(t)
	o.leading.Store(false)
	o.create("a")
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- o.Run(ctx) }()
	o.Look()
	time.Sleep(2 * debounce)
	if got := o.counts(); len(got) > 0 {
		t.Errorf("expected no counts on a replica that does not write, found %v", got)
	}
	cancel()
	if err := <-done; err != nil {
		t.Error(err)
	}
	o.expectWrites(0)
}

func TestStatusWritesAreRateLimited(t *testing.T) {
	suite.Long.Require(t)
	o := newRegistrarFixture(t)
	for i := range 40 {
		o.create(fmt.Sprintf("p%02d", i))
	}
	ctx := t.Context()
	for o.stepPolicies(ctx); len(o.written()) < 40; o.stepPolicies(ctx) {
		time.Sleep(5 * time.Millisecond) // the interval between triggered reconciliations
	}
	if o.federation.puts != 40 {
		t.Errorf("expected 40 policies to arrive, found %d", o.federation.puts)
	}
	times := o.written()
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
}

// written is when the statuses were written.
func (o *registrarFixture) written() []time.Time {
	o.server.mu.Lock()
	defer o.server.mu.Unlock()
	return slices.Clone(o.server.times)
}

func TestPolicyEventIsRecordedOnceWithItsStatus(t *testing.T) {
	o := newRegistrarFixture(t)
	o.create("a")
	ctx := t.Context()
	for range 3 {
		o.stepPolicies(ctx)
		o.syncInformer()
	}
	want := []recordedEvent{{
		Kind:      "ResolutionPolicy",
		Namespace: "shop",
		Name:      "a",
		UID:       "a",
		Reason:    "InForce",
		Message:   "the policy is in effect for shop/checkout in every region",
	}}
	if diff := cmp.Diff(want, o.events); diff != "" {
		t.Errorf("Events (-want +got):\n%s", diff)
	}
	o.events = nil
	o.server.forbid = true
	o.federation.catalog = catalog.New("west", "west") // the federation has lost the policy
	o.cfg.Catalog = o.federation.catalog
	o.stepPolicies(ctx)
	if len(o.events) > 0 {
		t.Errorf("expected no Event for a status that could not be written, found %v", o.events)
	}
}
