package operator

import (
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/drillrun"
	"github.com/federator/federator/failover/evacuation"
	"github.com/federator/federator/federation/ca/issuer"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/replica/diagnose"
)

// BriefStatus is the part of [Server.Status] that the web page polls several times a second. The caller passes all services, so
// that they need not be sorted again. The counts of services and endpoints per region and cluster may be zero.
func (s *Server) BriefStatus(services []*catalog.Service) *pb.StatusResponse {
	evacuations := &evacuation.Snapshot{Scoped: s.Catalog.ScopedEvacuations()}
	v := s.briefSnapshot(services, &issuer.Snapshot{Renewal: s.Facts.Renewal()}, evacuations, &drillrun.Snapshot{Drills: s.Catalog.Drills()})
	// Counting is expensive, and is needed only for the note that says how many endpoints of an unreachable region answer.
	if slices.ContainsFunc(v.Regions, func(r *diagnose.RegionView) bool { return r.Reach != catalog.Reachable }) {
		v.CountServices()
	}
	if len(services) > drillrun.MaxJudgedServices {
		// Status resolves every service to find those that ignore a drill or an evacuation. That is too slow for this many.
		v.Services = nil
	}
	out := v.Status()
	out.Services = uint32(len(services))
	return out
}

// RecentAudit returns the newest audit entries of people, and the newest automatic ones, up to limit of each.
func (s *Server) RecentAudit(limit int) (byPeople, automatic []*pb.AuditEntry) {
	var entries []state.AuditEntry
	s.Raft.Read(func(st *state.State) { entries = st.Audit(0) }) // 0 means all entries, oldest first
	lists := map[string]*[]*pb.AuditEntry{}                      // caches each actor's list, so that isAutomatic runs once for it
	for _, e := range slices.Backward(entries) {
		list := lists[e.Actor]
		if list == nil {
			list = &byPeople
			if isAutomatic(e.Actor) {
				list = &automatic
			}
			lists[e.Actor] = list
		}
		if len(*list) < limit {
			*list = append(*list, auditEntry(e, s.Self.Region))
		}
	}
	return byPeople, automatic
}
