package intents

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/kube/api/v1alpha1"
)

const (
	// These limit how often one namespace, and the whole cluster, may start a drill. Each drill needs a vote of every
	// region, and the history of drills is limited.
	namespaceStartEvery = 10 * time.Second
	namespaceStartBurst = 5
	clusterStartEvery   = 2 * time.Second
	clusterStartBurst   = 20
)

// drillAttempts holds the results of attempts to start drills, by the object's UID.
type drillAttempts struct {
	refused map[types.UID]*Refusal
	stuck   map[types.UID]string
	missing map[types.UID]time.Time
}

// stepDrills reconciles the Drills once.
func (r *Registrar) stepDrills(ctx context.Context) {
	now := time.Now()
	in := Drills{
		Cluster: r.cfg.Cluster, Region: r.cfg.Region, Known: r.cfg.Federation.Drills(), Report: r.cfg.Federation.Report, Refuses: r.refuses,
		Refusals: r.attempts.refused, Stuck: r.attempts.stuck, Missing: r.attempts.missing, Now: now,
	}
	in.Objects, in.Whole = read(r, v1alpha1.ResourceDrills, r.drills)
	plan := in.Plan()
	r.attempts.missing = plan.Missing
	r.attempts.dropDeleted(in.Objects)
	for _, stop := range plan.Stops {
		r.stop(ctx, stop)
	}
	for _, start := range plan.Starts {
		r.start(ctx, start)
	}
	written := false
	r.turn++
	for _, next := range roundRobin(plan.Statuses, r.turn) {
		if ctx.Err() != nil || !r.cfg.Leading() || !r.limit.Allow() {
			return
		}
		ok := write(ctx, r, v1alpha1.KindDrill, r.drills, next, plan.Notices, func(ctx context.Context, o metav1.UpdateOptions) (*v1alpha1.Drill, error) {
			return r.cfg.Kube.Federator.FederatorV1alpha1().Drills(next.Namespace).UpdateStatus(ctx, next, o)
		})
		written = written || ok
	}
	if written {
		r.Look() // start the drills whose status is now Starting
	}
}

// refuses returns the export rules that forbid the cluster to export a service.
func (r *Registrar) refuses(service catalog.ServiceName) []string {
	if v := r.cfg.Catalog.ExportRules().Verdict(r.cfg.Region, r.cfg.Cluster, service); v.Refused() {
		return v.Naming
	}
	return nil
}

// dropDeleted drops the attempts for deleted objects.
func (t *drillAttempts) dropDeleted(objects []*v1alpha1.Drill) {
	exists := map[types.UID]bool{}
	for _, o := range objects {
		exists[o.UID] = true
	}
	maps.DeleteFunc(t.refused, func(uid types.UID, _ *Refusal) bool { return !exists[uid] })
	maps.DeleteFunc(t.stuck, func(uid types.UID, _ string) bool { return !exists[uid] })
}

// wait records why a drill cannot start yet.
func (t *drillAttempts) wait(uid types.UID, why string) {
	if t.stuck == nil {
		t.stuck = map[types.UID]string{}
	}
	t.stuck[uid] = why
}

func (r *Registrar) start(ctx context.Context, s DrillStart) {
	namespace, now := s.Drill.Scope.Service.Namespace, time.Now()
	if ctx.Err() != nil || !r.cfg.Leading() {
		return
	}
	if !r.starts.Allows(namespace, now) {
		r.attempts.wait(s.UID, fmt.Sprintf("too many drills were started in namespace %s or in the cluster; a namespace can start one every %s, after a burst of %d", namespace, namespaceStartEvery, namespaceStartBurst))
		return
	}
	r.starts.Take(namespace, now)
	limited, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	err := r.cfg.Federation.StartDrill(limited, s.Drill)
	r.metrics.recorded(v1alpha1.KindDrill, err)
	log := r.cfg.Logger.With("drill", s.Drill.ID, "by", s.Drill.Actor)
	delete(r.attempts.stuck, s.UID)
	var refusal *Refusal
	switch {
	case ctx.Err() != nil:
	case errors.As(err, &refusal):
		if r.attempts.refused == nil {
			r.attempts.refused = map[types.UID]*Refusal{}
		}
		r.attempts.refused[s.UID] = refusal
		log.Info("a Drill was refused", "reason", refusal.Reason, "detail", refusal.Message)
		r.Look()
	case err != nil:
		r.attempts.wait(s.UID, err.Error())
		log.Warn("could not submit a Drill to the federation; retrying", "error", err)
	default:
		log.Info("submitted a Drill to the federation", "service", s.Drill.Scope.Service, "scope", s.Drill.Scope)
	}
}

func (r *Registrar) stop(ctx context.Context, s DrillStop) {
	if ctx.Err() != nil || !r.cfg.Leading() {
		return
	}
	limited, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	if err := r.cfg.Federation.StopDrill(limited, s.ID, s.Reason); err != nil && ctx.Err() == nil {
		r.cfg.Logger.Warn("could not stop a drill; retrying", "drill", s.ID, "reason", s.Reason, "error", err)
	}
}
