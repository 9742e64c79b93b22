package evacuation

import (
	"context"
	"maps"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/internal/api/evacuationpb"
	"github.com/federator/federator/internal/api/pb"
)

// This file has the calls of the Operator service, which know only the evacuations of whole regions.

// ListEvacuations lists the active evacuations of whole regions.
func (s *Service) ListEvacuations(_ context.Context, r *pb.ListEvacuationsRequest) (*pb.ListEvacuationsResponse, error) {
	part, next, err := objectapi.Page(r.GetPage(), ofRegions(s.facts()), (*pb.EvacuationInfo).GetRegion, objectapi.Itself)
	return &pb.ListEvacuationsResponse{Evacuations: part, NextPage: next}, err
}

// Evacuate moves all traffic away from a region. If the region is already evacuated, the duration starts again.
func (s *Service) Evacuate(ctx context.Context, r *pb.EvacuateRequest) (*pb.EvacuationInfo, error) {
	return s.Start(ctx, &evacuationpb.StartRequest{
		Scope:    &evacuationpb.Scope{Region: r.GetRegion()},
		Percent:  100,
		Duration: r.GetDuration(),
		Reason:   r.GetReason(),
		Force:    r.GetForce(),
	})
}

// StopEvacuation ends the evacuation of a region, even if that is partial or gradual.
func (s *Service) StopEvacuation(ctx context.Context, r *pb.StopEvacuationRequest) (*pb.StopEvacuationResponse, error) {
	if err := s.stop(ctx, catalog.Scope{Region: r.GetRegion()}); err != nil {
		return nil, err
	}
	return &pb.StopEvacuationResponse{}, nil
}

// startRegion stores an evacuation in the form that every release follows.
func (s *Service) startRegion(ctx context.Context, wanted catalog.ScopedEvacuation) (*pb.EvacuationInfo, error) {
	e := catalog.Evacuation{
		Region:   wanted.Scope.Region,
		Started:  wanted.Started,
		Duration: wanted.Shape.Hold,
		Reason:   wanted.Reason,
		Forced:   wanted.Forced,
	}
	o, err := s.replace(ctx, wanted.Scope, catalog.KindEvacuation, e)
	if err != nil {
		return nil, err
	}
	facts := s.facts()
	facts.Conditions = new(*facts.Conditions) // the catalog may not have the evacuation yet
	facts.Conditions.Evacuations = maps.Clone(facts.Conditions.Evacuations)
	facts.Conditions.Evacuations[e.Region] = e
	return describeRegion(facts, e, o), nil
}
