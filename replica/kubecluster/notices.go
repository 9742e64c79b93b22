package kubecluster

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/identity"
	kubeimports "github.com/federator/federator/kube/imports"
)

// snapshot is the federation state whose changes become Kubernetes Events: drills, evacuations and unreachable regions.
type snapshot struct {
	drills      map[string]catalog.Drill            // the running drills, by ID
	evacuations map[string]catalog.ScopedEvacuation // those of operators, by scope
	regions     map[string]catalog.Reach            // all known regions
	lost        map[string]catalog.Reach            // the unreachable regions whose endpoints have been probed
	isolated    bool
}

// snapshotOf builds a snapshot. It omits a region with the status silent, because its endpoints have not been probed yet.
func snapshotOf(cond *catalog.Conditions, drills []catalog.DrillView, evacuations []*catalog.ActiveEvacuation) snapshot {
	s := snapshot{drills: map[string]catalog.Drill{}, regions: cond.Reach, lost: map[string]catalog.Reach{}, isolated: cond.Isolated}
	s.evacuations = map[string]catalog.ScopedEvacuation{}
	for _, e := range evacuations {
		if !e.FromCluster() {
			s.evacuations[e.Scope.String()] = e.ScopedEvacuation
		}
	}
	for _, v := range drills {
		if v.State == catalog.DrillRunning {
			s.drills[v.ID] = v.Drill
		}
	}
	for region, reach := range cond.Reach {
		if reach >= catalog.ControlPlaneLost {
			s.lost[region] = reach
		}
	}
	return s
}

// noticesOf returns the notices for the changes between two snapshots. findDrill looks up the outcome of a drill.
func noticesOf(old, current snapshot, findDrill func(id string) (catalog.Drill, bool)) []kubeimports.Notice {
	return slices.Concat(drillNotices(old.drills, current.drills, findDrill), evacuationNotices(old.evacuations, current.evacuations), linkNotices(old, current))
}

func drillNotices(old, current map[string]catalog.Drill, findDrill func(id string) (catalog.Drill, bool)) (out []kubeimports.Notice) {
	for _, id := range slices.Sorted(maps.Keys(current)) {
		if _, running := old[id]; !running {
			d := current[id]
			out = append(out, kubeimports.Notice{Service: d.Scope.Service, Reason: "DrillStarted", Message: fmt.Sprintf(
				"drill %s (%s) of %s runs for %s: %s", id, d.Kind, d.Scope, d.Shape.Length(), cmp.Or(d.Reason, "no reason given"))})
		}
	}
	for _, id := range slices.Sorted(maps.Keys(old)) {
		if _, running := current[id]; running {
			continue
		}
		n := kubeimports.Notice{Service: old[id].Scope.Service, Reason: "DrillEnded", Message: fmt.Sprintf("drill %s of %s is over", id, old[id].Scope)}
		if d, ok := findDrill(id); ok && d.Outcome != "" {
			n.Message += ": " + string(d.Outcome)
			if d.Detail != "" {
				n.Message += ", " + d.Detail
			}
			n.Warning = d.Outcome == catalog.OutcomeAborted || d.Outcome == catalog.OutcomeFailed
		}
		out = append(out, n)
	}
	return out
}

func evacuationNotices(old, current map[string]catalog.ScopedEvacuation) (out []kubeimports.Notice) {
	for _, region := range slices.Sorted(maps.Keys(current)) {
		if _, already := old[region]; !already {
			e := current[region]
			out = append(out, kubeimports.Notice{Warning: true, Reason: "RegionEvacuated", Message: fmt.Sprintf(
				"region %s is evacuated for %s: %s; it moves %g %% of the traffic",
				region, e.Shape.Length(), cmp.Or(e.Reason, "no reason given"), float64(e.Target)/10_000)}) // Target is in millionths
		}
	}
	for _, region := range slices.Sorted(maps.Keys(old)) {
		if _, still := current[region]; !still {
			out = append(out, kubeimports.Notice{Reason: "EvacuationEnded", Message: "region " + region + " is no longer evacuated"})
		}
	}
	return out
}

func linkNotices(old, current snapshot) (out []kubeimports.Notice) {
	if current.isolated != old.isolated {
		n := kubeimports.Notice{Reason: "RegionConnected", Message: "other regions answer again"}
		if current.isolated {
			n = kubeimports.Notice{Warning: true, Reason: "RegionIsolated", Message: "no other region answers; this region's endpoints are used, and other regions' endpoints keep their last known health"}
		}
		out = append(out, n)
	}
	for _, region := range slices.Sorted(maps.Keys(current.lost)) {
		switch reach := current.lost[region]; {
		case reach == old.lost[region]:
		case reach == catalog.Out:
			out = append(out, kubeimports.Notice{Warning: true, Reason: "RegionOut", Message: "neither the replicas nor the endpoints of region " + region + " answer; clients in this cluster are not sent there"})
		default:
			out = append(out, kubeimports.Notice{Warning: true, Reason: "LinkLost", Message: "the replicas of region " + region + " do not answer, but some of its endpoints do; its endpoints keep their last known health"})
		}
	}
	for _, region := range slices.Sorted(maps.Keys(old.lost)) {
		_, still := current.lost[region]
		if _, known := current.regions[region]; known && !still { // a region that is no longer known was removed, and has not recovered
			out = append(out, kubeimports.Notice{Reason: "LinkRestored", Message: "region " + region + " answers again"})
		}
	}
	return out
}

// notify tells the users of the cluster about drills, evacuations and links that change while this replica runs.
func (k *Cluster) notify(ctx context.Context) error {
	watch := k.Catalog.Watch()
	defer watch.Close()
	var previous *snapshot
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-watch.Changed():
		}
		// The expiry of an evacuation shows only as a change of services, so skip no change while one is active.
		changes := watch.Take()
		mayHaveEnded := previous != nil && len(previous.evacuations) > 0
		if !changes.All && !changes.Conditions && !mayHaveEnded {
			continue
		}
		drills := k.Catalog.Drills()
		current := snapshotOf(k.Catalog.Conditions(), drills, k.Catalog.ScopedEvacuations())
		if previous != nil {
			for _, n := range noticesOf(*previous, current, func(id string) (catalog.Drill, bool) { return drillOf(drills, id) }) {
				select {
				case <-ctx.Done():
					return nil
				case k.notices <- n:
				case <-time.After(noticeTimeout): // the writer waits for its API server
				}
			}
		}
		previous = &current
	}
}

// TellRefusal notifies the owners of a workload that one of its xDS clients rejected a response.
func (k *Cluster) TellRefusal(client identity.ID, message string) {
	k.Writer.Warn(&corev1.ObjectReference{APIVersion: "v1", Kind: "ServiceAccount", Namespace: client.Namespace, Name: client.Name}, "XDSRefused", message)
}

// noticeTimeout is how long a notice waits for the writer to accept it.
const noticeTimeout = time.Second

func drillOf(drills []catalog.DrillView, id string) (catalog.Drill, bool) {
	i := slices.IndexFunc(drills, func(v catalog.DrillView) bool { return v.ID == id })
	if i < 0 {
		return catalog.Drill{}, false
	}
	return drills[i].Drill, true
}
