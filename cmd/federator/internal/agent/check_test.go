package agent

import (
	"strings"
	"testing"

	"github.com/federator/federator/cmd/federator/internal/output"
	"github.com/federator/federator/internal/api/pb"
)

// "check --verbose" marks each check by the most severe of its own problems. Problems of other checks do not matter.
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
	} {
		if got := markOf("DNS", tt.problems); got != tt.want {
			t.Errorf("%v: expected %s, found %s", tt.problems, tt.want, got)
		}
	}
}

func TestCheckNamesTheReplicasThatFoundAProblem(t *testing.T) {
	got := shownProblems(t, &pb.CheckResponse{Problems: []*pb.Problem{{Severity: "error", Code: "xds-refused", Replicas: []string{"b"}}}})
	withoutPadding := strings.Join(strings.Fields(got), " ")
	if want := "seen by: replica b"; !strings.Contains(withoutPadding, want) {
		t.Errorf("expected %q, found %q", want, got)
	}
}
