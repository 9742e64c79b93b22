package exports

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/tools/cache"
	"pgregory.net/rapid"
	mcs "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kube"
	"github.com/federator/federator/source"
)

// fakeLink is a connection that a test cuts.
type fakeLink struct {
	mu      sync.Mutex
	since   time.Time
	err     error
	changed chan struct{}
}

func newFakeLink() *fakeLink { return &fakeLink{changed: make(chan struct{})} }

func (l *fakeLink) State() (time.Time, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.since, l.err
}

func (l *fakeLink) Changed() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.changed
}

func (l *fakeLink) set(since time.Time, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.since, l.err = since, err
	close(l.changed)
	l.changed = make(chan struct{})
}

// sourceWithoutInformers is a source over stores that a test fills, without informers.
func sourceWithoutInformers() *Source {
	s := &Source{
		name:     "west",
		link:     newFakeLink(),
		log:      slog.New(slog.DiscardHandler),
		dirty:    newDirty(),
		verdicts: newVerdicts(),
		lacking:  new(kube.Cluster).Lacking,

		hasIPTargets: new(kube.Cluster).HasIPTargets,
	}
	s.metrics, _ = newMetrics(nil, s.verdicts)
	store, listed := func() cache.Store { return cache.NewStore(cache.MetaNamespaceKeyFunc) }, func() bool { return true }
	s.objects = objects{exports: store(), nodes: store(), exportsListed: listed, nodesListed: listed,
		services: cache.NewIndexer(cache.MetaNamespaceKeyFunc, nil),
		slices:   cache.NewIndexer(cache.MetaNamespaceKeyFunc, cache.Indexers{byService: indexSlice})}
	return s
}

// startedWorker returns a worker that has sent its first update, and a pointer to its latest update.
func startedWorker(s *Source) (*worker, *source.Update) {
	last := &source.Update{}
	w := newWorker(s, func(u source.Update) { *last = u })
	s.dirty.markNodes()
	for _, name := range []string{"a", "b", "c", "web"} {
		s.dirty.markService(catalog.ServiceName{Namespace: "shop", Name: name})
	}
	w.begin()
	return w, last
}

func put(store cache.Store, handler cache.ResourceEventHandler, object any) {
	old, existed, _ := store.Get(object)
	_ = store.Add(object)
	if existed {
		handler.OnUpdate(old, object)
	} else {
		handler.OnAdd(object, false)
	}
}

const seenByWatch, missedByWatch = false, true

// deleteObject deletes an object. If missed is true, the handler is notified as after a relist.
func deleteObject(store cache.Store, handler cache.ResourceEventHandler, object any, missed bool) {
	old, existed, _ := store.Get(object)
	if !existed {
		return
	}
	_ = store.Delete(old)
	if missed {
		key, _ := cache.MetaNamespaceKeyFunc(old)
		old = cache.DeletedFinalStateUnknown{Key: key, Obj: old}
	}
	handler.OnDelete(old)
}

// Service a (Sets[0]) gains an endpoint, which waits for the batch that publish sends. Meanwhile an endpoint of b (Sets[1])
// fails, which is sent at once. Unchanged sets keep their memory.
func TestWorkerSendsHealthAtOnceAndBatchesMembership(t *testing.T) {
	s := sourceWithoutInformers()
	for _, name := range []string{"a", "b"} {
		_ = s.objects.exports.Add(testExport(name))
		_ = s.objects.services.Add(testService(name))
		_ = s.objects.slices.Add(testSlice(name+"-1", name, podEndpoint("p1", "10.0.0.1")))
	}
	w, latest := startedWorker(s)
	defer w.batchTimer.Stop()
	first := *latest

	// a gains an endpoint.
	put(s.objects.slices, s.dirty.sliceHandler(), testSlice("a-1", "a", podEndpoint("p1", "10.0.0.1"), podEndpoint("p2", "10.0.0.2")))
	w.processDirty()
	if len(latest.Sets[0].Endpoints) != 1 || !w.batchScheduled {
		t.Fatalf("a new endpoint did not wait: %v", summarize(latest.Sets[0].Endpoints))
	}

	// The endpoint of b fails.
	put(s.objects.slices, s.dirty.sliceHandler(), testSlice("b-1", "b", podEndpoint("p1", "10.0.0.1", notReady)))
	w.processDirty()
	if latest.Sets[1].Endpoints[0].Health != catalog.Unhealthy || len(latest.Sets[0].Endpoints) != 1 {
		t.Fatalf("the health change of b was delayed, or the new endpoint of a was not: %v %v",
			summarize(latest.Sets[0].Endpoints), summarize(latest.Sets[1].Endpoints))
	}
	if &latest.Sets[0].Endpoints[0] != &first.Sets[0].Endpoints[0] {
		t.Error("an unchanged set was copied")
	}

	// The batch is sent.
	w.publish()
	if len(latest.Sets[0].Endpoints) != 2 || &latest.Sets[1].Endpoints[0] == &first.Sets[1].Endpoints[0] {
		t.Errorf("expected the batch to add the endpoint of a and to keep the change of b, found %v", summarize(latest.Sets[0].Endpoints))
	}
}

// An endpoint disappears and returns within one batch. The worker must send the very same set, which the pointer shows.
func TestWorkerSkipsRevertedChange(t *testing.T) {
	s := sourceWithoutInformers()
	_ = s.objects.exports.Add(testExport("a"))
	_ = s.objects.services.Add(testService("a"))
	_ = s.objects.slices.Add(testSlice("a-1", "a", podEndpoint("p1", "10.0.0.1")))
	w, latest := startedWorker(s)
	defer w.batchTimer.Stop()
	before := &latest.Sets[0].Endpoints[0]
	put(s.objects.slices, s.dirty.sliceHandler(), testSlice("a-1", "a"))
	w.processDirty()
	put(s.objects.slices, s.dirty.sliceHandler(), testSlice("a-1", "a", podEndpoint("p1", "10.0.0.1")))
	w.processDirty()
	w.publish()
	if &latest.Sets[0].Endpoints[0] != before {
		t.Error("the set was replaced, although the change was reverted before the batch was sent")
	}
}

// The worker reports an outage once, and sends nothing else while it lasts. Afterwards it sends the current state.
func TestWorkerKeepsStateDuringAPIServerOutage(t *testing.T) {
	s := sourceWithoutInformers()
	link := s.link.(*fakeLink)
	_ = s.objects.exports.Add(testExport("a"))
	_ = s.objects.services.Add(testService("a"))
	w, latest := startedWorker(s)
	defer w.batchTimer.Stop()

	// The outage begins. latest is the last update that the worker has sent.
	errOutage := errors.New("away")
	link.set(t0, errOutage)
	w.checkConnection()
	if latest.Err != errOutage || !latest.StaleSince.Equal(t0) || latest.Sets != nil {
		t.Fatalf("got %+v, want the error and its time", latest)
	}

	// Neither a second check nor a new export causes an update.
	*latest = source.Update{}
	w.checkConnection()
	put(s.objects.exports, s.dirty.serviceHandler(), testExport("b"))
	w.processDirty()
	w.publish()
	if latest.Err != nil || latest.Sets != nil {
		t.Fatalf("sent %+v during the outage", latest)
	}

	// By the time the outage ends, a is no longer exported, and b has a Service.
	deleteObject(s.objects.exports, s.dirty.serviceHandler(), testExport("a"), missedByWatch) // only a relist reveals this deletion
	put(s.objects.services, s.dirty.serviceHandler(), testService("b"))
	link.set(time.Time{}, nil)
	w.checkConnection()
	if len(latest.Sets) != 1 || latest.Sets[0].Service.Name != "b" || latest.Err != nil {
		t.Fatalf("got %+v, want only service b", latest)
	}
}

func TestZonesAreCountedByTheirNodes(t *testing.T) {
	s := sourceWithoutInformers()
	for name, zone := range map[string]string{"n1": "a", "n2": "a", "n3": "b", "n4": ""} {
		_ = s.objects.nodes.Add(&corev1.Node{
			ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{corev1.LabelTopologyZone: zone}},
		})
	}
	if diff := cmp.Diff(map[string]int{"a": 2, "b": 1, "": 1}, s.Zones()); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
	s.objects.nodesListed = func() bool { return false }
	if got := s.Zones(); got != nil {
		t.Errorf("with some of the nodes read: got %v, want that none are known", got)
	}
}

func TestWorkerIgnoresExportBeingDeleted(t *testing.T) {
	s := sourceWithoutInformers()
	_ = s.objects.exports.Add(testExport("a"))
	_ = s.objects.services.Add(testService("a"))
	w, latest := startedWorker(s)
	defer w.batchTimer.Stop()
	if len(latest.Sets) != 1 || len(s.Exports()) != 1 {
		t.Fatalf("expected one set and one verdict at first, got %+v", latest)
	}
	changed := s.Changed()
	terminating := testExport("a")
	terminating.DeletionTimestamp = new(metav1.NewTime(t0))
	put(s.objects.exports, s.dirty.serviceHandler(), terminating)
	w.processDirty()
	w.publish()
	select {
	case <-changed:
	default:
		t.Error("the change of verdicts was not signaled")
	}
	if len(latest.Sets) != 0 || len(s.Exports()) != 0 {
		t.Errorf("expected no set and no verdict, got %+v, %+v", latest, s.Exports())
	}
}

// Turned returns the services whose export verdicts (valid or not, and why) have changed since its last call.
func TestTurnedReportsEachChangeOnce(t *testing.T) {
	s := sourceWithoutInformers()
	for _, name := range []string{"a", "b"} {
		_ = s.objects.exports.Add(testExport(name))
		_ = s.objects.services.Add(testService(name))
	}
	w, _ := startedWorker(s)
	defer w.batchTimer.Stop()
	expectChanged := func(want ...string) {
		t.Helper()
		var got []string
		for name := range s.Turned() {
			got = append(got, name.Name)
		}
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("the verdicts on %q changed, expected %q", got, want)
		}
	}
	expectChanged("a", "b")
	expectChanged()
	deleteObject(s.objects.services, s.dirty.serviceHandler(), testService("a"), seenByWatch)
	put(s.objects.services, s.dirty.serviceHandler(), testService("b")) // the same Service again
	w.processDirty()
	expectChanged("a")
	deleteObject(s.objects.exports, s.dirty.serviceHandler(), testExport("b"), seenByWatch)
	w.processDirty()
	expectChanged("b")
}

// genEvent makes a random change to the cluster's objects. It notifies the handlers either as a watch or as a later relist
// would.
func genEvent(t *rapid.T, s *Source) {
	name := rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "name")
	missed := rapid.Bool().Draw(t, "missed")
	gone := rapid.IntRange(0, 3).Draw(t, "gone") == 0
	var store cache.Store
	var handler cache.ResourceEventHandler
	var object any
	switch rapid.IntRange(0, 4).Draw(t, "kind") {
	case 0:
		store, handler, object = s.objects.exports, s.dirty.serviceHandler(), testExport(name)
	case 1:
		service := testService(name)
		service.Spec.Type = rapid.SampledFrom([]corev1.ServiceType{
			corev1.ServiceTypeClusterIP,
			corev1.ServiceTypeExternalName,
		}).Draw(t, "type")
		service.Spec.ClusterIP = rapid.SampledFrom([]string{"10.96.0.1", "None"}).Draw(t, "ip")
		store, handler, object = s.objects.services, s.dirty.serviceHandler(), service
	case 2:
		node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{
			Name:   rapid.SampledFrom([]string{"n1", "n2"}).Draw(t, "node"),
			Labels: map[string]string{corev1.LabelTopologyZone: rapid.SampledFrom([]string{"", "a", "b"}).Draw(t, "zone")},
		}}
		node.Spec.PodCIDR = rapid.SampledFrom([]string{"", "10.1.0.0/24", "10.2.0.0/24"}).Draw(t, "cidr")
		store, handler, object = s.objects.nodes, s.dirty.nodeHandler(), node
	default: // a slice may belong to any service, and change to another
		slice := testSlice(rapid.SampledFrom([]string{"s1", "s2", "s3"}).Draw(t, "slice"), name)
		for i := range rapid.IntRange(0, 3).Draw(t, "endpoints") {
			pod := rapid.IntRange(0, 3).Draw(t, "pod")
			slice.Endpoints = append(slice.Endpoints, podEndpoint(fmt.Sprint("p", pod), fmt.Sprintf("10.0.%d.%d", pod, i),
				withConditions(rapid.Bool().Draw(t, "ready"), true, rapid.Bool().Draw(t, "terminating")),
				func(e *discoveryv1.Endpoint) { e.NodeName = new(rapid.SampledFrom([]string{"n1", "n2"}).Draw(t, "on")) }))
		}
		store, handler, object = s.objects.slices, s.dirty.sliceHandler(), slice
	}
	if gone {
		deleteObject(store, handler, object, missed)
		return
	}
	put(store, handler, object)
}

// After random events, processed and published at random times, the worker has the same result as a new worker that reads the
// final objects.
func TestWorkerConvergesForAnyEventOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := sourceWithoutInformers()
		w, latest := startedWorker(s)
		defer w.batchTimer.Stop()
		for range rapid.IntRange(1, 40).Draw(t, "events") {
			genEvent(t, s)

			// Half of the events are left unprocessed, so that they pile up.
			switch rapid.IntRange(0, 3).Draw(t, "then") {
			case 0:
				w.processDirty()
			case 1:
				w.processDirty()
				w.publish()
			}
		}
		w.processDirty()
		w.publish()
		fresh := sourceWithoutInformers()
		fresh.objects = s.objects
		other, want := startedWorker(fresh)
		defer other.batchTimer.Stop()
		if diff := cmp.Diff(want, latest, cmpopts.EquateComparable(netip.Addr{}, netip.Prefix{}), cmpopts.EquateEmpty()); diff != "" {
			t.Fatalf("-want +got:\n%s", diff)
		}
		if diff := cmp.Diff(fresh.Exports(), s.Exports(), cmpopts.EquateEmpty()); diff != "" {
			t.Fatal(diff)
		}
	})
}

// A slice without a service, an empty tombstone, a value that is no object and a node's status update mark nothing for
// processing.
func TestHandlersIgnoreIrrelevantEvents(t *testing.T) {
	d := newDirty()
	slice := testSlice("s", "web")
	delete(slice.Labels, discoveryv1.LabelServiceName)
	d.sliceHandler().OnAdd(slice, false)
	d.sliceHandler().OnDelete(cache.DeletedFinalStateUnknown{Key: "shop/x"}) // without the object
	d.serviceHandler().OnDelete(schema.GroupVersion{})
	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "n1"}}
	busy := node.DeepCopy()
	busy.Status.Phase = corev1.NodeRunning
	d.nodeHandler().OnUpdate(node, busy)
	if services, nodes := d.take(); len(services) != 0 || nodes {
		t.Errorf("expected nothing to be dirty, found %v, nodes %v", services, nodes)
	}
}

// BenchmarkMemory measures the memory that one exported endpoint uses in the informers and in the source.
func BenchmarkMemory(b *testing.B) {
	const services, pods = 3000, 10
	heapBytes := func() uint64 {
		runtime.GC()
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return m.HeapAlloc
	}
	for b.Loop() {
		start := heapBytes()
		s := sourceWithoutInformers()
		for i := range services {
			name := fmt.Sprint("s", i)
			_ = s.objects.exports.Add(testExport(name))
			_ = s.objects.services.Add(testService(name))
			slice := testSlice(name+"-1", name)
			for j := range pods {
				slice.Endpoints = append(slice.Endpoints, podEndpoint(fmt.Sprintf("%08d-aaaa-bbbb-cccc-%012d", i, j), fmt.Sprintf("10.%d.%d.%d", i>>8, i&255, j)))
			}
			_ = s.objects.slices.Add(slice)
		}
		informers := heapBytes()
		w := newWorker(s, func(source.Update) {})
		for _, object := range s.objects.exports.List() {
			s.dirty.markService(catalog.ServiceName{Namespace: "shop", Name: object.(*mcs.ServiceExport).Name})
		}
		w.begin()
		b.ReportMetric(float64(informers-start)/services/pods, "informer-bytes/endpoint")
		b.ReportMetric(float64(heapBytes()-informers)/services/pods, "source-bytes/endpoint")
		runtime.KeepAlive(w)
		runtime.KeepAlive(s)
	}
}

// BenchmarkFlip measures one readiness change among 3,000 services.
func BenchmarkFlip(b *testing.B) {
	s := sourceWithoutInformers()
	handler := s.dirty.sliceHandler()
	for i := range 3000 {
		name := fmt.Sprint("s", i)
		_ = s.objects.exports.Add(testExport(name))
		_ = s.objects.services.Add(testService(name))
		s.dirty.markService(catalog.ServiceName{Namespace: "shop", Name: name})
	}
	var slices [2]*discoveryv1.EndpointSlice
	for k := range slices {
		slices[k] = testSlice("s7-1", "s7")
		for j := range 10 {
			slices[k].Endpoints = append(slices[k].Endpoints,
				podEndpoint(fmt.Sprint("p", j), fmt.Sprintf("10.0.0.%d", j+1), withConditions(k == 0, k == 0, false)))
		}
	}
	put(s.objects.slices, handler, slices[0])
	w := newWorker(s, func(source.Update) {})
	w.begin()
	b.ReportAllocs()
	i := 0
	for b.Loop() {
		i++
		put(s.objects.slices, handler, slices[i%2])
		w.processDirty()
	}
}
