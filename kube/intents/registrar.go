package intents

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/kube/crdsync"
	"github.com/federator/federator/internal/kube/writelimit"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/kube"
	"github.com/federator/federator/kube/api/v1alpha1"
)

const (
	// FieldManager is the name under which the API server records this package's writes.
	FieldManager = "federator"
	// statusesPerSecond and statusBurst limit the writes to the API server; see [MostWritesPerSecond].
	statusesPerSecond = 6
	statusBurst       = 2
	// writeTimeout bounds one write to the API server, recordTimeout one to the federation.
	writeTimeout  = 10 * time.Second
	recordTimeout = 10 * time.Second
	// resyncInterval is how often all objects are reconciled without a change. It is also the retry
	// interval.
	resyncInterval = 2 * time.Second
	// debounce is how long changes are batched.
	debounce = 250 * time.Millisecond
	// These limit the policy changes of one namespace, and of the cluster, whose burst is MaxPolicies. Each change takes
	// space in the region's limited audit trail, and is evaluated by every replica.
	namespaceChangeEvery = 10 * time.Second
	namespaceChangeBurst = MaxPoliciesPerNamespace
	clusterChangeEvery   = time.Second
	// maxUnwritten limits how many failed status updates are remembered.
	maxUnwritten = 1000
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
	// StartDrill starts a drill, unless one with its ID has started. A [Refusal] is permanent.
	// StopDrill stops a drill.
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

// Config configures a [Registrar]. Cluster's informers must not run yet.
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

// Registrar reconciles ResolutionPolicies and Drills with the federation while this replica is
// the cluster's writer.
type Registrar struct {
	cfg      Config
	policies *mutationCache[*v1alpha1.ResolutionPolicy]
	drills   *mutationCache[*v1alpha1.Drill]
	limit    *rate.Limiter
	changes  *writelimit.Limiter // used only by Run
	starts   *writelimit.Limiter // used only by Run
	turn     int                 // used only by Run; see roundRobin
	wake     chan struct{}
	metrics  *registrarMetrics
	stuck    map[catalog.PolicyOrigin]string // used only by Run
	attempts drillAttempts                   // used only by Run
	lacking  map[string]string               // by resource; used only by Run
	// unwritten holds the last error of each failed status update, by kind and name. Only Run
	// uses it.
	unwritten map[string]string
	standing  atomic.Pointer[map[string]int]
}

// New creates the registrar of a cluster and registers its informers.
func New(cfg Config) (*Registrar, error) {
	r := &Registrar{
		cfg: cfg, limit: rate.NewLimiter(statusesPerSecond, statusBurst), wake: make(chan struct{}, 1),
		changes: writelimit.New(clusterChangeEvery, MaxPolicies, namespaceChangeEvery, namespaceChangeBurst), starts: writelimit.New(clusterStartEvery, clusterStartBurst, namespaceStartEvery, namespaceStartBurst),
		stuck: map[catalog.PolicyOrigin]string{}, lacking: map[string]string{}, unwritten: map[string]string{},
	}
	r.policies = newMutationCache[*v1alpha1.ResolutionPolicy](cfg.Kube.FederatorInformers.ResolutionPolicies())
	r.drills = newMutationCache[*v1alpha1.Drill](cfg.Kube.FederatorInformers.Drills())
	if err := errors.Join(r.policies.listen(r.Look), r.drills.listen(r.Look)); err != nil {
		return nil, fmt.Errorf("kubernetes intents: %w", err)
	}
	r.metrics = newRegistrarMetrics()
	for _, c := range []prometheus.Collector{r.metrics.statuses, r.metrics.records, r.policyCollector()} {
		if err := cfg.Metrics.Register(c); err != nil {
			return nil, fmt.Errorf("kubernetes intents: %w", err)
		}
	}
	return r, nil
}

// Look triggers a reconciliation.
func (r *Registrar) Look() {
	wait.Wake(r.wake)
}

// Run reconciles until ctx ends.
func (r *Registrar) Run(ctx context.Context) error {
	watch := r.cfg.Catalog.Watch()
	defer watch.Close()
	tick := time.NewTicker(resyncInterval)
	defer tick.Stop()
	for {
		link := r.cfg.Link.Changed()
		if r.cfg.Leading() {
			r.stepDrills(ctx)
			r.stepPolicies(ctx)
		} else {
			r.standing.Store(nil)
			clear(r.stuck)
			r.attempts = drillAttempts{}
		}
		for waiting := true; waiting; {
			waiting = false
			select {
			case <-ctx.Done():
				return nil
			case <-watch.Changed():
				ch := watch.Take()
				waiting = !ch.All && !ch.Conditions // a change of services alone needs no reconciliation
			case <-r.wake:
			case <-link: // the store may have been restored
				r.policies.forget()
				r.drills.forget()
			case <-tick.C:
			}
		}
		if !wait.For(ctx, debounce) {
			return nil
		}
	}
}

// stepPolicies compares and writes the policies once.
func (r *Registrar) stepPolicies(ctx context.Context) {
	now := time.Now()
	in := Policies{
		Cluster: r.cfg.Cluster, Region: r.cfg.Region,
		Written: r.cfg.Federation.Policies(), Standings: r.cfg.Catalog.ClusterPolicies(),
		Stuck: r.stuck, Now: metav1.NewTime(now.Truncate(time.Second)),
	}
	in.Objects, in.Whole = read(r, v1alpha1.ResourceResolutionPolicies, r.policies)
	plan := in.Plan()
	r.standing.Store(&plan.Standing)
	clear(r.stuck)
	answered := true
	for i := range plan.Puts {
		answered = r.put(ctx, &plan.Puts[i], &plan.Puts[i].Policy, answered)
	}
	for i := range plan.Deletes {
		answered = r.put(ctx, &plan.Deletes[i], nil, answered)
	}
	r.turn++
	for _, next := range roundRobin(plan.Statuses, r.turn) {
		if ctx.Err() != nil || !r.cfg.Leading() || !r.limit.Allow() {
			return // write the remaining statuses at the next tick, so that they delay nothing else
		}
		write(ctx, r, v1alpha1.KindResolutionPolicy, r.policies, next, plan.Notices, func(ctx context.Context, o metav1.UpdateOptions) (*v1alpha1.ResolutionPolicy, error) {
			return r.cfg.Kube.Federator.FederatorV1alpha1().ResolutionPolicies(next.Namespace).UpdateStatus(ctx, next, o)
		})
	}
}

// read is [crdsync.List], and logs once why a kind cannot be read.
func read[T object](r *Registrar, resource string, from *mutationCache[T]) (objects []T, whole bool) {
	if _, err := r.cfg.Link.Lacking(resource); err == nil {
		delete(r.lacking, resource)
	} else if err.Error() != r.lacking[resource] {
		r.cfg.Logger.Info("cannot read a kind of object from the cluster", "cluster", r.cfg.Cluster, "kind", resource, "reason", err.Error())
		r.lacking[resource] = err.Error()
	}
	return crdsync.List(r.cfg.Link, resource, from.synced(), from.objects)
}

// put makes one write to the federation. p is nil for a deletion. It returns false if the
// region timed out, so that the caller skips the remaining writes instead of waiting for each.
func (r *Registrar) put(ctx context.Context, put *PolicyPut, p *catalog.ClusterPolicy, answered bool) bool {
	namespace := put.Origin.Namespace
	switch {
	case ctx.Err() != nil || !r.cfg.Leading():
		return answered
	case !answered:
		r.stuck[put.Origin] = "the region cannot accept writes; a majority of its voters must be running"
		return false
	case !r.changes.Allows(namespace, time.Now()):
		r.stuck[put.Origin] = fmt.Sprintf("the policies in namespace %s or in the cluster change too often; a namespace can make one change every %s, after a burst of %d", namespace, namespaceChangeEvery, namespaceChangeBurst)
		return true
	}
	limited, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	err := r.cfg.Federation.PutPolicy(limited, put.Origin, p, put.Seen)
	r.metrics.recorded(v1alpha1.KindResolutionPolicy, err)
	switch {
	case ctx.Err() != nil:
	case err != nil:
		r.stuck[put.Origin] = err.Error()
		r.cfg.Logger.Warn("could not submit a ResolutionPolicy to the federation; retrying", "policy", put.Origin, "error", err)
		// A write that times out returns shortly before its deadline.
		deadline, _ := limited.Deadline()
		return time.Until(deadline) > recordTimeout/5
	default:
		r.changes.Take(namespace, time.Now())
		r.cfg.Logger.Info("submitted a ResolutionPolicy to the federation", "policy", put.Origin, "deleted", p == nil, "service", put.Policy.Service)
	}
	return true
}

// write updates the status of one object and records its Event. It reports whether it
// succeeded, and logs each distinct error once.
func write[T object](ctx context.Context, r *Registrar, kind string, on *mutationCache[T], next T, notices map[types.UID]Notice, update func(context.Context, metav1.UpdateOptions) (T, error)) bool {
	limited, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	have, err := update(limited, metav1.UpdateOptions{FieldManager: FieldManager})
	r.metrics.wrote(kind, err)
	switch name := next.GetNamespace() + "/" + next.GetName(); {
	case err == nil:
		on.wrote(have)
		delete(r.unwritten, kind+" "+name)
		if n, ok := notices[next.GetUID()]; ok {
			r.cfg.Tell(&corev1.ObjectReference{
				APIVersion: v1alpha1.GroupVersion().String(), Kind: kind, Namespace: next.GetNamespace(), Name: next.GetName(), UID: next.GetUID(), ResourceVersion: have.GetResourceVersion(),
			}, n)
		}
	case ctx.Err() != nil || apierrors.IsConflict(err) || apierrors.IsNotFound(err): // the informer will deliver the newer object
	case r.unwritten[kind+" "+name] != err.Error():
		if len(r.unwritten) >= maxUnwritten {
			clear(r.unwritten) // drops deleted objects; a repeated log line is harmless
		}
		r.unwritten[kind+" "+name] = err.Error()
		r.cfg.Logger.Warn("the status of an object could not be written; trying again", "kind", kind, "object", name, "error", err)
	}
	return err == nil
}

// roundRobin orders objects round-robin by namespace, starting with a different namespace for each
// turn. Only the first few are written in one pass, so a namespace with many objects must not
// block the others.
func roundRobin[T object](objects []T, turn int) (ordered []T) {
	byNamespace := map[string][]T{}
	for _, o := range objects {
		byNamespace[o.GetNamespace()] = append(byNamespace[o.GetNamespace()], o)
	}
	names := slices.Sorted(maps.Keys(byNamespace))
	if len(names) == 0 {
		return nil
	}
	first := turn % len(names)
	names = slices.Concat(names[first:], names[:first])
	for round := 0; len(names) > 0; round++ {
		for _, name := range names {
			ordered = append(ordered, byNamespace[name][round])
		}
		names = slices.DeleteFunc(names, func(name string) bool { return len(byNamespace[name]) == round+1 })
	}
	return ordered
}
