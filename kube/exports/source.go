package exports

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/kube"
	"github.com/federator/federator/kube/deadnodes"
	"github.com/federator/federator/source"
)

// batchDelay is how long membership changes are batched. A rollout changes a service several
// times per second. Health changes are not delayed.
const batchDelay = 50 * time.Millisecond

const (
	// optionalSyncTimeout is how long the first update waits for ServiceExports and nodes after Services
	// and EndpointSlices have synced. Without ServiceExports, the published services count as
	// exported. Without nodes, zones come only from EndpointSlices, and the client networks
	// stay as published.
	optionalSyncTimeout = 5 * time.Second
	// recheckInterval is how often the source checks whether an unreadable kind has become readable.
	recheckInterval = 5 * time.Second
)

// byService is the index of EndpointSlices by their service, "NAMESPACE/NAME".
const byService = "federator.dev/service"

// Link reports the state of the connection to the API server. [kube.Cluster] implements it.
type Link interface {
	// State returns since when and why the informers' caches may be stale. The error is nil if
	// they are current.
	State() (since time.Time, err error)
	// Changed is closed at the next change of State.
	Changed() <-chan struct{}
}

// Options configures a [Source].
type Options struct {
	// Cluster must not be running yet, because the source registers informers with it.
	Cluster *kube.Cluster
	// Link is the connection that the informers use.
	Link Link
	// Name is the cluster's name in the federation.
	Name string
	// Published is used in place of the ServiceExports while those cannot be read. It may be nil.
	Published Published
	// AwaitBackends delays the first update until [Source.SetBackends] is called, so that a
	// restart does not withdraw the backends of routes.
	AwaitBackends bool
	// Builtin is a Service of federator itself, which is exported without a ServiceExport. It may be zero.
	Builtin catalog.ServiceName
	// Sidecars, if set, makes the source watch pods, and mark the endpoints that have a transparent sidecar.
	Sidecars interface {
		// Of reports whether a pod has a sidecar, and which ports the sidecar does not capture.
		Of(*corev1.Pod) (has bool, excluded []uint16)
	}
	// DeadNodes, if set, withdraws the endpoints of nodes that do not answer. The source runs it.
	DeadNodes *deadnodes.Watcher
	Log       *slog.Logger
	Metrics   prometheus.Registerer
}

// Published looks up the services that a cluster has already published.
type Published interface {
	// PublishedOf returns the published endpoint set of a Service, or nil.
	PublishedOf(catalog.ServiceName) *catalog.EndpointSet
}

// Source is a Kubernetes cluster as a source of services. It implements [source.Source].
type Source struct {
	name      string
	link      Link
	log       *slog.Logger
	objects   objects
	dirty     *dirty
	verdicts  *verdicts
	metrics   *metrics
	backends  backendSet
	builtin   catalog.ServiceName
	sidecars  *sidecars          // nil unless they are enabled
	deadNodes *deadnodes.Watcher // may be nil
	// needed are the handlers of Services and EndpointSlices, which must sync before the first update. The rest are optional.
	needed, optional []cache.DoneChecker
	published        func(catalog.ServiceName) *catalog.EndpointSet
	lacking          func(resource string) (since time.Time, err error) // why a resource is unreadable
	hasIPTargets     func(catalog.ServiceName) bool
}

var _ source.Source = (*Source)(nil)

type objects struct {
	exports, nodes   cache.Store
	services, slices cache.Indexer
	// These report whether the ServiceExports and the nodes have been listed.
	exportsListed, nodesListed cache.InformerSynced
}

func (o objects) allNodes() []*corev1.Node {
	return lists.Map(o.nodes.List(), func(object any) *corev1.Node { return object.(*corev1.Node) })
}

// New creates a source and registers its informers. Call it before the cluster runs.
func New(o Options) (*Source, error) {
	s := &Source{
		name: o.Name, link: o.Link, log: o.Log.With("cluster", o.Name), dirty: newDirty(), verdicts: newVerdicts(),
		lacking: o.Cluster.Lacking, hasIPTargets: o.Cluster.HasIPTargets, builtin: o.Builtin, deadNodes: o.DeadNodes,
	}
	s.published = func(catalog.ServiceName) *catalog.EndpointSet { return nil }
	if o.Published != nil {
		s.published = o.Published.PublishedOf
	}
	if o.AwaitBackends {
		s.backends.known = make(chan struct{})
	}
	var err error
	if s.metrics, err = newMetrics(o.Metrics, s.verdicts); err != nil {
		return nil, err
	}
	exports := o.Cluster.MCSInformers.Multicluster().V1beta1().ServiceExports().Informer()
	services := o.Cluster.CoreInformers.Core().V1().Services().Informer()
	nodes := o.Cluster.CoreInformers.Core().V1().Nodes().Informer()
	slices := o.Cluster.CoreInformers.Discovery().V1().EndpointSlices().Informer()
	if err := slices.AddIndexers(cache.Indexers{byService: indexSlice}); err != nil {
		return nil, err
	}
	s.objects = objects{exports: exports.GetStore(), services: services.GetIndexer(), nodes: nodes.GetStore(),
		slices: slices.GetIndexer(), exportsListed: exports.HasSynced, nodesListed: nodes.HasSynced}
	for _, watched := range []struct {
		informer cache.SharedIndexInformer
		handler  cache.ResourceEventHandler
	}{
		{exports, s.dirty.serviceHandler()}, {services, s.dirty.serviceHandler()},
		{nodes, s.dirty.nodeHandler()}, {slices, s.dirty.sliceHandler()},
	} {
		registration, err := watched.informer.AddEventHandler(watched.handler)
		if err != nil {
			return nil, err
		}
		if watched.informer == nodes || watched.informer == exports {
			s.optional = append(s.optional, registration.HasSyncedChecker())
		} else {
			s.needed = append(s.needed, registration.HasSyncedChecker())
		}
	}
	if err := o.Cluster.WatchTargetGroups(s.dirty.markService); err != nil {
		return nil, err
	}
	if o.Sidecars != nil {
		return s, s.watchSidecars(o, slices)
	}
	return s, nil
}

func indexSlice(object any) ([]string, error) {
	if slice, ok := object.(*discoveryv1.EndpointSlice); ok {
		if name, ok := serviceOf(slice); ok {
			return []string{name.String()}, nil
		}
	}
	return nil, nil
}

// Verdict returns the verdict on a service's ServiceExport, or false if there is none.
func (s *Source) Verdict(name catalog.ServiceName) (Verdict, bool) { return s.verdicts.get(name) }

// Zones returns the number of nodes in each zone. Nodes without a zone are counted under "". The result is nil until the
// nodes have been listed.
func (s *Source) Zones() map[string]int {
	if !s.objects.nodesListed() {
		return nil
	}
	counts := map[string]int{}
	for _, zone := range topologyOf(s.objects.allNodes()).zones {
		counts[zone]++
	}
	return counts
}

// Turned returns the services whose verdicts changed or were deleted since the last call. It supports only one caller.
func (s *Source) Turned() map[catalog.ServiceName]struct{} { return s.verdicts.takeUpdated() }

// Changed returns a channel that is closed when [Source.Exports] next changes. Call it before Exports.
func (s *Source) Changed() <-chan struct{} { return s.verdicts.next() }

// Run implements [source.Source]. It sends no update until the informers have synced, except
// those of unreadable exports and nodes.
func (s *Source) Run(ctx context.Context, out func(source.Update)) error {
	var wg sync.WaitGroup
	defer wg.Wait()
	synced := make(chan struct{})
	wg.Go(func() {
		if s.waitForSync(ctx) {
			close(synced)
		}
	})
	if s.deadNodes != nil {
		wg.Go(func() { s.deadNodes.Run(ctx, s.dirty.markService) })
	}
	w := newWorker(s, out)
	defer w.batchTimer.Stop()
	recheck := time.NewTicker(recheckInterval)
	defer recheck.Stop()
	for {
		changed := s.link.Changed()
		w.checkConnection()
		select {
		case <-ctx.Done():
			return nil
		case <-synced:
			synced = nil
			w.begin()
		case <-changed:
		case <-s.dirty.wake:
			w.processDirty()
		case <-w.batchTimer.C:
			w.publish()
		case <-recheck.C:
			w.recheck()
		}
	}
}

// waitForSync waits until the required handlers have synced, and a limited time for the
// optional ones. It returns false if ctx ends.
func (s *Source) waitForSync(ctx context.Context) bool {
	if !allSynced(ctx, s.needed) || !s.backends.await(ctx) {
		return false
	}
	limited, cancel := context.WithTimeout(ctx, optionalSyncTimeout)
	defer cancel()
	return allSynced(limited, s.optional) || ctx.Err() == nil // the timeout alone is no failure
}

func allSynced(ctx context.Context, handlers []cache.DoneChecker) bool {
	for _, handler := range handlers {
		select {
		case <-handler.Done():
		case <-ctx.Done():
			return false
		}
	}
	return true
}
