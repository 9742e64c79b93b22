package intents

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/kube"
	"github.com/federator/federator/kube/api/v1alpha1"
	"github.com/federator/federator/kube/crdsync"
	"github.com/federator/federator/kube/writelimit"
)

const (
	// FieldManager is the name under which the API server records this package's writes.
	FieldManager = "federator"
	// statusesPerSecond and statusBurst limit the writes to the API server; see [MostWritesPerSecond].
	statusesPerSecond = 6
	statusBurst       = 2
	// The intervals of the [crdsync.Loop].
	resyncInterval = 2 * time.Second
	debounce       = 250 * time.Millisecond
)

// MostWritesPerSecond is the maximum number of a Registrar's writes that reach the API server
// in any second. Events are limited separately, by [Config.Tell].
const MostWritesPerSecond = statusesPerSecond + statusBurst + 1 // one more request may already be in flight

// Federation is the registrar's interface to the federation's state.
type Federation interface {
	// Policies returns the newest version that is known of every object of kind
	// [catalog.KindClusterPolicy].
	Policies() []*catalog.Object
	// PutPolicy writes a policy, or deletes it if p is nil. seen is the version that it
	// replaces, or zero.
	PutPolicy(ctx context.Context, origin catalog.PolicyOrigin, p *catalog.ClusterPolicy, seen catalog.ObjectVersion) error
	// Drills returns the drills that the local region coordinates. Report returns the progress of one drill.
	Drills() []catalog.DrillView
	Report(*catalog.DrillView) DrillReport
	// StartDrill starts a drill, unless one with its ID has started. Every error but a [Refusal] is retried.
	StartDrill(context.Context, catalog.Drill) error
	StopDrill(ctx context.Context, id, reason string) error
}

// Link reports the state of the connection to the API server.
type Link interface {
	// State returns an error while the informers' caches may be stale.
	State() (since time.Time, err error)
	// Lacking returns since when and why a kind of federator.dev cannot be read although the API server answers. The error
	// is [kube.ErrNotInstalled] if the CRD is missing.
	Lacking(resource string) (since time.Time, err error)
	// Changed is closed at the next change of State.
	Changed() <-chan struct{}
}

// Config configures a [Registrar]. The informers of Kube must not run yet.
type Config struct {
	Kube *kube.Cluster
	Link Link
	// Cluster and Region identify the local cluster.
	Cluster, Region string
	Catalog         *catalog.Catalog
	Federation      Federation
	// Leading reports whether this replica is the cluster's writer.
	Leading func() bool
	// Tell records an Event on an object. It must not block.
	Tell    func(on *corev1.ObjectReference, n Notice)
	Logger  *slog.Logger
	Metrics prometheus.Registerer
}

// Registrar reconciles ResolutionPolicies and Drills with the federation while this replica is the cluster's writer,
// which is the replica that holds the Lease federator-imports.
type Registrar struct {
	cfg      Config
	statuses *crdsync.PlannedStatuses
	wake     chan struct{}
	metrics  *registrarMetrics

	// Only the goroutine of Run uses the other fields.
	policies                watchedKind[*v1alpha1.ResolutionPolicy]
	drills                  watchedKind[*v1alpha1.Drill]
	changeLimit, startLimit *writelimit.Limiter             // of policy changes and drill starts, per cluster and namespace
	putFailures             map[catalog.PolicyOrigin]string // why the last write of each policy failed
	attempts                drillAttempts
}

// New creates the registrar of a cluster and registers its informers.
func New(cfg Config) (*Registrar, error) {
	statusLimit := writelimit.New(time.Second/statusesPerSecond, statusBurst, 0, 0) // namespaces have no limit of their own
	r := &Registrar{
		cfg:         cfg,
		statuses:    crdsync.NewPlannedStatuses(statusLimit, cfg.Logger, cfg.Leading),
		wake:        make(chan struct{}, 1),
		metrics:     newRegistrarMetrics(),
		changeLimit: writelimit.New(clusterChangeEvery, MaxPolicies, namespaceChangeEvery, namespaceChangeBurst),
		startLimit:  writelimit.New(clusterStartEvery, clusterStartBurst, namespaceStartEvery, namespaceStartBurst),
		putFailures: map[catalog.PolicyOrigin]string{},
		attempts:    newDrillAttempts(),
	}
	informers := cfg.Kube.FederatorInformers
	err := errors.Join(
		r.policies.watch(r, v1alpha1.KindResolutionPolicy, v1alpha1.ResourceResolutionPolicies, informers.ResolutionPolicies()),
		r.drills.watch(r, v1alpha1.KindDrill, v1alpha1.ResourceDrills, informers.Drills()),
		cfg.Metrics.Register(r.metrics.statuses),
		cfg.Metrics.Register(r.metrics.records),
		cfg.Metrics.Register(r.metrics.policyCollector()),
	)
	if err != nil {
		return nil, fmt.Errorf("kubernetes intents: %w", err)
	}
	return r, nil
}

// Look triggers a reconciliation.
func (r *Registrar) Look() { wait.Wake(r.wake) }

// Run reconciles until ctx ends.
func (r *Registrar) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { r.statuses.Run(ctx) })
	loop := crdsync.Loop{Catalog: r.cfg.Catalog, Wake: r.wake, Debounce: debounce, Resync: resyncInterval, Reconcile: r.reconcile}
	running.Go(func() { loop.Run(ctx) })
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-r.cfg.Link.Changed(): // deletions wait for the end of an outage
			r.Look()
		}
	}
}

// reconcile returns how long the planning took. A replica that is not the writer forgets what it knew as the writer.
func (r *Registrar) reconcile(ctx context.Context) time.Duration {
	if r.cfg.Leading() {
		return r.reconcileDrills(ctx) + r.reconcilePolicies(ctx)
	}
	r.metrics.policiesByReason.Store(nil)
	clear(r.putFailures)
	r.attempts = newDrillAttempts()
	r.policies.updates, r.drills.updates = nil, nil
	r.statuses.Replace(nil)
	return 0
}
