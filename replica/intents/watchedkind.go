package intents

import (
	"cmp"
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"

	"github.com/federator/federator/kube/api/v1alpha1"
	"github.com/federator/federator/kube/crdsync"
)

// watchedKind is a [Registrar]'s access to the cluster's ResolutionPolicies or Drills: it lists them and updates their statuses.
type watchedKind[T metav1.Object] struct {
	registrar      *Registrar
	name, resource string
	store          cache.Store
	synced         cache.InformerSynced
	loggedError    string                  // why the kind cannot be read, so that each reason is logged once
	updates        []*crdsync.StatusUpdate // of the latest plan
}

// watch initializes k, and makes every change of an object trigger a reconciliation.
func (k *watchedKind[T]) watch(r *Registrar, name, resource string, informer cache.SharedIndexInformer) error {
	*k = watchedKind[T]{registrar: r, name: name, resource: resource, store: informer.GetStore(), synced: informer.HasSynced}
	_, err := informer.AddEventHandler(crdsync.OnChange(r.Look))
	return err
}

// list returns the objects by namespace and name, and whether the list is complete; see [crdsync.List].
func (k *watchedKind[T]) list() (objects []T, complete bool) {
	cfg := &k.registrar.cfg
	if _, err := cfg.Link.Lacking(k.resource); err == nil { // neither the CRD nor a permission is missing
		k.loggedError = ""
	} else if err.Error() != k.loggedError {
		k.loggedError = err.Error()
		cfg.Logger.Info("cannot read a kind of object from the cluster", "cluster", cfg.Cluster, "kind", k.resource, "reason", k.loggedError)
	}
	cached, complete := crdsync.List(cfg.Link, k.resource, k.synced(), k.store.List)
	for _, object := range cached {
		objects = append(objects, object.(T))
	}
	slices.SortFunc(objects, compareNames)
	return objects, complete
}

func compareNames[T metav1.Object](a, b T) int {
	return cmp.Or(cmp.Compare(a.GetNamespace(), b.GetNamespace()), cmp.Compare(a.GetName(), b.GetName()))
}

// queueStatuses hands the statuses of a plan to the status writer. changed has copies of some of the listed objects, with
// their new statuses. update sends one of those to the API server, and only if it succeeds is the object's Event recorded.
func (k *watchedKind[T]) queueStatuses(listed, changed []T, events map[types.UID]Notice, update func(context.Context, T) (T, error)) {
	r := k.registrar
	k.updates = nil
	for _, next := range changed {
		write := func(ctx context.Context) error {
			written, err := update(ctx, next)
			r.metrics.statuses.WithLabelValues(k.name, crdsync.Result(err)).Inc()
			if event, ok := events[next.GetUID()]; ok && err == nil {
				r.cfg.Tell(&corev1.ObjectReference{ // records the Event
					APIVersion: v1alpha1.GroupVersion().String(), Kind: k.name,
					Namespace: next.GetNamespace(), Name: next.GetName(), UID: next.GetUID(), ResourceVersion: written.GetResourceVersion(),
				}, event)
			}
			return err
		}
		original, _ := slices.BinarySearchFunc(listed, next, compareNames)
		k.updates = append(k.updates, &crdsync.StatusUpdate{Kind: k.name, Object: listed[original], Status: next, Write: write})
	}
	r.statuses.Replace(slices.Concat(r.drills.updates, r.policies.updates)) // both kinds share one writer
}
