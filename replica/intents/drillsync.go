package intents

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kube/api/v1alpha1"
	"github.com/federator/federator/kube/crdsync"
)

const (
	// These limit how often one namespace, and the whole cluster, may start a drill. Each drill needs a vote of every
	// region, and the history of drills is limited.
	namespaceStartEvery = 10 * time.Second
	namespaceStartBurst = 5
	clusterStartEvery   = 2 * time.Second
	clusterStartBurst   = 20
)

// drillAttempts is what the registrar remembers of each Drill from one plan to the next. [Drills] explains the fields.
type drillAttempts struct {
	refusals map[types.UID]*Refusal
	stuck    map[types.UID]string
	missing  map[types.UID]time.Time
}

func newDrillAttempts() drillAttempts {
	return drillAttempts{refusals: map[types.UID]*Refusal{}, stuck: map[types.UID]string{}}
}

// reconcileDrills starts and stops the drills that the cluster's Drill objects declare, and queues their statuses.
func (r *Registrar) reconcileDrills(ctx context.Context) (planning time.Duration) {
	in := Drills{
		Cluster: r.cfg.Cluster, Region: r.cfg.Region, Now: time.Now(),
		Known: r.cfg.Federation.Drills(), Report: r.cfg.Federation.Report, Refuses: r.refusingRules,
		Refusals: r.attempts.refusals, Stuck: r.attempts.stuck, Missing: r.attempts.missing,
	}
	in.Objects, in.Whole = r.drills.list() // Whole is true if the list is complete
	plan := in.Plan()
	planning = time.Since(in.Now)
	r.attempts.remember(plan, in.Objects)
	for _, stop := range plan.Stops {
		r.stopDrill(ctx, stop)
	}
	for _, start := range plan.Starts {
		r.startDrill(ctx, start)
	}
	r.drills.queueStatuses(in.Objects, plan.Statuses, plan.Notices, r.updateDrillStatus)
	return planning
}

func (r *Registrar) updateDrillStatus(ctx context.Context, next *v1alpha1.Drill) (*v1alpha1.Drill, error) {
	options := metav1.UpdateOptions{FieldManager: FieldManager}
	return r.cfg.Kube.Federator.FederatorV1alpha1().Drills(next.Namespace).UpdateStatus(ctx, next, options)
}

// refusingRules returns the export rules that forbid the cluster to export a service.
func (r *Registrar) refusingRules(service catalog.ServiceName) []string {
	if v := r.cfg.Catalog.ExportRules().Verdict(r.cfg.Region, r.cfg.Cluster, service); v.Refused() {
		return v.Naming // the rules that match the service; none of them allows this cluster
	}
	return nil
}

// remember keeps what the next plan must know of this one, and forgets the Drills that are not among the objects.
func (a *drillAttempts) remember(plan DrillPlan, objects []*v1alpha1.Drill) {
	a.missing = plan.Missing
	// A refused drill must not start if the export rules change before the informer shows its final status.
	for _, next := range plan.Statuses {
		if plan.Notices[next.UID].Reason == v1alpha1.ReasonExportRules {
			a.refusals[next.UID] = &Refusal{Reason: v1alpha1.ReasonExportRules, Message: next.Status.Detail}
		}
	}
	exists := map[types.UID]bool{}
	for _, o := range objects {
		exists[o.UID] = true
	}
	maps.DeleteFunc(a.refusals, func(uid types.UID, _ *Refusal) bool { return !exists[uid] })
	maps.DeleteFunc(a.stuck, func(uid types.UID, _ string) bool { return !exists[uid] })
}

// startDrill submits a drill to the federation. It records a failure for the next plan.
func (r *Registrar) startDrill(ctx context.Context, s DrillStart) {
	namespace := s.Drill.Scope.Service.Namespace
	if ctx.Err() != nil || !r.cfg.Leading() {
		return
	}
	if !r.startLimit.Allows(namespace, time.Now()) {
		r.attempts.stuck[s.UID] = fmt.Sprintf("too many drills were started in namespace %s or in the cluster; "+
			"a namespace can start one every %s, after a burst of %d", namespace, namespaceStartEvery, namespaceStartBurst)
		return
	}
	r.startLimit.Take(namespace, time.Now())
	limited, cancel := context.WithTimeout(ctx, crdsync.WriteTimeout)
	defer cancel()
	err := r.cfg.Federation.StartDrill(limited, s.Drill)
	r.metrics.records.WithLabelValues(v1alpha1.KindDrill, crdsync.Result(err)).Inc()
	log := r.cfg.Logger.With("drill", s.Drill.ID, "by", s.Drill.Actor)
	delete(r.attempts.stuck, s.UID)
	var refusal *Refusal
	switch {
	case ctx.Err() != nil:
	case errors.As(err, &refusal):
		r.attempts.refusals[s.UID] = refusal
		log.Info("a Drill was refused", "reason", refusal.Reason, "detail", refusal.Message)
		r.Look() // the next plan puts the refusal in the status
	case err != nil:
		r.attempts.stuck[s.UID] = err.Error()
		log.Warn("could not submit a Drill to the federation; retrying", "error", err)
	default:
		log.Info("submitted a Drill to the federation", "service", s.Drill.Scope.Service, "scope", s.Drill.Scope)
	}
}

func (r *Registrar) stopDrill(ctx context.Context, s DrillStop) {
	if ctx.Err() != nil || !r.cfg.Leading() {
		return
	}
	limited, cancel := context.WithTimeout(ctx, crdsync.WriteTimeout)
	defer cancel()
	if err := r.cfg.Federation.StopDrill(limited, s.ID, s.Reason); err != nil && ctx.Err() == nil {
		r.cfg.Logger.Warn("could not stop a drill; retrying", "drill", s.ID, "reason", s.Reason, "error", err)
	}
}
