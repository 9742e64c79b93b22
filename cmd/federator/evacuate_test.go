package main

import (
	"context"
	"encoding/json"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/failover/drill"
	"github.com/federator/federator/internal/api/evacuationpb"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/test/support/must"
)

// evacuatingAgent gives the same plan and the same evacuation to each request.
type evacuatingAgent struct {
	fakeEvacuations
	findings   []drill.Finding
	evacuation *pb.EvacuationInfo
	hasStarted atomic.Bool
	// isBrief makes the evacuation end after the first list.
	isBrief  bool
	isListed atomic.Bool
}

func (a *evacuatingAgent) Plan(context.Context, *evacuationpb.StartRequest) (*evacuationpb.PlanResponse, error) {
	plan, err := json.Marshal(drill.Plan{Scope: catalog.Scope{Region: "west"}, Verdict: drill.PlanSafe, Findings: a.findings})
	return &evacuationpb.PlanResponse{Plan: plan, NotFollowedBy: a.evacuation.NotFollowedBy}, err
}

func (a *evacuatingAgent) Start(context.Context, *evacuationpb.StartRequest) (*pb.EvacuationInfo, error) {
	a.hasStarted.Store(true)
	return a.evacuation, nil
}

func (a *evacuatingAgent) List(context.Context, *evacuationpb.ListRequest) (*evacuationpb.ListResponse, error) {
	if a.isListed.Swap(true) && a.isBrief {
		return &evacuationpb.ListResponse{}, nil
	}
	return &evacuationpb.ListResponse{Evacuations: []*pb.EvacuationInfo{a.evacuation}}, nil
}

// A script goes on to switch the place off if the exit code is 0.
func TestEvacuateSucceedsOnlyIfTheJobIsDone(t *testing.T) {
	t.Parallel()
	fails := []drill.Finding{{Code: drill.StandbyFails, Severity: drill.Blocks, Subject: "service shop/web", Found: "status 503"}}
	missing := func(region string) *pb.EvacuationInfo {
		return &pb.EvacuationInfo{NotFollowedBy: []string{region + " (unreachable from this replica)"}}
	}
	zero := new(0.0)
	const wait = "--wait --wait-timeout 0s"
	for name, c := range map[string]struct {
		flags      string
		findings   []drill.Finding
		evacuation *pb.EvacuationInfo
		code       int
		starts     bool
		says       string
	}{
		"all is well":                  {"", nil, &pb.EvacuationInfo{}, exitOK, true, ""},
		"a standby fails":              {"", fails, &pb.EvacuationInfo{}, exitFailed, false, "status 503"},
		"a standby fails, with JSON":   {"-o json", fails, &pb.EvacuationInfo{}, exitFailed, false, "status 503"},
		"a standby fails, with --yes":  {"--yes", fails, &pb.EvacuationInfo{}, exitProblems, true, "status 503"},
		"another region is cut off":    {"", nil, missing("south"), exitProblems, true, "south"},
		"the same, in a dry run":       {"--dry-run", nil, missing("south"), exitProblems, false, "UNPROVEN"},
		"the evacuated region is lost": {"", nil, missing("west"), exitOK, true, ""},
		"nothing calls any more":       {wait, nil, &pb.EvacuationInfo{RequestsPerSecond: zero, Open: zero}, exitOK, true, "nothing calls"},
		"nothing measures the requests": {
			wait, nil, &pb.EvacuationInfo{Open: zero, Unmeasured: []string{"no query"}}, exitProblems, true, "no query"},
		"a client still calls": {
			wait, nil, &pb.EvacuationInfo{RequestsPerSecond: zero, Open: zero, StillCalling: []string{"10.0.0.7"}}, exitProblems, true, "10.0.0.7"},
		"it ends while a client still calls": {"--wait", nil, &pb.EvacuationInfo{StillCalling: []string{"10.0.0.7"}}, exitProblems, true, "10.0.0.7"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c.evacuation.Region = "west"
			agent := &evacuatingAgent{findings: c.findings, evacuation: c.evacuation, isBrief: c.flags == "--wait"}
			socket := filepath.Join(must.Get(os.MkdirTemp("", "evacuate")), "s") // the name of the test is too long for a socket
			defer os.RemoveAll(filepath.Dir(socket))
			server := grpc.NewServer()
			evacuationpb.RegisterEvacuationsServer(server, agent)
			listener := must.Get(net.Listen("unix", socket))
			go func() { _ = server.Serve(listener) }()
			defer server.Stop()
			out, errOut, code := runCLI(t, noStdin, strings.Fields("evacuate west --for 10m --socket "+socket+" "+c.flags)...)
			if code != c.code || agent.hasStarted.Load() != c.starts || !strings.Contains(out+errOut, c.says) {
				t.Errorf("found the exit code %d, a start: %t, and %s%s", code, agent.hasStarted.Load(), out, errOut)
			}
		})
	}
}
