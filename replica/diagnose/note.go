package diagnose

import (
	"fmt"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/brief"
)

// note returns the text for the NOTE column of status, or "" if the region is in a normal state.
func (v *View) note(r *RegionView) string {
	switch {
	case r.removed():
		return fmt.Sprintf("epoch %d was permanently removed", r.Record.Epoch)
	case r.Own:
		return v.ownNote()
	case r.Version == (catalog.Version{}):
		return "no services have been received from it yet"
	case v.Conditions.Isolated:
		return "unreachable from here; serving the last known state"
	case v.freshness(r) == "fresh":
		return ""
	case r.Reach == catalog.Reachable:
		return r.staleNote(v.Now)
	}
	if v.isReturning(r) {
		return "it " + returningNote
	}
	if v.awaitsStream(r) {
		return "its replicas answer heartbeats, but its stream has not resumed; " + r.endpointsNote(v.Conditions.Topology)
	}
	return r.unreachableFor(v.Now) + "; " + r.endpointsNote(v.Conditions.Topology)
}

func (v *View) ownNote() string {
	if by, epoch := v.removedBy(); by != "" {
		return fmt.Sprintf("region %s reports that epoch %d was removed; rejoin with a new token", by, epoch)
	}
	if v.About.NeedsEpoch {
		return "recovered or restored; publishes nothing until the authority region issues a new epoch"
	}
	if v.Conditions.Isolated {
		return "all other regions are unreachable, so the fault is probably here"
	}
	return ""
}

// removedBy returns a region that reports this region as removed, and the removed epoch.
func (v *View) removedBy() (region string, epoch uint64) {
	for _, r := range v.Regions {
		if r.Link != nil && r.Link.RemovedEpoch != 0 && r.Link.RemovedEpoch >= v.Stats.Version.Epoch {
			return r.Name, r.Link.RemovedEpoch
		}
	}
	return "", 0
}

// staleNote says why the data of a reachable region is not fresh.
func (r *RegionView) staleNote(now time.Time) string {
	switch {
	case r.lastContact.IsZero():
		return "no contact since this replica started; serving cached data"
	case r.Link == nil || r.Link.LastEvent.IsZero():
		return "its replicas answer, but its stream has not started; serving cached data"
	}
	return fmt.Sprintf("its replicas answer, but its stream has been idle for %s; serving the last known state", brief.About(now.Sub(r.Link.LastEvent)))
}

func (r *RegionView) unreachableFor(now time.Time) string {
	since := r.lastContact
	if since.IsZero() {
		since = r.Since
	}
	if since.IsZero() {
		return "replicas unreachable"
	}
	return fmt.Sprintf("replicas unreachable for %s", brief.About(max(0, now.Sub(since))))
}

// endpointsNote describes the endpoints of an unreachable region.
func (r *RegionView) endpointsNote(topology *catalog.Topology) string {
	var path catalog.PathState // empty if the region is in this network
	if topology != nil {
		path = topology.Paths[r.Name].State
	}
	switch {
	case path == catalog.PathNoLocalGateway && r.Reach == catalog.Silent:
		return "its endpoints cannot be probed, because this network has no ready gateway"
	case (path == catalog.PathDown || path == catalog.PathNoRemoteGateway) && r.Reach == catalog.Out:
		return "its gateways are unreachable too; it gets no traffic while another region can serve"
	}
	switch r.Reach {
	case catalog.Silent: // the probes have no result yet
		return "probing its endpoints; serving the last known state"
	case catalog.ControlPlaneLost:
		return fmt.Sprintf("%d of %d endpoints answer; serving the last known state", r.answering, r.endpoints+r.withheld)
	}
	if r.endpoints == 0 { // only catalog.Out is left: neither replicas nor endpoints answer
		return "it has no endpoints to probe"
	}
	return "its endpoints do not answer either; it gets no traffic while another region can serve"
}
