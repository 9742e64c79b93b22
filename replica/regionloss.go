package replica

import (
	"context"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/internal/api/regionpb"
)

// DescribeLoss says what the deletion of a region would discard, according to this replica's copies of all regions.
func (s *recoveryServer) DescribeLoss(_ context.Context, req *regionpb.DescribeLossRequest) (*regionpb.DescribeLossResponse, error) {
	members, name := s.r.members, req.GetRegion()
	if !slices.Contains(members.Regions(), name) {
		return nil, apierror.Missing("region", name, members.Regions())
	}
	out := &regionpb.DescribeLossResponse{Stale: name != members.Self.Region}
	for _, link := range s.r.importer.Status() {
		if link.Region == name {
			out.Stale, out.LastHeard = !link.Synced || link.Leaderless, feature.Timestamp(link.LastEvent)
		}
	}
	elsewhere := map[catalog.ObjectKey]catalog.ObjectVersion{}
	for _, other := range members.Regions() {
		for _, o := range members.ObjectsOf(other) {
			if other != name && o.Version.Compare(elsewhere[o.ObjectKey]) > 0 {
				elsewhere[o.ObjectKey] = o.Version
			}
		}
	}
	for _, o := range members.ObjectsOf(name) {
		known, exists := elsewhere[o.ObjectKey]
		if o.IsFromOperator() && o.Version.Compare(known) > 0 && (exists || !o.Deleted) {
			out.Objects = append(out.Objects, o.ObjectKey.String())
		}
	}
	slices.Sort(out.Objects)
	members.Catalog.Records(name, catalog.RecordSet, func(r *catalog.Record) bool {
		if r.Set.Source == catalog.SourceAPI {
			out.AppliedServices++
		}
		return true
	})
	return out, nil
}
