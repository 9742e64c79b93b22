package imports

import (
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kube"
	"github.com/federator/federator/kube/deadnodes"
	"github.com/federator/federator/locality/follow"
)

const (
	// writesPerSecond and writeBurst limit the writes of objects, and eventsPerSecond those of Events.
	writesPerSecond = 160
	writeBurst      = 4
	eventsPerSecond = 15
	// writers is the number of concurrent writes.
	writers = 8
	// writeTimeout limits one write.
	writeTimeout = 10 * time.Second
	// leaseWrites is the maximum number of Lease writes in one second: one to acquire or release it, and one to renew it.
	leaseWrites = 2
)

// MostWritesPerSecond is the maximum number of a Writer's writes that reach the API server in
// any second. It includes objects, requests that were already in flight, Events and the Lease.
// The 2 is for the Events' burst of one, and for one Event in flight.
const MostWritesPerSecond = writesPerSecond + writeBurst + writers + eventsPerSecond + 2 + leaseWrites

// Config configures a [Writer]. Kube's informers must not run yet.
type Config struct {
	Kube    *kube.Cluster
	Catalog *catalog.Catalog
	// Cluster, Region and Replica identify this replica. The writer holds the Lease "federator-imports" in Namespace under
	// the name Replica.
	Cluster, Region, Replica, Namespace string
	// Federation identifies this instance of the trust domain; see [Knowledge]. The value has no spaces, and must not be
	// empty once [Writer.Run] is called.
	Federation func() string
	// Removed reports whether a region was permanently removed.
	Removed func(region string) bool
	// Zones returns the number of nodes in each zone. Without that information, the slices get no zone hints.
	Zones func() map[string]int
	// Settled reports whether the own pods, the zones, and the latencies and paths to the other regions are
	// known after a start. nil means true.
	Settled func() bool
	// May reports whether this replica may write for its cluster. While it may not, it releases
	// the Lease and does not compete for it. nil means true.
	May func() bool
	// DeadNodes may be nil.
	DeadNodes *deadnodes.Watcher
	// Verdict returns [Input.Verdict] for a service, or nil if the service has no ServiceExport.
	Verdict func(catalog.ServiceName) *Verdict
	// Notices become Events; see [Notice]. It may be nil.
	Notices <-chan Notice
	Logger  *slog.Logger
	Metrics prometheus.Registerer
}

// Writer reconciles the imports of a cluster while this replica holds the Lease.
type Writer struct {
	cfg      Config
	objects  *objectCache
	needed   []needed               // the informers that imports require
	optional []cache.InformerSynced // the informers that the writer waits for only briefly
	// lacking returns since when and why a resource cannot be read; see [kube.Cluster.Lacking].
	lacking  func(resource string) (since time.Time, err error)
	limit    *rate.Limiter
	events   *events
	metrics  *writerMetrics
	api      apiStatus
	stats    planStats
	own      *ownPods
	standby  standby
	onePort  atomic.Bool // see [Input.onePort]
	hasIstio atomic.Bool

	leading atomic.Pointer[leadership] // nil unless this replica holds the Lease

	mu        sync.Mutex
	knowledge *Knowledge
	known     time.Time // when knowledge was read
}

type needed struct {
	resource string
	synced   cache.InformerSynced
}

// leadership holds the state for one period of holding the Lease.
type leadership struct {
	queue *queue
	// planners limits concurrent planning, so that a change to all services does not use every CPU.
	planners chan struct{}
	follower *follow.Follower
	throttle writeThrottle
	nudges   chan []catalog.ServiceName

	mu sync.Mutex
	// gone records since when each service has had objects without a ServiceImport.
	gone map[catalog.ServiceName]time.Time
}

// New creates the writer of a cluster and registers its informers.
func New(cfg Config) (*Writer, error) {
	if cfg.Zones == nil {
		cfg.Zones = func() map[string]int { return nil }
	}
	if cfg.Settled == nil {
		cfg.Settled = func() bool { return true }
	}
	if cfg.May == nil {
		cfg.May = func() bool { return true }
	}
	if cfg.Verdict == nil {
		cfg.Verdict = func(catalog.ServiceName) *Verdict { return nil }
	}
	v, err := newObjectCache(cfg.Kube)
	if err != nil {
		return nil, fmt.Errorf("kubernetes imports: %w", err)
	}
	w := &Writer{cfg: cfg, objects: v, lacking: cfg.Kube.Lacking, limit: rate.NewLimiter(writesPerSecond, writeBurst)}
	w.own = &ownPods{Catalog: cfg.Catalog, region: cfg.Region, cluster: cfg.Cluster, replaced: map[catalog.ServiceName]replacement{}}
	w.standby = standby{wake: make(chan struct{}, 1), changed: map[catalog.ServiceName]struct{}{}}
	w.events = newEvents(cfg.Namespace, cfg.Replica, w.uid)
	w.metrics = newWriterMetrics(w)
	for _, m := range w.metrics.all() {
		if err := cfg.Metrics.Register(m); err != nil {
			return nil, fmt.Errorf("kubernetes imports: %w", err)
		}
	}
	if err := w.listen(); err != nil {
		return nil, fmt.Errorf("kubernetes imports: %w", err)
	}
	return w, nil
}

// listen registers the event handlers that queue services.
func (w *Writer) listen() error {
	core := w.cfg.Kube.CoreInformers.Core().V1()
	multi := w.cfg.Kube.MCSInformers.Multicluster().V1beta1()
	nodes := core.Nodes().Informer()
	if err := nodes.AddIndexers(cache.Indexers{byProxy: proxyIndexKeys}); err != nil {
		return err
	}
	endpoints := w.cfg.Kube.CoreInformers.Discovery().V1().EndpointSlices().Informer()
	if err := endpoints.AddIndexers(cache.Indexers{byOwnService: ownServiceIndexKeys}); err != nil {
		return err
	}
	services, namespaces := core.Services().Informer(), core.Namespaces().Informer()
	if err := namespaces.AddIndexers(cache.Indexers{byIstio: istioIndexKeys}); err != nil {
		return err
	}
	w.own.slices = endpoints.GetIndexer()
	queueByName := func(object any) {
		if key, err := cache.DeletionHandlingMetaNamespaceKeyFunc(object); err == nil {
			ns, name, _ := cache.SplitMetaNamespaceKey(key)
			w.Look(catalog.ServiceName{Namespace: ns, Name: name})
		}
	}
	queueByLabel := func(object any) {
		if name, ok := serviceOf(object); ok {
			w.Look(name)
		}
	}
	queueBySlice := func(object any) {
		queueByLabel(object)
		w.queueKeptName(object)
		for _, name := range w.own.sliceChanged(object) {
			w.Look(name)
		}
	}
	for _, l := range []struct {
		informer cache.SharedIndexInformer
		changed  func(any)
		needed   string // the name of the resource, if the informer is required
	}{
		{multi.ServiceImports().Informer(), queueByName, "serviceimports"},
		{multi.ServiceExports().Informer(), queueByName, ""},
		{services, func(object any) { queueByLabel(object); w.queueKeptName(object) }, "services"},
		{endpoints, queueBySlice, "endpointslices"},
		{namespaces, func(object any) { w.noticeIstio(namespaces.GetIndexer()); w.queueNamespace(object) }, ""},
		{nodes, func(any) { w.noticeProxy(nodes.GetIndexer()) }, ""},
	} {
		handler, err := l.informer.AddEventHandler(cache.ResourceEventHandlerFuncs{
			AddFunc:    l.changed,
			UpdateFunc: func(old, next any) { l.changed(old); l.changed(next) },
			DeleteFunc: func(object any) { w.objects.deleted(object); l.changed(object) },
		})
		if err != nil {
			return err
		}
		if l.needed != "" {
			w.needed = append(w.needed, needed{l.needed, handler.HasSynced})
		} else {
			w.optional = append(w.optional, handler.HasSynced)
		}
	}
	return nil
}

// queueNamespace queues the services of a namespace that was created or deleted.
func (w *Writer) queueNamespace(object any) {
	ns, ok := object.(*corev1.Namespace)
	if !ok || w.leading.Load() == nil {
		return
	}
	for _, s := range w.cfg.Catalog.Services() {
		if s.Name.Namespace == ns.Name {
			w.Look(s.Name)
		}
	}
}

// Look queues a service for reconciliation, for example after the verdict on its export changed.
func (w *Writer) Look(name catalog.ServiceName) {
	if t := w.leading.Load(); t != nil {
		t.queue.add(name)
	}
}

// LookAll queues all services, for example after the cluster's zones changed.
func (w *Writer) LookAll() {
	if t := w.leading.Load(); t != nil {
		w.queueAll(t)
	}
}

// queueAll includes services that are no longer exported but still have objects, so that those objects are deleted.
func (w *Writer) queueAll(t *leadership) {
	for _, s := range w.cfg.Catalog.Services() {
		t.queue.add(s.Name)
	}
	for name := range w.objects.names() {
		t.queue.add(name)
	}
}

// StaleSince returns when the API server stopped responding, or zero if it responds.
func (w *Writer) StaleSince() time.Time { return w.api.since() }

// uid returns the UID of the writer's Lease, or of the import or the export of a service.
func (w *Writer) uid(kind string, name catalog.ServiceName) types.UID {
	if kind == kindLease {
		return w.api.lease()
	}
	return w.objects.uid(kind, name)
}

// Leading reports whether this replica is the writer of its cluster.
func (w *Writer) Leading() bool { return w.leading.Load() != nil }

// currentKnowledge returns the versions of the replica's data. It uses a cached value unless that is older than maxAge.
func (w *Writer) currentKnowledge(maxAge time.Duration) *Knowledge {
	w.mu.Lock()
	defer w.mu.Unlock()
	if now := time.Now(); w.knowledge == nil || now.Sub(w.known) > maxAge {
		w.knowledge, w.known = w.takeKnowledge(), now
	}
	return w.knowledge
}

func (w *Writer) takeKnowledge() *Knowledge {
	c := w.cfg.Catalog
	k := &Knowledge{
		Federation: w.cfg.Federation(), Regions: map[string]catalog.Version{},
		Health: map[string]catalog.HealthVersion{}, Removed: w.cfg.Removed,
	}
	for _, region := range c.Known() {
		k.Regions[region] = c.Version(region)
	}
	for cluster := range c.Conditions().ClusterRegion {
		k.Health[cluster] = c.NewestHealth(cluster)
	}
	return k
}
