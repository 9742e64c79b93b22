package objectsync

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/tools/cache"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/access"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/kinds/egress"
	"github.com/federator/federator/kinds/egress/external"
	"github.com/federator/federator/kube"
)

// The intervals of the [kube.Loop].
const (
	resyncInterval = time.Second
	debounce       = 20 * time.Millisecond
)

// Federation is where the objects are stored.
type Federation interface {
	// RequireProtocol returns an error that names the replicas that lack a Raft protocol.
	RequireProtocol(protocol int) error
	// PutObject writes an object, or deletes it if spec is nil. It returns [ErrConflict] unless
	// seen is the version that it replaces, or zero for a new object.
	PutObject(ctx context.Context, key catalog.ObjectKey, spec []byte, seen catalog.ObjectVersion) error
}

// Services are the cluster's Services and ServiceExports.
type Services interface {
	// Export reports whether a Service has a ServiceExport, and whether that opts in to routes.
	Export(catalog.ServiceName) (exported, optedIn bool)
	// ExportsCurrent reports whether the Services and ServiceExports can be read.
	ExportsCurrent() bool
	// AnyOptedIn reports whether any ServiceExport opts in to routes.
	AnyOptedIn() bool
	// Publishable reports whether a Service exists and can be published.
	Publishable(catalog.ServiceName) bool
	// SetBackends replaces the Services that are published even without a ServiceExport.
	SetBackends(map[catalog.ServiceName]struct{})
}

// Config holds the dependencies of a [Syncer].
type Config struct {
	API      API
	Services Services
	// Cluster and Region are the replica's own.
	Cluster, Region, TrustDomain string
	Catalog                      *catalog.Catalog
	Federation                   Federation
	Rollouts                     Rollouts
	Drills                       Drills
	// Local gets the objects for the cluster's sidecars. It is nil unless they or ingress are enabled.
	Local Local
	// External gets the cluster's ExternalServices. It may be nil.
	External *external.Directory
	// WithoutSidecars gives Local only the policies that the Envoys of Gateways apply.
	WithoutSidecars bool
	// Leading reports whether this replica is the cluster's writer.
	Leading func() bool
	// RecordEvent records a Kubernetes Event. It must not block.
	RecordEvent func(on *corev1.ObjectReference, warning bool, reason, message string)
	Log         *slog.Logger
	Metrics     prometheus.Registerer
}

// Syncer reconciles the cluster's objects with the federation.
type Syncer struct {
	Config
	kinds    []*kind
	watcher  *watcher
	statuses *kube.PlannedStatuses
	metrics  *metrics
	wake     chan struct{}

	// Only the goroutine of Run uses the other fields.
	state    storeState
	rollouts rolloutState
	drills   drillState
	items    map[*unstructured.Unstructured]*item
	stored   map[catalog.ObjectKey]*stored
	concern  map[string]bool // the namespaces whose services affect a status or a write
	listed   bool            // the objects for the sidecars have been read once
}

// New returns a Syncer. It does not contact the API server.
func New(c Config) (*Syncer, error) {
	metrics, err := newMetrics(c.Metrics)
	if err != nil {
		return nil, err
	}
	s := &Syncer{
		Config: c, kinds: storedKinds(), metrics: metrics, wake: make(chan struct{}, 1),
		state: newStoreState(), rollouts: newRolloutState(), drills: newDrillState(),
	}
	statusLimit := kube.NewWriteLimiter(clusterStatusEvery, statusBurst, namespaceStatusEvery, statusBurst)
	s.statuses = kube.NewPlannedStatuses(statusLimit, c.Log, c.Leading)
	routesWanted := c.Services.AnyOptedIn
	if c.Local != nil {
		s.kinds, routesWanted = localKinds(s.kinds, !c.WithoutSidecars), func() bool { return true }
	}
	s.watcher = &watcher{
		api: c.API, kinds: append(slices.Clone(s.kinds), s.rollouts.kind, s.drills.kind), log: c.Log, changed: s.wakeUp, routesWanted: routesWanted,
		informers: map[*kind]informer{}, missingSince: map[*kind]time.Time{},
	}
	return s, nil
}

// ExportHandler returns a handler for the informer of ServiceExports.
func (s *Syncer) ExportHandler() cache.ResourceEventHandler { return kube.OnChange(s.wakeUp) }

func (s *Syncer) wakeUp() {
	wait.Wake(s.wake)
}

// Run works until ctx ends. The catalog must hold the replica's own region.
func (s *Syncer) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { s.watcher.run(ctx) })
	running.Go(func() { s.statuses.Run(ctx) })
	concerns := func(name catalog.ServiceName) bool { return s.concern[name.Namespace] }
	kube.ReconcileLoop{Catalog: s.Catalog, Wake: s.wake, Concerns: concerns, Debounce: debounce, Resync: resyncInterval, Reconcile: s.reconcile}.Run(ctx)
}

// reconcile makes a plan and executes it. It returns how long the planning took.
func (s *Syncer) reconcile(ctx context.Context) time.Duration {
	start := time.Now()
	p := makePlan(s.collect())
	planning := time.Since(start)
	s.Services.SetBackends(p.backends)
	for name := range p.backends {
		s.concern[name.Namespace] = true
	}
	if !s.Leading() {
		s.queueStatuses(nil)
		s.state.delays = nil
		s.drills.forget(nil)
		s.metrics.resolutionPolicies.Store(new(map[string]int))
		return planning
	}
	s.state.forget(s.stored)
	s.metrics.resolutionPolicies.Store(&p.resolutionPolicies)
	drills := s.reconcileDrills(ctx) // first, so that no backlog of writes delays the end of a drill
	s.store(ctx, p.writes)
	s.queueStatuses(slices.Concat(p.statuses, drills, s.reconcileRollouts(ctx)))
	return planning
}

// collect returns the input of a plan.
func (s *Syncer) collect() *input {
	s.readStored() // before the verdicts, so that those are not about an earlier version
	in := &input{
		region: s.Region, cluster: s.Cluster, kinds: s.kinds, stored: s.stored, delayed: s.state.delayed, now: s.Catalog.Now(),
		objects: s.Catalog.Objects(),
		unpublished: func(name catalog.ServiceName) bool {
			return s.Catalog.Set(s.Region, catalog.SetKey{Cluster: s.Cluster, Service: name}) == nil && s.Services.Publishable(name)
		},
	}
	s.listed = s.listed || s.Local != nil && s.watcher.listed(s.kinds) // before the items, which are then complete
	s.readItems(in)
	if s.listed {
		s.applyLocally(in)
	}
	if s.Local != nil {
		s.withhold(in)
	}
	if len(s.items) == 0 {
		return in
	}
	in.requireProtocol = s.Federation.RequireProtocol
	if s.Leading() {
		s.readVerdicts(in)
	}
	return in
}

// readStored reads the cluster's objects from the catalog.
func (s *Syncer) readStored() {
	kinds := map[catalog.ObjectKind]*kind{}
	for _, k := range s.kinds {
		kinds[k.copiedAs] = k
	}
	next := map[catalog.ObjectKey]*stored{}
	prefix := s.Cluster + "/"
	for _, o := range s.Catalog.Objects() {
		rest, own := strings.CutPrefix(o.Name, prefix)
		if !own || kinds[o.Kind] == nil {
			continue
		}
		if old := s.stored[o.ObjectKey]; old != nil && old.Version == o.Version {
			next[o.ObjectKey] = old
			continue
		}
		entry := &stored{Object: o, kind: kinds[o.Kind]}
		if entry.kind.Namespaced {
			entry.namespace, _, _ = strings.Cut(rest, "/")
		}
		if !o.Deleted {
			entry.decoded = traffic.Decode(traffic.Stored{Kind: string(o.Kind), Name: o.Name, Region: o.Version.Region, WrittenAt: time.Unix(0, o.Version.HLC), Spec: o.Spec})
		}
		next[o.ObjectKey] = entry
	}
	s.stored = next
}

// readItems converts the informers' objects, and reuses earlier conversions.
func (s *Syncer) readItems(in *input) {
	c := &converter{cluster: s.Cluster, local: s.Local != nil, exportOf: s.exportOf, prepareMTLS: s.prepareMTLS}
	c.sidecars = c.local && !s.WithoutSidecars
	exportsCurrent := s.Services.ExportsCurrent()
	next := make(map[*unstructured.Unstructured]*item, len(s.items))
	in.items, in.current, s.concern = map[*kind][]*item{}, map[*kind]bool{}, map[string]bool{}
	for _, k := range s.kinds {
		objects, current := s.watcher.list(k)
		in.current[k] = current && (exportsCurrent || !k.isRoute())
		for _, object := range objects {
			if object.GetDeletionTimestamp() != nil {
				continue
			}
			it := s.items[object]
			if it == nil || !c.upToDate(it) {
				it = c.convert(k, object)
			}
			next[object], in.items[k] = it, append(in.items[k], it)
			if it.claimed() {
				s.concern[it.origin.Namespace] = true
			}
		}
	}
	s.items = next
}

func (s *Syncer) readVerdicts(in *input) {
	in.verdicts = map[traffic.Origin][]traffic.Status{}
	in.accessVerdicts = map[traffic.Origin]access.Status{}
	for _, v := range s.Catalog.TrafficStatuses() {
		if v.Origin.Cluster == s.Cluster {
			in.verdicts[v.Origin] = append(in.verdicts[v.Origin], v)
		}
	}
	cond := s.Catalog.Conditions()
	for _, v := range append(s.Catalog.AccessStatuses(s.TrustDomain), egress.DefaultStatuses(cond.Defaults, cond.Regions(), cond.ClusterRegion)...) {
		in.accessVerdicts[v.Origin] = v
	}
	s.readStandings(in)
	s.readGatewayVerdicts(in, cond)
	s.readEvacuationVerdicts(in, cond)
	if s.Local != nil {
		s.readLocalVerdicts(&in.local)
	}
}

func (s *Syncer) exportOf(name catalog.ServiceName) exportState {
	exported, optedIn := s.Services.Export(name)
	return exportState{exported, optedIn}
}

func (s *Syncer) prepareMTLS(key catalog.ObjectKey, service catalog.ServiceName, spec access.MTLS) access.StoredMTLS {
	var before access.StoredMTLS
	if old := s.stored[key]; old.exists() {
		before = storedMTLS(old.Spec).Spec
	}
	return s.Catalog.PrepareMTLS(service, spec, before, s.TrustDomain)
}
