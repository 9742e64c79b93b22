package drillrun

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/internal/api/pb"
)

// ListSchedules lists schedules, when each is due and how its last drill went.
func (s *Service) ListSchedules(_ context.Context, r *pb.ListSchedulesRequest) (*pb.ListSchedulesResponse, error) {
	type schedule struct {
		object *catalog.Object
		spec   catalog.Schedule
	}
	var all []schedule
	for _, o := range s.Living(catalog.KindSchedule) {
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
	for _, d := range s.Catalog.Drills() { // oldest first
		if d.Schedule == o.Name {
			out.LastDrill, out.LastOutcome = d.ID, string(outcomeOf(&d))
		}
	}
	return out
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
