package main

import (
	"context"
	"encoding/json"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/internal/api/pb"
)

// This file has fakeAgent's canned responses to the `federator drill` commands. testdata/drill-*.golden show the output.

// The fake agent's drill reaches each state after this many polls with GetDrill.
const (
	drillPending = iota
	drillRunning
	drillEnded
)

// drillAt returns the fake agent's drill after a number of polls.
func drillAt(polls int) *pb.DrillInfo {
	d := &pb.DrillInfo{
		Id: "us-west-20260102-0100-k3f9", Kind: "evacuate", Scope: "us-west", State: "pending", Phase: "pending", Reason: "practice",
		Actor: "uid:0@us-west-0", Region: "us-west", Created: atHour(1), Ramp: lasting(0), Hold: lasting(time.Minute), Return: lasting(0),
		Objective: lasting(5 * time.Second), Elapsed: lasting(0), Remaining: lasting(time.Minute),
		Ballots: []*pb.DrillBallot{{Region: "eu-central", Vote: "silent"}, {Region: "us-west", Vote: "granted"}},
	}
	if polls >= drillRunning {
		d.State, d.Phase = "running", "hold"
		d.Begun = atHour(1)
		d.SharePercent = 100
		d.Elapsed, d.Remaining = lasting(20*time.Second), lasting(40*time.Second)
		d.Ballots[0] = &pb.DrillBallot{
			Region:   "eu-central",
			Vote:     "granted",
			Acks:     []*pb.DrillAck{{Phase: "hold", At: atHour(2)}},
			Extended: lasting(30 * time.Second),
		}
		d.Ignored = "for 1 service(s), of which it would leave nothing that may serve: shop/ledger"
	}
	if polls >= drillEnded {
		d.State, d.Phase = "ended", "over"
		d.Outcome = "succeeded"
		d.Ended = atHour(2)
		d.Remaining = nil
		d.Ignored = ""
	}
	return d
}

func (f *fakeAgent) PlanDrill(_ context.Context, r *pb.PlanDrillRequest) (*pb.PlanDrillResponse, error) {
	var d catalog.Drill
	if err := json.Unmarshal(r.GetSpec(), &d); err != nil {
		return nil, err
	}
	f.planned = append(f.planned, string(r.GetSpec()))
	// Loads are in millionths of the traffic: two thirds move from us-west to eu-central.
	load := []drill.Load{{Place: "us-west", Drilled: true, Before: 666_667}, {Place: "eu-central", Before: 333_333, After: 1_000_000}}
	p := drill.Plan{
		Kind: d.Kind, Scope: d.Scope, Services: 3, Concerned: 3, Load: load, Assumptions: []string{"all is well"}, Verdict: drill.PlanSafe,
		Groups: []drill.Group{
			{Services: []string{"shop/checkout", "shop/search"}, Count: 2, Load: load, Clients: []drill.Client{
				{Region: "eu-central", Load: []drill.Load{{Place: "eu-central", Before: 1_000_000, After: 1_000_000}}},
				{Region: "us-west", Load: load, Stale: true}}},
			{
				Services: []string{"shop/ledger"},
				Count:    1,
				SetAside: true,
				Load:     load[:1],
				Clients:  []drill.Client{{Region: "us-west", Load: load[:1]}},
			},
		},
	}
	if !f.healthy {
		p.Findings = []drill.Finding{{
			Code:     drill.NothingLeft,
			Severity: drill.Blocks,
			Subject:  "service shop/ledger",
			Count:    1,
			Found:    "nothing would be left",
			Do:       "serve it elsewhere",
		}}
	}
	b, err := json.Marshal(p)
	return &pb.PlanDrillResponse{Plan: b, Unsafe: p.Unsafe()}, err
}

func (f *fakeAgent) StartDrill(_ context.Context, r *pb.StartDrillRequest) (*pb.DrillInfo, error) {
	f.started = append(f.started, string(r.GetSpec()))
	return drillAt(drillPending), nil
}

func (f *fakeAgent) GetDrill(context.Context, *pb.GetDrillRequest) (*pb.DrillInfo, error) {
	f.polls++
	if f.polls == 2 && f.flaky {
		return nil, status.Error(codes.Unavailable, "restarting")
	}
	d := drillAt(f.polls)
	if f.polls >= drillEnded && f.aborts {
		d.Outcome, d.Detail = "aborted", "alarm door: 503"
	}
	return d, nil
}

func (f *fakeAgent) StopDrill(context.Context, *pb.StopDrillRequest) (*pb.DrillInfo, error) {
	return drillAt(drillEnded), nil
}

func (f *fakeAgent) ExtendDrill(context.Context, *pb.ExtendDrillRequest) (*pb.DrillInfo, error) {
	return drillAt(drillRunning), nil
}

func (f *fakeAgent) ListDrills(context.Context, *pb.ListDrillsRequest) (*pb.ListDrillsResponse, error) {
	scheduled := drillAt(drillEnded)
	scheduled.Id = "tuesdays-20260101T1000"
	scheduled.Schedule = "tuesdays"
	scheduled.Outcome, scheduled.Detail = "aborted", "alarm door: 503"
	return &pb.ListDrillsResponse{Drills: []*pb.DrillInfo{drillAt(drillRunning), scheduled}}, nil
}

func (f *fakeAgent) ReportDrill(_ context.Context, r *pb.ReportDrillRequest) (*pb.ReportDrillResponse, error) {
	verdict := "passed"
	if f.missesObjective {
		verdict = "failed"
	}
	report := []byte("the report as " + r.GetFormat() + "\n")
	if r.GetFormat() == "json" {
		content := drill.Report{Regions: []drill.RegionReport{
			{Region: "eu-central", Samples: &catalog.DrillSamples{}},
			{Region: "us-west", Samples: &catalog.DrillSamples{}},
		}}
		f.reports++
		samplesMissing := f.lateSamples && f.reports < 3 // they arrive in time for the third report
		if samplesMissing || f.noQueries {
			verdict = "unproven"
		}
		if samplesMissing {
			content.Regions[1].Samples = nil
		}
		var err error
		if report, err = json.Marshal(content); err != nil {
			return nil, err
		}
	}
	return &pb.ReportDrillResponse{Id: "d1", Report: report, Verdict: verdict}, nil
}

func (f *fakeAgent) OpenGate(_ context.Context, r *pb.OpenGateRequest) (*pb.GateInfo, error) {
	return &pb.GateInfo{Name: r.GetName(), Open: true, OpenUntil: atHour(9)}, nil
}

func (f *fakeAgent) CloseGate(_ context.Context, r *pb.CloseGateRequest) (*pb.GateInfo, error) {
	return &pb.GateInfo{Name: r.GetName()}, nil
}

func (f *fakeAgent) ListGates(context.Context, *pb.ListGatesRequest) (*pb.ListGatesResponse, error) {
	return &pb.ListGatesResponse{Gates: []*pb.GateInfo{
		{
			Name:      "till",
			Operators: []string{"ada", "bo"},
			Open:      true,
			OpenUntil: atHour(9),
			OpenedBy:  "spiffe://acme.example/operator/ada",
			Policies:  []string{"shop/checkout"},
		},
		{Name: "vault", Missing: true, Policies: []string{"default"}},
	}}, nil
}

const scheduleOfTest = `{"region":"eu-central","days":["tue"],"at":["10:00"],"kind":"evacuate",` +
	`"scope":{"region":"us-west","service":{"namespace":"shop","name":"checkout"}},"shape":{"hold":"1m0s"}}`

func (f *fakeAgent) ListSchedules(context.Context, *pb.ListSchedulesRequest) (*pb.ListSchedulesResponse, error) {
	return &pb.ListSchedulesResponse{Schedules: []*pb.ScheduleInfo{
		{
			Name:        "tuesdays",
			Spec:        []byte(scheduleOfTest),
			Scope:       "us-west",
			Region:      "eu-central",
			Next:        atHour(10),
			LastDrill:   "tuesdays-20260101T1000",
			LastOutcome: "aborted",
		},
		{Name: "paused", Scope: "us-west/a", Region: "us-west", Suspended: true},
	}}, nil
}

func (f *fakeAgent) RunSchedule(context.Context, *pb.RunScheduleRequest) (*pb.DrillInfo, error) {
	return drillAt(drillPending), nil
}
