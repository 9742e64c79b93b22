package operator

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/drill"
	"github.com/federator/federator/federation/internal/diagnose"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/peering/pb"
	"github.com/federator/federator/peering/rpc"
)

// maxDrillSpec bounds the JSON of a drill or a schedule, in bytes.
const maxDrillSpec = catalog.MaxSpec

// drillWorld returns the current state against which drills are checked.
func (s *Server) drillWorld() drill.World {
	return drill.World{
		Services: s.Catalog.Services(), Conditions: s.Catalog.Conditions(),
		Gates: s.Catalog.Gates(), Drills: s.Catalog.Drills(), Now: s.Now(),
	}
}

// PlanDrill says where traffic would go during a drill, and what would break.
func (s *Server) PlanDrill(ctx context.Context, r *pb.PlanDrillRequest) (*pb.PlanDrillResponse, error) {
	d, err := s.drillOf(ctx, r.GetSpec())
	if err != nil {
		return nil, err
	}
	world := s.drillWorld()
	if s.MeasuredTraffic != nil {
		world.Traffic = s.MeasuredTraffic()
	}
	plan := drill.MakePlan(world, d)
	b, err := json.Marshal(plan)
	if err != nil {
		return nil, refused(err)
	}
	return &pb.PlanDrillResponse{Plan: b, Unsafe: plan.Unsafe()}, nil
}

// StartDrill starts a drill, unless its plan is unsafe.
func (s *Server) StartDrill(ctx context.Context, r *pb.StartDrillRequest) (*pb.DrillInfo, error) {
	d, err := s.drillOf(ctx, r.GetSpec())
	if err != nil {
		return nil, err
	}
	return s.startDrill(ctx, d)
}

func (s *Server) startDrill(ctx context.Context, d catalog.Drill) (*pb.DrillInfo, error) {
	if known := s.Known.Regions(); !slices.Contains(known, d.Scope.Region) {
		return nil, missing("region", d.Scope.Region, known)
	}
	if d.Fault != nil {
		if err := s.Known.RequireProtocol(state.TrafficProtocol); err != nil {
			return nil, unmet("OLD_REPLICAS", "cannot start a drill that injects a fault: %v", err)
		}
	}
	world := s.drillWorld()
	unsafe := drill.Unsafe(drill.Check(world, d))
	if len(unsafe) > 0 && !d.Forced {
		return nil, unmet("UNSAFE", "the plan of this drill is unsafe: %s; the output of \"federator drill plan\" with the same flags shows what to fix, or pass --force, which is recorded in the audit trail", strings.Join(most(unsafe, 5), "; "))
	}
	d.Forced = d.Forced && len(unsafe) > 0 // a safe drill keeps the protection of its rules
	for _, o := range world.GivingWay(d) {
		end := &catalog.DrillEnd{Outcome: catalog.OutcomeInterrupted, Reason: "drill " + d.ID + ", started by an operator, replaces it", Actor: s.actor(ctx), At: s.Now().UTC()}
		_, err := s.propose(ctx, &state.MarkBallot{Drill: o.ID, End: end, Release: true})
		if err != nil && rpc.Reason(err) != "CONFLICT" { // it has ended meanwhile
			return nil, err
		}
	}
	if _, err := s.propose(ctx, &state.StartDrill{Drill: d}); err != nil {
		return nil, err
	}
	return s.drillInfo(d.ID)
}

// drillOf parses a request for a drill that this region will coordinate.
func (s *Server) drillOf(ctx context.Context, spec []byte) (catalog.Drill, error) {
	var d catalog.Drill
	if err := strictJSON("drill", spec, &d); err != nil {
		return d, err
	}
	// The caller may set only these fields.
	d = catalog.Drill{ID: d.ID, Kind: d.Kind, Scope: d.Scope, Shape: d.Shape, Fault: d.Fault, Objective: d.Objective, Forced: d.Forced, Alarms: d.Alarms, Reason: d.Reason}
	d.Region, d.Actor, d.Created, d.State = s.Self.Region, s.actor(ctx), s.Now().UTC(), catalog.DrillPending
	if d.ID == "" {
		id, err := s.newDrillID(d.Scope.Region)
		if err != nil {
			return d, refused(err)
		}
		d.ID = id
	}
	if err := catalog.ValidateDrill(d); err != nil {
		return d, invalid("drill: %v", err)
	}
	return d, nil
}

// strictJSON reads one JSON value without unknown fields.
func strictJSON(what string, spec []byte, into any) error {
	if len(spec) == 0 || len(spec) > maxDrillSpec {
		return invalid("%s: expected 1 to %d bytes of JSON, found %d", what, maxDrillSpec, len(spec))
	}
	dec := json.NewDecoder(bytes.NewReader(spec))
	dec.DisallowUnknownFields()
	if err := dec.Decode(into); err != nil {
		return invalid("%s: %v", what, err)
	}
	if _, err := dec.Token(); !errors.Is(err, io.EOF) {
		return invalid("%s: expected one JSON value, found more data after it", what)
	}
	return nil
}

// newDrillID returns a readable, unique ID.
func (s *Server) newDrillID(of string) (string, error) {
	const letters = "23456789abcdefghjkmnpqrstuvwxyz"
	random := make([]byte, 4)
	if _, err := io.ReadFull(s.Random, random); err != nil {
		return "", err
	}
	for i := range random {
		random[i] = letters[int(random[i])%len(letters)]
	}
	const most = 40
	of = strings.TrimRight(of[:min(len(of), most)], "-")
	return of + s.Now().UTC().Format("-20060102-1504-") + string(random), nil
}

// StopDrill stops a drill in all regions. Any region can do so.
func (s *Server) StopDrill(ctx context.Context, r *pb.StopDrillRequest) (*pb.DrillInfo, error) {
	v, err := s.liveDrill(r.GetId())
	if err != nil {
		return nil, err
	}
	reason := r.GetReason()
	if reason == "" {
		reason = "an operator stopped it"
	}
	if len(reason) > maxReason {
		return nil, invalid("the reason is too long (limit %d bytes, found %d)", maxReason, len(reason))
	}
	end := &catalog.DrillEnd{Outcome: catalog.OutcomeStopped, Reason: reason, Actor: s.actor(ctx), At: s.Now().UTC()}
	if _, err := s.propose(ctx, &state.MarkBallot{Drill: v.ID, End: end}); err != nil {
		return nil, err
	}
	return s.drillInfo(v.ID)
}

// ExtendDrill extends the hold phase of a drill.
func (s *Server) ExtendDrill(ctx context.Context, r *pb.ExtendDrillRequest) (*pb.DrillInfo, error) {
	v, err := s.liveDrill(r.GetId())
	if err != nil {
		return nil, err
	}
	by := r.GetBy().AsDuration()
	if by < time.Second || by > catalog.MaxDrill {
		return nil, invalid("a drill can be extended by 1s to %s, found %s", catalog.MaxDrill, by)
	}
	if _, err := s.propose(ctx, &state.MarkBallot{Drill: v.ID, Extend: catalog.Duration(by)}); err != nil {
		return nil, err
	}
	return s.drillInfo(v.ID)
}

// ListDrills lists all drills that are kept, the newest first.
func (s *Server) ListDrills(_ context.Context, r *pb.ListDrillsRequest) (*pb.ListDrillsResponse, error) {
	v := s.drillSnapshot()
	var newest []*catalog.DrillView
	for i := range slices.Backward(v.Drills) {
		newest = append(newest, &v.Drills[i])
	}
	part, next, err := list(r.GetPage(), newest, func(d *catalog.DrillView) string { return d.ID }, v.DrillInfo)
	return &pb.ListDrillsResponse{Drills: part, NextPage: next}, err
}

// GetDrill returns one drill.
func (s *Server) GetDrill(_ context.Context, r *pb.GetDrillRequest) (*pb.DrillInfo, error) {
	d, err := s.anyDrill(r.GetId())
	if err != nil {
		return nil, err
	}
	return s.drillSnapshot().DrillInfo(&d), nil
}

// ReportDrill reports what happened in one.
func (s *Server) ReportDrill(_ context.Context, r *pb.ReportDrillRequest) (*pb.ReportDrillResponse, error) {
	d, err := s.anyDrill(r.GetId())
	if err != nil {
		return nil, err
	}
	report := drill.MakeReport(drill.Story{Drill: d, Samples: s.Catalog.Samples(d.ID), Regions: s.Known.Regions(), Now: s.Now()})
	var out bytes.Buffer
	switch r.GetFormat() {
	case "text":
		err = report.Text(&out)
	case "json":
		err = json.NewEncoder(&out).Encode(report)
	case "html":
		err = report.HTML(&out)
	default:
		return nil, invalid("format %q: expected text, json or html", r.GetFormat())
	}
	if err != nil {
		return nil, refused(err)
	}
	return &pb.ReportDrillResponse{Id: d.ID, Report: out.Bytes(), Verdict: string(report.Verdict)}, nil
}

// anyDrill returns the drill with the ID, or the newest drill if the ID is empty.
func (s *Server) anyDrill(id string) (catalog.DrillView, error) {
	drills := s.Catalog.Drills()
	if id == "" && len(drills) > 0 {
		return drills[len(drills)-1], nil
	}
	var ids []string
	for _, d := range drills {
		if d.ID == id {
			return d, nil
		}
		ids = append(ids, d.ID)
	}
	if id == "" {
		return catalog.DrillView{}, unmet("NO_DRILL", "no drill has run yet; start one with \"federator drill start --evacuate REGION\"")
	}
	return catalog.DrillView{}, missing("drill", id, ids)
}

// liveDrill returns the running drill with the ID, or the only running drill if the ID is empty.
func (s *Server) liveDrill(id string) (catalog.DrillView, error) {
	if id == "" {
		live := slices.DeleteFunc(s.Catalog.Drills(), func(d catalog.DrillView) bool { return diagnose.IsOver(&d) })
		switch len(live) {
		case 0:
			return catalog.DrillView{}, unmet("NO_DRILL", "no drill is running; see \"federator drill list\"")
		case 1:
			return live[0], nil
		}
		return catalog.DrillView{}, invalid("%d drills are running; pass the ID of one, such as %s (see \"federator drill list\")", len(live), live[0].ID)
	}
	d, err := s.anyDrill(id)
	if err == nil && diagnose.IsOver(&d) {
		return d, unmet("ENDED", "drill %s has already ended: %s", id, diagnose.OutcomeOf(&d))
	}
	return d, err
}

func (s *Server) drillInfo(id string) (*pb.DrillInfo, error) {
	d, err := s.anyDrill(id)
	if err != nil {
		return nil, err
	}
	return s.drillSnapshot().DrillInfo(&d), nil
}

// drillSnapshot returns a view with only the fields that drills need.
func (s *Server) drillSnapshot() *diagnose.View {
	return &diagnose.View{Now: s.Now(), Conditions: s.Catalog.Conditions(), Services: s.Catalog.Services(), Drills: s.Catalog.Drills(), KnownRegions: s.Known.Regions()}
}
