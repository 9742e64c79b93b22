package feature

import (
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/problem"
)

func TestProblemProtoHasNoRawError(t *testing.T) {
	p := Problem{Code: CodeIsolated, Found: "not checked: rpc error: code = Canceled desc = grpc: the client connection is closing"}
	if got, want := p.Proto().GetFound(), "not checked: the connection was closed"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestVisibleFollowsTheTimesOfTheDeclaration(t *testing.T) {
	kind := &problem.Kind{Severities: problem.Warning | problem.Info, ShowsAfter: time.Minute, InformsAfter: time.Hour, EndsAfter: 2 * time.Hour}
	now := time.Now()
	for age, want := range map[time.Duration][]string{
		time.Minute - 1: nil,
		time.Minute:     {Warning},
		time.Hour:       {Info},
		2 * time.Hour:   nil,
	} {
		got := lists.Map(Visible([]Problem{{Code: kind, Since: now.Add(-age)}}, now), (*pb.Problem).GetSeverity)
		if !slices.Equal(got, want) {
			t.Errorf("after %s: got %q, want %q", age, got, want)
		}
	}
}
