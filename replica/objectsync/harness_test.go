package objectsync

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic/dynamicinformer"
	"k8s.io/client-go/dynamic/fake"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/yaml"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/failover/drill/drillstore"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/mesh/localcatalog"
	"github.com/federator/federator/test/support/must"
)

const (
	region  = "west"
	cluster = "west-1"
)

var definitions = schema.GroupVersionResource{Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions"}

// harness runs a Syncer between a fake API server and a real catalog. It stands in for the region's
// Raft log and for the publisher. test/kube has the same on real clusters.
type harness struct {
	*testing.T
	*fake.FakeDynamicClient
	catalog  *catalog.Catalog
	local    *localcatalog.Catalog // nil without sidecars
	external *external.Directory

	mu sync.Mutex
	conditions
	exports  map[catalog.ServiceName]exportState
	services map[catalog.ServiceName]bool
	backends map[catalog.ServiceName]struct{}
	// events lists the writes to the federation, and statusWrites counts those to the API server.
	events       []string
	statusWrites int
	// kubernetesEvents has the recorded Events by the kind, namespace and name of their object.
	kubernetesEvents map[string][]string
	metrics          *prometheus.Registry
	seq              uint64
	version          int
}

// conditions are the faults that a test can inject.
type conditions struct {
	outage, oldReplicas, raftDown       error
	uninstalled, oldRBAC, publisherDown bool
	// notLeading makes another replica the writer, and statusesForbidden makes the API server refuse all statuses.
	notLeading, statusesForbidden bool
	// maxProtocol, unless it is zero, is the newest protocol that all replicas support.
	maxProtocol int
	// sidecars and onlyIngress are read only at the start.
	sidecars, onlyIngress bool
}

func resourceOf(name string) schema.GroupVersionResource {
	for _, k := range append(localKinds(storedKinds(), true), rolloutKind(), drillKind()) {
		if string(k.name) == name {
			return schema.GroupVersionResource{Group: k.Group(), Version: k.Versions()[0], Resource: k.Plural}
		}
	}
	return definitions
}

func serviceName(s string) catalog.ServiceName {
	name, _ := catalog.ParseServiceName(s)
	return name
}

// scenario runs a test in a cluster that exports shop/checkout with routes enabled, and has the
// unexported Services shop/v1, shop/v2 and other/api.
func scenario(t *testing.T, initially conditions, test func(*harness)) {
	synctest.Test(t, func(t *testing.T) {
		lists := map[schema.GroupVersionResource]string{}
		for _, k := range append(localKinds(storedKinds(), true), rolloutKind(), drillKind()) {
			lists[resourceOf(string(k.name))] = string(k.name) + "List"
		}
		h := &harness{
			T: t, FakeDynamicClient: fake.NewSimpleDynamicClientWithCustomListKinds(runtime.NewScheme(), lists),
			catalog:    drillstore.NewCatalog(region, region),
			conditions: initially, exports: map[catalog.ServiceName]exportState{}, seq: 1,
			kubernetesEvents: map[string][]string{}, metrics: prometheus.NewRegistry(),
			services: map[catalog.ServiceName]bool{serviceName("shop/v1"): true, serviceName("shop/v2"): true, serviceName("other/api"): true},
		}
		h.PrependReactor("update", "*", h.updateStatus)
		must.OK(h, h.catalog.Reset(catalog.Snapshot{Region: region, Version: catalog.Version{Epoch: 1, Seq: 1}, Records: []catalog.Record{{Cluster: &catalog.Cluster{Name: cluster}}}}, time.Now()))
		h.export("shop/checkout", true)
		config := Config{
			API: h, Services: h, Federation: h, Rollouts: h, Drills: h, RecordEvent: h.recordEvent,
			Cluster: cluster, Region: region, TrustDomain: "example.org", Catalog: h.catalog,
			Leading: func() bool { return !h.injected().notLeading }, Log: slog.New(slog.DiscardHandler), Metrics: h.metrics,
		}
		if initially.sidecars || initially.onlyIngress {
			h.local = newLocalCatalog(h.catalog)
			h.external = external.NewDirectory(h.catalog, "clusterset.local", nil, nil) // it does not run
			config.External = h.external
			config.Local, config.WithoutSidecars = h.local, initially.onlyIngress
		}
		s, err := New(config)
		must.OK(h, err)
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer cancel()
		running.Go(func() { s.Run(ctx) })
		if h.local != nil {
			running.Go(func() { h.local.Run(ctx) })
		}
		h.settle()
		test(h)
	})
}

// settle lets enough simulated time pass for everything that is not rate-limited.
func (h *harness) settle() { h.pass(4 * time.Second) }

func (h *harness) pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (h *harness) inject(c conditions) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.conditions = c
}

func (h *harness) injected() conditions {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.conditions
}

// apply creates or updates an object in the API server, and keeps its status.
func (h *harness) apply(kind, name, spec string) {
	h.Helper()
	resource, o := resourceOf(kind), &unstructured.Unstructured{}
	namespace, name, _ := strings.Cut(name, "/")
	data, err := yaml.YAMLToJSON(fmt.Appendf(nil, "{apiVersion: %s, kind: %s, metadata: {namespace: %q, name: %q}, spec: %s}", resource.GroupVersion(), kind, namespace, name, spec))
	must.OK(h, errors.Join(err, o.UnmarshalJSON(data)))
	if old, err := h.Tracker().Get(resource, namespace, name); err == nil {
		next := old.(*unstructured.Unstructured)
		next.Object["spec"] = o.Object["spec"]
		next.SetGeneration(next.GetGeneration() + 1)
		must.OK(h, h.Tracker().Update(resource, h.stamp(next), namespace))
		return
	}
	o.SetGeneration(1)
	o.SetCreationTimestamp(metav1.Now())
	o.SetUID(types.UID(h.stamp(o).GetResourceVersion()))
	must.OK(h, h.Tracker().Create(resource, o, namespace))
}

func (h *harness) stamp(o *unstructured.Unstructured) *unstructured.Unstructured {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.version++
	o.SetResourceVersion(strconv.Itoa(h.version))
	return o
}

func (h *harness) remove(kind, name string) {
	h.Helper()
	namespace, name, _ := strings.Cut(name, "/")
	must.OK(h, h.Tracker().Delete(resourceOf(kind), namespace, name))
}

func (h *harness) get(kind, name string) *unstructured.Unstructured {
	h.Helper()
	namespace, name, _ := strings.Cut(name, "/")
	o, err := h.Tracker().Get(resourceOf(kind), namespace, name)
	must.OK(h, err)
	return o.(*unstructured.Unstructured)
}

// updateStatus adds the check of the resource version that the fake lacks.
func (h *harness) updateStatus(a clienttesting.Action) (bool, runtime.Object, error) {
	next := a.(clienttesting.UpdateAction).GetObject().(*unstructured.Unstructured)
	if h.injected().statusesForbidden {
		return true, nil, apierrors.NewForbidden(a.GetResource().GroupResource(), next.GetName(), errors.New("no permission"))
	}
	old, err := h.Tracker().Get(a.GetResource(), a.GetNamespace(), next.GetName())
	if err != nil || old.(*unstructured.Unstructured).GetResourceVersion() != next.GetResourceVersion() {
		return true, nil, apierrors.NewConflict(a.GetResource().GroupResource(), next.GetName(), err)
	}
	h.mu.Lock()
	h.statusWrites++
	h.mu.Unlock()
	return true, next, h.Tracker().Update(a.GetResource(), h.stamp(next), a.GetNamespace())
}

// expectStatus compares our conditions, as "GENERATION TYPE=STATUS REASON: MESSAGE" with one on each
// line, with substrings. Without any it expects no conditions.
func (h *harness) expectStatus(kind, name string, want ...string) {
	h.Helper()
	status, got := readStatus[objectStatus](h.get(kind, name)), ""
	for _, p := range status.Parents {
		if p.ControllerName == ControllerName {
			status.Conditions = append(status.Conditions, p.Conditions...)
		}
	}
	for _, c := range status.Conditions {
		got += fmt.Sprintf("%d %s=%s %s: %s\n", c.ObservedGeneration, c.Type, c.Status, c.Reason, c.Message)
	}
	if len(want) == 0 && got != "" || slices.ContainsFunc(want, func(s string) bool { return !strings.Contains(got, s) }) {
		h.Fatalf("%s %.40s: got conditions\n%swant %q", kind, name, got, want)
	}
}

// expectEvents compares the writes to the federation since the last call.
func (h *harness) expectEvents(want ...string) {
	h.Helper()
	if got := h.takeEvents(); !slices.Equal(got, want) {
		h.Fatalf("got writes %q, want %q", got, want)
	}
}

func (h *harness) takeEvents() (events []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	events, h.events = h.events, nil
	return events
}

func (h *harness) recordEvent(on *corev1.ObjectReference, warning bool, reason, message string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if on.UID == "" {
		h.Errorf("kubectl describe would not show an Event on %+v", on)
	}
	key := on.Kind + " " + on.Namespace + "/" + on.Name
	severity := map[bool]string{true: "Warning", false: "Normal"}[warning]
	h.kubernetesEvents[key] = append(h.kubernetesEvents[key], fmt.Sprintf("%s %s: %s", severity, reason, message))
}

// takeKubernetesEvents returns the Events of an object since the last call.
func (h *harness) takeKubernetesEvents(kind, name string) []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	events := h.kubernetesEvents[kind+" "+name]
	delete(h.kubernetesEvents, kind+" "+name)
	return events
}

// commit must be called with the lock held.
func (h *harness) commit(event string, d catalog.Delta) {
	h.seq++
	d.Region, d.Version = region, catalog.Version{Epoch: 1, Seq: h.seq}
	if err := h.catalog.Apply(d, time.Now()); err != nil {
		h.Error(err)
	}
	if event != "" {
		h.events = append(h.events, event)
	}
}

func setOf(name catalog.ServiceName, unexported bool) catalog.Record {
	return catalog.Record{Set: &catalog.EndpointSet{
		SetKey: catalog.SetKey{Cluster: cluster, Service: name}, Source: "kube", Unexported: unexported, Identities: []string{"shop/checkout"},
		Ports:     []catalog.Port{{Name: "http", Number: 80, Protocol: catalog.TCP}},
		Endpoints: []catalog.Endpoint{{ID: "a", Address: netip.MustParseAddr("10.0.0.1"), Weight: 1, Health: catalog.Healthy}},
	}}
}

func (h *harness) export(name string, optedIn bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.exports[serviceName(name)] = exportState{true, optedIn}
	h.commit("", catalog.Delta{Upserts: []catalog.Record{setOf(serviceName(name), false)}})
}

func (h *harness) State() (time.Time, error)         { return time.Time{}, h.injected().outage }
func (h *harness) Lacking(string) (time.Time, error) { return time.Time{}, nil }
func (h *harness) ExportsCurrent() bool              { return true }

func (h *harness) RequireProtocol(protocol int) error {
	if supported := h.injected().maxProtocol; supported != 0 && protocol > supported {
		return fmt.Errorf("this requires protocol %d", protocol)
	}
	return h.injected().oldReplicas
}

func (h *harness) NewInformer(r schema.GroupVersionResource) cache.SharedIndexInformer {
	return dynamicinformer.NewFilteredDynamicInformer(h.FakeDynamicClient, r, "", 0, nil, nil).Informer()
}

func (h *harness) Served(context.Context, schema.GroupVersion) ([]string, error) {
	if h.injected().uninstalled {
		return nil, nil
	}
	served := []string{"egresspolicies", "externalservices"}
	for _, r := range Resources() {
		served = append(served, r.Resource)
	}
	return served, nil
}

func (h *harness) MayList(context.Context, schema.GroupVersionResource) (bool, error) {
	return !h.injected().oldRBAC, nil
}

func (h *harness) AnyOptedIn() bool { return false }

func (h *harness) Export(name catalog.ServiceName) (exported, optedIn bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.exports[name].exported, h.exports[name].optedIn
}

func (h *harness) Publishable(name catalog.ServiceName) bool { return h.services[name] }

// SetBackends publishes with a delay of one call, so that a route that does not wait comes first.
func (h *harness) SetBackends(names map[catalog.ServiceName]struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, written := range []string{"other/api", "shop/v1", "shop/v2"} {
		name := serviceName(written)
		_, wanted := h.backends[name]
		_, still := names[name]
		switch published := h.catalog.Set(region, catalog.SetKey{Cluster: cluster, Service: name}) != nil; {
		case h.publisherDown || h.exports[name].exported:
		case wanted && !published:
			h.commit("publish "+written, catalog.Delta{Upserts: []catalog.Record{setOf(name, true)}})
		case !still && published:
			set := setOf(name, true)
			h.commit("withdraw "+written, catalog.Delta{Deletes: []catalog.RecordKey{set.Key()}})
		}
	}
	h.backends = names
}

func (h *harness) PutObject(_ context.Context, key catalog.ObjectKey, spec []byte, seen catalog.ObjectVersion) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if old := h.catalog.Object(key); old != nil && old.Version != seen {
		return ErrConflict
	}
	if h.raftDown != nil {
		return h.raftDown
	}
	verb := map[bool]string{true: "delete ", false: "put "}[spec == nil]
	h.putObject(verb+strings.TrimPrefix(string(key.Kind), "cluster")+" "+strings.TrimPrefix(key.Name, cluster+"/"), key, spec)
	return nil
}

func (h *harness) putObject(event string, key catalog.ObjectKey, spec []byte) {
	version := catalog.ObjectVersion{Generation: h.seq, HLC: time.Now().UnixNano(), Region: region}
	h.commit(event, catalog.Delta{Upserts: []catalog.Record{{Object: &catalog.Object{ObjectKey: key, Spec: spec, Deleted: spec == nil, Version: version}}}})
}

func (h *harness) putRolloutObject(event string, kind catalog.ObjectKind, id string, value any) {
	spec, _ := yaml.Marshal(value)
	spec, _ = yaml.YAMLToJSON(spec)
	h.putObject(event, catalog.ObjectKey{Kind: kind, Name: canary.ObjectName(id, region)}, spec)
}

// Start always starts a rollout, so that a repeated call shows.
func (h *harness) Start(_ context.Context, document string, _ canary.Trigger, strategy canary.Strategy) (*canary.Plan, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.raftDown != nil {
		return nil, h.raftDown
	}
	service := serviceName("shop/" + strategy.Service)
	r := canary.Rollout{Sequence: h.seq, Spec: canary.Spec{Strategy: strategy}.WithDefaults(), Members: []string{region}, Region: region, Document: document}
	r.Service.Namespace, r.Service.Name = service.Namespace, service.Name
	r.From, r.Spec.Regions = r.Service, r.Members
	r.ID = r.DeriveID()
	h.putRolloutObject("start "+strategy.To, catalog.KindRolloutRun, r.ID, r)
	return &canary.Plan{Rollout: r}, nil
}

func (h *harness) Abort(_ context.Context, _, id, reason string) error {
	h.vote("abort", id, canary.Ballot{Abort: &canary.Abort{State: canary.Aborted, Region: region, Reason: reason}})
	return nil
}

func (h *harness) vote(event, id string, b canary.Ballot) {
	h.mu.Lock()
	defer h.mu.Unlock()
	v := h.catalog.Rollout(id)
	b.Rollout, b.Region, b.Service, b.Sequence, b.Granted = id, region, v.Service, v.Sequence, time.Now()
	h.putRolloutObject(event, catalog.KindRolloutBallot, id, b)
}
