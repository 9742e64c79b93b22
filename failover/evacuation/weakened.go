package evacuation

import (
	"context"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/api/evacuationpb"
	"github.com/federator/federator/internal/api/pb"
)

// FindWeakened implements the gRPC service.
func (s *Service) FindWeakened(ctx context.Context, r *evacuationpb.StartRequest) (*evacuationpb.Weakened, error) {
	scope, err := ParseScope(r.GetScope())
	if err != nil {
		return nil, err
	}
	facts := s.facts()
	facts.Services = nil // which of them ignore an evacuation does not matter, and takes long to find out
	for _, active := range s.Catalog.ScopedEvacuations() {
		if e := describe(facts, active); active.Scope == scope && isAnothers(e, r, s.Meta(ctx).Actor) && weakens(r, e) {
			return &evacuationpb.Weakened{Evacuation: e}, nil
		}
	}
	return &evacuationpb.Weakened{}, nil
}

// isAnothers reports whether someone else than the actor of a request may have started an evacuation. Colleagues share the user of
// a socket, as all do who pass --context. There, a request that replaces an evacuation must repeat its reason.
func isAnothers(e *pb.EvacuationInfo, r *evacuationpb.StartRequest, actor string) bool {
	if e.GetScope().GetKubernetesObject() != "" {
		return false
	}
	isShared, replaces := strings.HasPrefix(actor, "uid:"), r.GetPercent() > 0
	return e.GetMeta().GetActor() != actor || isShared && replaces && e.GetReason() != "" && e.GetReason() != r.GetReason()
}

// weakens reports whether a request moves less traffic than an evacuation, lets it return sooner, or obeys rules that it ignores.
func weakens(r *evacuationpb.StartRequest, e *pb.EvacuationInfo) bool {
	if e.GetScope().GetPhase() == string(catalog.PhaseReturn) {
		return false
	}
	length := r.GetDuration().AsDuration() + r.GetReturn().AsDuration()
	return float64(r.GetPercent()) < PercentOf(e) || length < e.GetRemaining().AsDuration() || e.GetForced() && !r.GetForce()
}

// PercentOf returns the share of the traffic that an evacuation moves in the end.
func PercentOf(e *pb.EvacuationInfo) float64 {
	if e.GetScope() == nil {
		return 100
	}
	return e.GetScope().GetPercent()
}
