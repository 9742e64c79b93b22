package objectsync

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kube"
	"github.com/federator/federator/replica/v1alpha1"
)

// The rate of starts, in the cluster and in one namespace. Each drill needs a vote of every region, and the history of drills is
// limited.
const (
	clusterDrillEvery   = 2 * time.Second
	clusterDrillBurst   = 20
	namespaceDrillEvery = 10 * time.Second
	namespaceDrillBurst = 5
)

// Drills starts and stops the federation's drills.
type Drills interface {
	// Report returns the progress or the result of a drill.
	Report(*catalog.DrillView) DrillReport
	// StartDrill starts a drill, unless one with its ID has started. Every error but a [Refusal] is retried.
	StartDrill(context.Context, catalog.Drill) error
	StopDrill(ctx context.Context, id, reason string) error
}

// drillState is what the writer remembers of the Drills from one plan to the next. [drillInput] explains the maps.
type drillState struct {
	kind     *kind
	limit    *kube.WriteLimiter
	decoded  map[*unstructured.Unstructured]*v1alpha1.Drill
	refusals map[types.UID]*Refusal
	stuck    map[types.UID]string
	missing  map[types.UID]time.Time
}

func newDrillState() drillState {
	return drillState{
		kind:     drillKind(),
		limit:    kube.NewWriteLimiter(clusterDrillEvery, clusterDrillBurst, namespaceDrillEvery, namespaceDrillBurst),
		refusals: map[types.UID]*Refusal{},
		stuck:    map[types.UID]string{},
	}
}

// decode returns the objects as Drills, and reuses earlier results. It refuses a Drill that has a field of a newer CRD.
func (s *drillState) decode(objects []*unstructured.Unstructured) (drills []*v1alpha1.Drill) {
	next := make(map[*unstructured.Unstructured]*v1alpha1.Drill, len(objects))
	for _, object := range objects {
		d := s.decoded[object]
		if d == nil {
			d = &v1alpha1.Drill{}
			_ = runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, d) // the API server enforces the schema
			if _, err := readSpec[v1alpha1.DrillSpec](object); err != nil {
				message := fmt.Sprintf("this release of federator cannot read the object: %.500s; remove the field, or upgrade federator", err)
				s.refusals[d.UID] = &Refusal{Reason: v1alpha1.ReasonInvalid, Message: message}
			}
		}
		next[object] = d
		drills = append(drills, d)
	}
	s.decoded = next
	return drills
}

// remember keeps what the next plan must know of this one.
func (s *drillState) remember(plan drillPlan) {
	s.missing = plan.Missing
	// A refused drill must not start if the export rules change before the informer shows its final status.
	for _, next := range plan.Statuses {
		if plan.Events[next.UID].Reason == v1alpha1.ReasonExportRules {
			s.refusals[next.UID] = &Refusal{Reason: v1alpha1.ReasonExportRules, Message: next.Status.Detail}
		}
	}
}

// forget drops what is remembered of all Drills but these.
func (s *drillState) forget(except map[types.UID]*unstructured.Unstructured) {
	maps.DeleteFunc(s.decoded, func(_ *unstructured.Unstructured, d *v1alpha1.Drill) bool { return except[d.UID] == nil })
	maps.DeleteFunc(s.refusals, func(uid types.UID, _ *Refusal) bool { return except[uid] == nil })
	maps.DeleteFunc(s.stuck, func(uid types.UID, _ string) bool { return except[uid] == nil })
	maps.DeleteFunc(s.missing, func(uid types.UID, _ time.Time) bool { return except[uid] == nil })
}

// reconcileDrills starts and stops the drills that the cluster's Drills declare, and returns the statuses that have changed.
func (s *Syncer) reconcileDrills(ctx context.Context) (updates []statusUpdate) {
	objects, complete := s.watcher.list(s.drills.kind)
	byUID := map[types.UID]*unstructured.Unstructured{}
	for _, object := range objects {
		byUID[object.GetUID()] = object
	}
	s.drills.forget(byUID)
	in := drillInput{
		Cluster: s.Cluster, Region: s.Region, Objects: s.drills.decode(objects), Whole: complete, Now: time.Now(),
		Known:  slices.DeleteFunc(s.Catalog.Drills(), func(v catalog.DrillView) bool { return v.Region != s.Region }),
		Report: s.Drills.Report, Refuses: s.refusingRules,
		Refusals: s.drills.refusals, Stuck: s.drills.stuck, Missing: s.drills.missing,
	}
	plan := in.Plan()
	s.drills.remember(plan)
	for _, next := range plan.Statuses {
		updates = append(updates, statusUpdate{s.drills.kind, byUID[next.UID], &next.Status, plan.Events[next.UID]})
	}
	mayWrite := func() bool { return ctx.Err() == nil && s.Leading() && time.Since(in.Now) < writeFor }
	for _, stop := range plan.Stops {
		if mayWrite() {
			s.stopDrill(ctx, stop)
		}
	}
	for _, start := range plan.Starts {
		if mayWrite() {
			s.startDrill(ctx, start)
		}
	}
	return updates
}

// refusingRules returns the export rules that forbid the cluster to export a service.
func (s *Syncer) refusingRules(service catalog.ServiceName) []string {
	if v := s.Catalog.ExportRules().Verdict(s.Region, s.Cluster, service); v.Refused() {
		return v.Naming // the rules that match the service; none of them allows this cluster
	}
	return nil
}

// startDrill submits a drill to the federation. It records a failure for the next plan.
func (s *Syncer) startDrill(ctx context.Context, start drillStart) {
	namespace := start.Drill.Scope.Service.Namespace
	if !s.drills.limit.Allows(namespace, time.Now()) {
		s.drills.stuck[start.UID] = fmt.Sprintf("too many drills were started in namespace %s or in the cluster; "+
			"a namespace can start one every %s, after a burst of %d", namespace, namespaceDrillEvery, namespaceDrillBurst)
		return
	}
	s.drills.limit.Take(namespace, time.Now())
	limited, cancel := context.WithTimeout(ctx, kube.WriteTimeout)
	defer cancel()
	err := s.Drills.StartDrill(limited, start.Drill)
	s.metrics.countWrite(s.drills.kind, err)
	log := s.Log.With("drill", start.Drill.ID, "by", start.Drill.Actor)
	delete(s.drills.stuck, start.UID)
	var refusal *Refusal
	switch {
	case ctx.Err() != nil:
	case errors.As(err, &refusal):
		s.drills.refusals[start.UID] = refusal
		log.Info("a Drill was refused", "reason", refusal.Reason, "detail", refusal.Message)
		s.wakeUp() // the next plan puts the refusal in the status
	case err != nil:
		s.drills.stuck[start.UID] = err.Error()
		log.Warn("could not submit a Drill to the federation; retrying", "error", err)
	default:
		log.Info("submitted a Drill to the federation", "service", start.Drill.Scope.Service, "scope", start.Drill.Scope)
	}
}

func (s *Syncer) stopDrill(ctx context.Context, stop drillStop) {
	limited, cancel := context.WithTimeout(ctx, kube.WriteTimeout)
	defer cancel()
	if err := s.Drills.StopDrill(limited, stop.ID, stop.Reason); err != nil && ctx.Err() == nil {
		s.Log.Warn("could not stop a drill; retrying", "drill", stop.ID, "reason", stop.Reason, "error", err)
	}
}
