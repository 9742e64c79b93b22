package intents

import (
	"context"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kube/api/v1alpha1"
	"github.com/federator/federator/kube/crdsync"
)

// These limit the policy changes of one namespace, and of the cluster, whose burst is MaxPolicies. Each change takes
// space in the region's limited audit trail, and is evaluated by every replica.
const (
	namespaceChangeEvery = 10 * time.Second
	namespaceChangeBurst = MaxPoliciesPerNamespace
	clusterChangeEvery   = time.Second
)

// reconcilePolicies copies the cluster's ResolutionPolicies to the federation, and queues their statuses. The plan compares them
// with the stored copies (Written). The statuses say which copies are in effect (Standings), and why a write has failed (Stuck).
func (r *Registrar) reconcilePolicies(ctx context.Context) (planning time.Duration) {
	now := time.Now()
	in := Policies{
		Cluster: r.cfg.Cluster, Region: r.cfg.Region,
		Written: r.cfg.Federation.Policies(), Standings: r.cfg.Catalog.ClusterPolicies(),
		Stuck: r.putFailures, Now: metav1.NewTime(now.Truncate(time.Second)),
	}
	in.Objects, in.Whole = r.policies.list() // Whole is false if the list may be incomplete
	plan := in.Plan()
	planning = time.Since(now)
	r.metrics.policiesByReason.Store(&plan.Standing)
	clear(r.putFailures)
	timedOut := false
	for i, put := range slices.Concat(plan.Puts, plan.Deletes) {
		switch {
		case ctx.Err() != nil || !r.cfg.Leading(): // only the leading replica writes
		case timedOut: // each further write would wait as long
			r.putFailures[put.Origin] = "the region cannot accept writes; a majority of its voters must be running"
		case i < len(plan.Puts):
			timedOut = r.putPolicy(ctx, put, &put.Policy)
		default:
			timedOut = r.putPolicy(ctx, put, nil)
		}
	}
	r.policies.queueStatuses(in.Objects, plan.Statuses, plan.Notices, r.updatePolicyStatus)
	return planning
}

func (r *Registrar) updatePolicyStatus(ctx context.Context, next *v1alpha1.ResolutionPolicy) (*v1alpha1.ResolutionPolicy, error) {
	options := metav1.UpdateOptions{FieldManager: FieldManager}
	return r.cfg.Kube.Federator.FederatorV1alpha1().ResolutionPolicies(next.Namespace).UpdateStatus(ctx, next, options)
}

// putPolicy writes a policy to the federation, or deletes it if policy is nil. It records a failure for the next plan.
func (r *Registrar) putPolicy(ctx context.Context, put PolicyPut, policy *catalog.ClusterPolicy) (timedOut bool) {
	namespace := put.Origin.Namespace
	began := time.Now()
	if !r.changeLimit.Allows(namespace, began) {
		r.putFailures[put.Origin] = fmt.Sprintf("the policies in namespace %s or in the cluster change too often; "+
			"a namespace can make one change every %s, after a burst of %d", namespace, namespaceChangeEvery, namespaceChangeBurst)
		return false
	}
	limited, cancel := context.WithTimeout(ctx, crdsync.WriteTimeout)
	defer cancel()
	err := r.cfg.Federation.PutPolicy(limited, put.Origin, policy, put.Seen)
	r.metrics.records.WithLabelValues(v1alpha1.KindResolutionPolicy, crdsync.Result(err)).Inc()
	log := r.cfg.Logger.With("policy", put.Origin)
	switch {
	case ctx.Err() != nil:
	case err != nil:
		r.putFailures[put.Origin] = err.Error()
		log.Warn("could not submit a ResolutionPolicy to the federation; retrying", "error", err)
		return time.Since(began) >= crdsync.WriteTimeout*4/5 // a write that times out returns shortly before its deadline
	default:
		r.changeLimit.Take(namespace, time.Now())
		log.Info("submitted a ResolutionPolicy to the federation", "deleted", policy == nil, "service", put.Policy.Service)
	}
	return false
}
