package replica

import (
	"strings"
	"testing"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/peering/pb"
)

func TestCheckStatusMarks(t *testing.T) {
	problem := func(severity, check string) *pb.Problem {
		return &pb.Problem{Severity: severity, Check: check, Code: "x", Subject: "y"}
	}
	for _, tt := range []struct {
		problems []*pb.Problem
		want     string // the status mark of the DNS check
	}{
		{nil, output.MarkGood},
		{[]*pb.Problem{problem("error", "clocks")}, output.MarkGood},
		{[]*pb.Problem{problem("error", "DNS"), problem("warning", "DNS")}, output.MarkBad},
		{[]*pb.Problem{problem("warning", "DNS")}, output.MarkWarn},
		{[]*pb.Problem{problem("info", "DNS")}, output.MarkGood},
		{[]*pb.Problem{problem("error", "")}, output.MarkSkipped}, // an older agent does not say which check failed
		{[]*pb.Problem{{Severity: "info", Code: "dns-off", Check: "DNS"}}, output.MarkSkipped},
	} {
		if got := markOf("DNS", tt.problems); got != tt.want {
			t.Errorf("%v: expected %s, found %s", tt.problems, tt.want, got)
		}
	}
}

func TestCheckNamesTheReplicasThatFoundAProblem(t *testing.T) {
	var out strings.Builder
	p := output.NewPrinter(&out)
	showProblems(p, &pb.CheckResponse{Problems: []*pb.Problem{{Severity: "error", Code: "xds-refused", Replicas: []string{"b"}}}}, false)
	if err := p.End(); err != nil || !strings.Contains(strings.Join(strings.Fields(out.String()), " "), "seen by: replica b") {
		t.Errorf("expected the replica, found %q, %v", out.String(), err)
	}
}
