package drillrun

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/internal/api/pb"
)

// ApplySchedule writes a schedule, unless it is unchanged.
func (s *Service) ApplySchedule(ctx context.Context, r *pb.ApplyScheduleRequest) (*pb.ApplyScheduleResponse, error) {
	var next catalog.Schedule
	if err := objectapi.StrictJSON("schedule "+r.GetName(), r.GetSpec(), &next); err != nil {
		return nil, err
	}
	next = next.Canonical()
	next.Region = cmp.Or(next.Region, s.Self.Region)
	if err := catalog.ValidateSchedule(r.GetName(), next); err != nil {
		return nil, apierror.Invalid("schedule %s: %v", r.GetName(), err)
	}
	for _, region := range []string{next.Region, next.Scope.Region} {
		if known := s.Known.Regions(); !slices.Contains(known, region) {
			return nil, apierror.Missing("region", region, known)
		}
	}
	spec, err := json.Marshal(next)
	if err != nil {
		return nil, apierror.Refused(err)
	}
	key := catalog.ObjectKey{Kind: catalog.KindSchedule, Name: r.GetName()}
	o := &catalog.Object{ObjectKey: key, Spec: spec, Actor: s.Meta(ctx).Actor}
	out := &pb.ApplyScheduleResponse{}
	if reasons := scheduleObstacles(s.World(), r.GetName(), next); len(reasons) > 0 {
		out.Warnings = append(out.Warnings, "the drill could not run now: "+strings.Join(reasons, "; "))
	}
	var old *catalog.Object
	if out.Action, old = objectapi.ActionOf(s.Store, key, next); old != nil {
		o.Version = old.Version
	}
	if !r.GetDryRun() && out.Action != "unchanged" {
		if o, err = s.Write(ctx, key, next); err != nil {
			return nil, err
		}
	}
	out.Schedule = s.scheduleInfo(o, next)
	return out, nil
}

// ListSchedules lists schedules, when each is due and how its last drill went.
func (s *Service) ListSchedules(_ context.Context, r *pb.ListSchedulesRequest) (*pb.ListSchedulesResponse, error) {
	type schedule struct {
		object *catalog.Object
		spec   catalog.Schedule
	}
	var all []schedule
	for _, o := range objectapi.Living(s.All(), catalog.KindSchedule) {
		var sc catalog.Schedule
		if json.Unmarshal(o.Spec, &sc) == nil {
			all = append(all, schedule{o, sc})
		}
	}
	part, next, err := objectapi.Page(r.GetPage(), all, func(one schedule) string { return one.object.Name },
		func(one schedule) *pb.ScheduleInfo { return s.scheduleInfo(one.object, one.spec) })
	return &pb.ListSchedulesResponse{Schedules: part, NextPage: next}, err
}

func (s *Service) scheduleInfo(o *catalog.Object, sc catalog.Schedule) *pb.ScheduleInfo {
	out := &pb.ScheduleInfo{
		Name: o.Name, Spec: o.Spec, Meta: objectapi.MetaOf(o), Next: feature.Timestamp(nextDue(sc, s.Now())),
		Scope: sc.Scope.String(), Region: sc.Region, Suspended: sc.Suspend,
	}
	if o.Version == (catalog.ObjectVersion{}) {
		out.Meta = nil // not written
	}
	for _, d := range s.Catalog.Drills() { // oldest first
		if d.Schedule == o.Name {
			out.LastDrill, out.LastOutcome = d.ID, string(outcomeOf(&d))
		}
	}
	return out
}

// DeleteSchedule deletes a schedule. A drill that it started keeps running.
func (s *Service) DeleteSchedule(ctx context.Context, r *pb.DeleteScheduleRequest) (*pb.DeleteScheduleResponse, error) {
	if err := s.Delete(ctx, catalog.KindSchedule, r.GetName()); err != nil {
		return nil, err
	}
	return &pb.DeleteScheduleResponse{}, nil
}

// RunSchedule starts a schedule's drill now, ignoring its times. The drill belongs to the operator, so
// it takes precedence over scheduled drills.
func (s *Service) RunSchedule(ctx context.Context, r *pb.RunScheduleRequest) (*pb.DrillInfo, error) {
	o, err := s.Get(catalog.KindSchedule, r.GetName())
	if err != nil {
		return nil, err
	}
	var sc catalog.Schedule
	if err := json.Unmarshal(o.Spec, &sc); err != nil {
		return nil, apierror.Unmet("UNREADABLE",
			"this release cannot read schedule %s: %v; upgrade the replica, or apply the schedule again", r.GetName(), err)
	}
	d := scheduledDrill(r.GetName(), sc)
	s.coordinate(ctx, &d)
	d.Schedule = ""
	d.Forced = r.GetForce()
	d.Reason = fmt.Sprintf("schedule %s, run manually", r.GetName())
	if d.ID, err = s.newDrillID(r.GetName()); err != nil {
		return nil, apierror.Refused(err)
	}
	if err := catalog.ValidateDrill(d); err != nil {
		return nil, apierror.Invalid("schedule %s: %v", r.GetName(), err)
	}
	return s.startDrill(ctx, d)
}
