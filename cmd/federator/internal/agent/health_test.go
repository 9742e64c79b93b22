package agent

import (
	"testing"

	"github.com/federator/federator/internal/api/pb"
)

// Each step merges the result of one more cluster. "unknown" is better than "degraded", and an error makes the total unhealthy.
func TestAddHealthKeepsTheWorst(t *testing.T) {
	all := &pb.CheckResponse{}
	for _, step := range []struct {
		found *pb.CheckResponse
		want  string
	}{
		{&pb.CheckResponse{Health: "healthy"}, "healthy"},
		{&pb.CheckResponse{Health: "degraded"}, "degraded"},
		{&pb.CheckResponse{Health: "unknown"}, "degraded"},
		{&pb.CheckResponse{Health: "healthy", Problems: []*pb.Problem{{Severity: "error", Code: "dns-rule"}}}, "unhealthy"},
	} {
		addHealth(all, step.found)
		if all.GetHealth() != step.want {
			t.Errorf("after %v: expected %s, found %s", step.found, step.want, all.GetHealth())
		}
	}
}
