package agent

import (
	"testing"

	"github.com/federator/federator/internal/api/pb"
)

func TestCheckListsAnotherZoneBeforeTheQueriesThatItFails(t *testing.T) {
	all := &pb.CheckResponse{Problems: []*pb.Problem{
		{Severity: "warning", Code: "dns-unreachable"},
		{Severity: "error", Code: "setting-differs"},
	}}
	sortProblems(all)
	if first := all.GetProblems()[0].GetCode(); first != "setting-differs" {
		t.Errorf("the first problem is %s", first)
	}
}
