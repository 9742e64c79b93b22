package operator

import (
	"context"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/replica/diagnose"
)

// Members lists the replicas of all regions, or of one.
func (s *Server) Members(_ context.Context, r *pb.MembersRequest) (*pb.MembersResponse, error) {
	if r.GetRegion() != "" && !slices.Contains(s.Known.Regions(), r.GetRegion()) {
		return nil, apierror.Missing("region", r.GetRegion(), s.Known.Regions())
	}
	matching := slices.DeleteFunc(s.observer().Members(s.Raft.Stats()), func(m diagnose.MemberView) bool {
		return r.GetRegion() != "" && m.Replica.Region != r.GetRegion()
	})
	pageKey := func(m diagnose.MemberView) string { return m.Replica.Region + "/" + m.Replica.Name }
	part, next, err := objectapi.Page(r.GetPage(), matching, pageKey, func(m diagnose.MemberView) *pb.Member { return m.Proto() })
	return &pb.MembersResponse{Members: part, NextPage: next}, err
}

func (s *Server) observer() *diagnose.Observer {
	return &diagnose.Observer{
		Self:       s.Self,
		Known:      s.Known,
		Catalog:    s.Catalog,
		Siblings:   s.regionReplicas(),
		Gossip:     s.Gossip,
		Links:      s.Links,
		ReachSince: s.ReachSince,
		Answering:  s.Answering,
	}
}

// regionReplicas returns the replicas of the own region. A restarted replica applies its Raft log only when the region has a
// leader. Until then its cached catalog is newer than its Raft state.
func (s *Server) regionReplicas() (replicas []catalog.Replica) {
	var applied catalog.Version
	s.Raft.Read(func(st *state.State) { applied = st.Version() })
	if s.Catalog.Version(s.Self.Region).Compare(applied) <= 0 || s.Store.About().NeedsEpoch {
		return s.Store.Replicas()
	}
	s.Catalog.Records(s.Self.Region, catalog.RecordReplica, func(rec *catalog.Record) bool {
		replicas = append(replicas, *rec.Replica)
		return true
	})
	return replicas
}
