package drillrun

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/failover/drill/drillstore"
	"github.com/federator/federator/failover/ledger"
	"github.com/federator/federator/failover/outside"
	"github.com/federator/federator/federation/feature"
	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/objectapi"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/peering/rpc"
	"github.com/federator/federator/telemetry/callgraph"
)

// MaxJudgedServices is the number of services up to which the web page says which of them ignore a drill or an
// evacuation. Finding that out resolves every service.
const MaxJudgedServices = 200

// maxReason limits the reason for stopping a drill, in bytes.
const maxReason = 256

// Service answers the operator's calls about drills, and their gates and schedules.
type Service struct {
	*objectapi.Store
	// Random generates the IDs of drills.
	Random io.Reader
	// MeasuredTraffic returns the request rates for plans. It may be nil.
	MeasuredTraffic func() drill.Traffic
	// CallGraph returns the calls between services for plans. It may be nil.
	CallGraph func(context.Context) callgraph.Graph
	// Polls returns those of the DNS providers in a region, for plans. It may be nil.
	Polls func(ctx context.Context, region string) outside.Polls
	// TestStandbys is [Runner.TestStandbys], for plans. It may be nil.
	TestStandbys func(context.Context, catalog.Drill) []drill.Finding
	// Callers is for plans too. It may be nil.
	Callers ledger.Reader
}

// facts returns what the descriptions of drills need.
func (s *Service) facts(services []*catalog.Service) *feature.Facts {
	return &feature.Facts{Now: s.Now(), Conditions: s.Catalog.Conditions(), Services: services, Members: s.Known.Regions()}
}

// World returns the current state against which drills are checked.
func (s *Service) World() drill.World {
	return drill.World{
		Services: s.Catalog.Services(), Conditions: s.Catalog.Conditions(),
		Gates: drillstore.Gates(s.Catalog), Drills: s.Catalog.Drills(), Now: s.Now(),
	}
}

// PlanWorld is like [Service.World], and adds the traffic, the call graph and the polls in a region. It asks other replicas.
func (s *Service) PlanWorld(ctx context.Context, region string) drill.World {
	world := s.World()
	var asking sync.WaitGroup
	if s.Polls != nil {
		asking.Go(func() { world.Polls = s.Polls(ctx, region) })
	}
	if s.MeasuredTraffic != nil {
		world.Traffic = s.MeasuredTraffic()
	}
	if s.CallGraph != nil {
		world.Graph = s.CallGraph(ctx)
	}
	asking.Wait()
	return world
}

// PlanDrill says where traffic would go during a drill, and what would break.
func (s *Service) PlanDrill(ctx context.Context, r *pb.PlanDrillRequest) (*pb.PlanDrillResponse, error) {
	d, err := s.drillOf(ctx, r.GetSpec())
	if err != nil {
		return nil, err
	}
	world := s.PlanWorld(ctx, d.Scope.Region)
	if s.Callers != nil && d.Kind != catalog.DrillFault {
		world.Callers = s.Callers(ctx, d.Scope, time.Time{})
	}
	if s.TestStandbys != nil {
		world.Standbys = s.TestStandbys(ctx, d)
	}
	plan := drill.MakePlan(world, d)
	b, err := json.Marshal(plan)
	if err != nil {
		return nil, apierror.Refused(err)
	}
	return &pb.PlanDrillResponse{Plan: b, Unsafe: plan.Unsafe()}, nil
}

// StartDrill starts a drill, unless its plan is unsafe.
func (s *Service) StartDrill(ctx context.Context, r *pb.StartDrillRequest) (*pb.DrillInfo, error) {
	d, err := s.drillOf(ctx, r.GetSpec())
	if err != nil {
		return nil, err
	}
	return s.startDrill(ctx, d)
}

func (s *Service) startDrill(ctx context.Context, d catalog.Drill) (*pb.DrillInfo, error) {
	if known := s.Known.Regions(); !slices.Contains(known, d.Scope.Region) {
		return nil, apierror.Missing("region", d.Scope.Region, known)
	}
	AwaitFreeVote(ctx, s.Catalog, s.Self.Region)
	world := s.World()
	unsafe := drill.Unsafe(drill.Check(world, d))
	if len(unsafe) > 0 && !d.Forced {
		return nil,
			apierror.Unmet("UNSAFE", "the plan of this drill is unsafe: %s; "+
				"the output of \"federator drill plan\" for the same scope shows what to fix, or pass --force, "+
				"which is recorded in the audit trail", strings.Join(brief.Most(unsafe, 5), "; "))
	}
	d.Forced = d.Forced && len(unsafe) > 0 // a safe drill keeps the protection of its rules
	for _, o := range world.GivingWay(d) {
		end := &catalog.DrillEnd{Outcome: catalog.OutcomeInterrupted, Reason: "drill " + d.ID + ", started by an operator, replaces it",
			Actor: s.Meta(ctx).Actor, At: s.Now().UTC()}
		_, err := s.Propose(ctx, &state.MarkBallot{Drill: o.ID, End: end, Release: true})
		if err != nil && rpc.Reason(err) != "CONFLICT" { // it has ended meanwhile
			return nil, err
		}
	}
	if err := s.ProposeAndShow(ctx, &state.StartDrill{Drill: d}); err != nil {
		return nil, err
	}
	return s.drillInfo(d.ID)
}

// drillOf parses a request for a drill that this region will coordinate.
func (s *Service) drillOf(ctx context.Context, spec []byte) (catalog.Drill, error) {
	var d catalog.Drill
	if err := objectapi.StrictJSON("drill", spec, &d); err != nil {
		return d, err
	}
	// The caller may set only these fields.
	d = catalog.Drill{ID: d.ID, Kind: d.Kind, Scope: d.Scope, Shape: d.Shape, Fault: d.Fault, Objective: d.Objective, Forced: d.Forced,
		Calls: d.Calls, WatchAfter: d.WatchAfter, CloseConnections: d.CloseConnections, CloseAllAfter: d.CloseAllAfter,
		Alarms: d.Alarms, Reason: d.Reason}
	s.coordinate(ctx, &d)
	if d.ID == "" {
		id, err := s.newDrillID(d.Scope.Region)
		if err != nil {
			return d, apierror.Refused(err)
		}
		d.ID = id
	}
	if err := catalog.ValidateDrill(d); err != nil {
		return d, apierror.Invalid("drill: %v", err)
	}
	return d, nil
}

// coordinate makes this region the coordinator of a new drill of the caller.
func (s *Service) coordinate(ctx context.Context, d *catalog.Drill) {
	d.Region = s.Self.Region
	d.Actor = s.Meta(ctx).Actor
	d.Created = s.Now().UTC()
	d.State = catalog.DrillPending
}

// newDrillID returns a readable, unique ID.
func (s *Service) newDrillID(of string) (string, error) {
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
func (s *Service) StopDrill(ctx context.Context, r *pb.StopDrillRequest) (*pb.DrillInfo, error) {
	v, err := s.liveDrill(r.GetId())
	if err != nil {
		return nil, err
	}
	reason := cmp.Or(r.GetReason(), "an operator stopped it")
	if len(reason) > maxReason {
		return nil, apierror.Invalid("the reason is too long (limit %d bytes, found %d)", maxReason, len(reason))
	}
	end := &catalog.DrillEnd{Outcome: catalog.OutcomeStopped, Reason: reason, Actor: s.Meta(ctx).Actor, At: s.Now().UTC()}
	if err := s.ProposeAndShow(ctx, &state.MarkBallot{Drill: v.ID, End: end}); err != nil {
		return nil, err
	}
	return s.drillInfo(v.ID)
}

// ExtendDrill extends the hold phase of a drill.
func (s *Service) ExtendDrill(ctx context.Context, r *pb.ExtendDrillRequest) (*pb.DrillInfo, error) {
	v, err := s.liveDrill(r.GetId())
	if err != nil {
		return nil, err
	}
	by := r.GetBy().AsDuration()
	if by < time.Second || by > catalog.MaxDrill {
		return nil, apierror.Invalid("a drill can be extended by 1s to %s, found %s", catalog.MaxDrill, by)
	}
	if err := s.ProposeAndShow(ctx, &state.MarkBallot{Drill: v.ID, Extend: catalog.Duration(by)}); err != nil {
		return nil, err
	}
	return s.drillInfo(v.ID)
}

// ListDrills lists all drills that are kept, the newest first.
func (s *Service) ListDrills(_ context.Context, r *pb.ListDrillsRequest) (*pb.ListDrillsResponse, error) {
	facts := s.facts(s.Catalog.Services())
	newest := slices.Clone(s.Catalog.Drills())
	slices.Reverse(newest)
	part, next, err := objectapi.Page(r.GetPage(), newest, func(d catalog.DrillView) string { return d.ID },
		func(d catalog.DrillView) *pb.DrillInfo { return s.withVerdict(facts, d) })
	return &pb.ListDrillsResponse{Drills: part, NextPage: next}, err
}

// GetDrill returns one drill.
func (s *Service) GetDrill(_ context.Context, r *pb.GetDrillRequest) (*pb.DrillInfo, error) {
	return s.drillInfo(r.GetId())
}

// ReportDrill reports what happened in one.
func (s *Service) ReportDrill(_ context.Context, r *pb.ReportDrillRequest) (*pb.ReportDrillResponse, error) {
	d, err := s.anyDrill(r.GetId())
	if err != nil {
		return nil, err
	}
	report := drill.MakeReport(s.story(d))
	var out bytes.Buffer
	switch r.GetFormat() {
	case "text":
		err = report.Text(&out)
	case "json":
		err = json.NewEncoder(&out).Encode(report)
	case "html":
		err = report.HTML(&out)
	default:
		return nil, apierror.Invalid("format %q: expected text, json or html", r.GetFormat())
	}
	if err != nil {
		return nil, apierror.Refused(err)
	}
	return &pb.ReportDrillResponse{Id: d.ID, Report: out.Bytes(), Verdict: string(report.Verdict)}, nil
}

func (s *Service) story(d catalog.DrillView) drill.Story {
	return drill.StoryOf(s.Catalog, d, s.Known.Regions(), s.Now())
}

// anyDrill returns the drill with the ID, or the newest drill if the ID is empty.
func (s *Service) anyDrill(id string) (catalog.DrillView, error) {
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
		return catalog.DrillView{}, apierror.Unmet("NO_DRILL",
			"no drill has run yet; start one with \"federator drill start --evacuate REGION\"")
	}
	return catalog.DrillView{}, apierror.Missing("drill", id, ids)
}

// liveDrill returns the running drill with the ID, or the only running drill if the ID is empty.
func (s *Service) liveDrill(id string) (catalog.DrillView, error) {
	if id == "" {
		live := slices.DeleteFunc(s.Catalog.Drills(), func(d catalog.DrillView) bool { return isOver(&d) })
		switch len(live) {
		case 0:
			return catalog.DrillView{}, apierror.Unmet("NO_DRILL", "no drill is running; see \"federator drill list\"")
		case 1:
			return live[0], nil
		}
		return catalog.DrillView{},
			apierror.Invalid("%d drills are running; pass the ID of one, such as %s (see \"federator drill list\")",
				len(live), live[0].ID)
	}
	d, err := s.anyDrill(id)
	if err == nil && isOver(&d) {
		return d, apierror.Unmet("ENDED", "drill %s has already ended: %s", id, drill.OutcomeText(outcomeOf(&d)))
	}
	return d, err
}

func (s *Service) drillInfo(id string) (*pb.DrillInfo, error) {
	d, err := s.anyDrill(id)
	if err != nil {
		return nil, err
	}
	return s.withVerdict(s.facts(s.Catalog.Services()), d), nil
}

func (s *Service) withVerdict(facts *feature.Facts, d catalog.DrillView) *pb.DrillInfo {
	info := drillInfo(facts, &d)
	if isOver(&d) {
		info.Verdict = string(drill.MakeReport(s.story(d)).Verdict)
	}
	return info
}

// BriefDrills returns up to limit drills, the newest first. The caller passes all services.
func (s *Service) BriefDrills(services []*catalog.Service, limit int) (drills []*pb.DrillInfo) {
	if len(services) > MaxJudgedServices {
		services = nil
	}
	facts := s.facts(services)
	for _, d := range slices.Backward(s.Catalog.Drills()) {
		if len(drills) < limit {
			drills = append(drills, drillInfo(facts, &d))
		}
	}
	return drills
}

// DrillVerdicts returns the verdicts of the ended drills among the newest limit, by their IDs.
func (s *Service) DrillVerdicts(limit int) map[string]string {
	verdicts := map[string]string{}
	drills := s.Catalog.Drills()
	for _, d := range drills[max(0, len(drills)-limit):] {
		if isOver(&d) {
			report := drill.MakeReport(s.story(d))
			verdicts[d.ID] = string(report.Standing())
		}
	}
	return verdicts
}
