package live

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/canary"
	"github.com/federator/federator/internal/api/livepb"
	"github.com/federator/federator/internal/api/pb"
)

const (
	shownChanges    = 20
	shownOperations = 100
	// staleCheckTimeout keeps a replica that waits for its leader from delaying the view.
	staleCheckTimeout = 500 * time.Millisecond
)

// WatchOverview implements [livepb.LiveServer]. The status contains the time, so it always differs.
func (s *Server) WatchOverview(_ *livepb.OverviewRequest, stream grpc.ServerStreamingServer[livepb.Overview]) error {
	return follow(s, stream, func(latest *snapshot) *livepb.Overview { return s.overview(stream.Context(), latest) })
}

func (s *Server) overview(ctx context.Context, latest *snapshot) *livepb.Overview {
	result := s.Health.Current(ctx)
	ctx, cancel := context.WithTimeout(ctx, staleCheckTimeout)
	defer cancel()
	out := &livepb.Overview{
		Stale: s.StaleReason(ctx), MayOperate: s.RequireRole(ctx, catalog.RoleOperator) == nil,
		Status: s.Operator.BriefStatus(latest.services), Links: links(latest.cond),
		HealthyEndpoints: latest.healthy, Changes: latest.history.recent("", shownChanges),
		OpenRollouts: s.rollouts(func(r canary.Summary) bool { return !r.State.Ended() }),
	}
	setEndpointCounts(out.Status, latest.total)
	addHealth(out, result)
	out.MaintenanceEntries = uint32(len(s.activeMaintenance()))
	flows, sampled := s.flows.mean(latest, s.Ramp)
	out.Flows = flows
	out.ServicesInFlows = uint32(sampled)
	for _, e := range latest.entries {
		if e.healthy == 0 {
			out.DownServices++
		} else if e.healthy < e.endpoints {
			out.ImpairedServices++
		}
	}
	return out
}

// setEndpointCounts fills in the numbers of endpoints from those of the clusters.
func setEndpointCounts(status *pb.StatusResponse, byCluster map[string]uint32) {
	byRegion := map[string]uint32{}
	status.Endpoints = 0
	for _, c := range status.Clusters {
		c.Endpoints = byCluster[c.Name]
		byRegion[c.Region] += c.Endpoints
		status.Endpoints += c.Endpoints
	}
	for _, r := range status.Regions {
		r.Endpoints = byRegion[r.Name]
	}
}

// links returns one link for each pair of regions whose round-trip time is known. This replica's own
// measurements come first, because they are the most recent.
func links(cond *catalog.Conditions) (all []*livepb.Link) {
	measured := func(from, to string) time.Duration {
		if from == cond.Region {
			return cond.RTT[to]
		}
		return 0
	}
	regions := cond.Regions()
	for i, a := range regions {
		for _, b := range regions[i+1:] {
			if rtt := cmp.Or(measured(a, b), measured(b, a), cond.Distances[a][b], cond.Distances[b][a]); rtt > 0 {
				all = append(all, &livepb.Link{From: a, To: b, Rtt: durationpb.New(rtt)})
			}
		}
	}
	return all
}

// WatchOperations implements [livepb.LiveServer].
func (s *Server) WatchOperations(r *livepb.OperationsRequest, stream grpc.ServerStreamingServer[livepb.Operations]) error {
	return follow(s, stream, func(latest *snapshot) *livepb.Operations {
		out := &livepb.Operations{
			Drills:   s.Operator.BriefDrills(latest.services, shownOperations),
			Rollouts: s.rollouts(func(canary.Summary) bool { return true }),
		}
		out.DrillVerdicts = s.verdicts.get(func() map[string]string { return s.Operator.DrillVerdicts(shownOperations) })
		if v := s.Catalog.Rollout(r.GetRollout()); v != nil {
			out.Rollout = encode(v.Status())
		}
		return out
	})
}

// rollouts returns the JSON of the newest summaries that keep accepts.
func (s *Server) rollouts(keep func(canary.Summary) bool) (encoded [][]byte) {
	var all []canary.Summary
	for _, h := range s.Catalog.Rollouts() {
		all = append(all, h.Summaries()...)
	}
	slices.SortFunc(all, func(a, b canary.Summary) int { return cmp.Or(b.Created.Compare(a.Created), cmp.Compare(a.ID, b.ID)) })
	for _, summary := range all {
		if keep(summary) && len(encoded) < shownOperations {
			encoded = append(encoded, encode(summary))
		}
	}
	return encoded
}

// encode returns the JSON of a value that was itself read from JSON, which cannot fail.
func encode(v any) []byte {
	data, _ := json.Marshal(v)
	return data
}
