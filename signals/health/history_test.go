package health

import (
	"slices"
	"testing"
	"time"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/lists"
)

func TestTheHistoryHasOneEpisodeForTheStagesOfAnOutage(t *testing.T) {
	silent := &pb.Problem{Severity: "warning", Code: "region-silent", Subject: "region west"}
	replicasLost := &pb.Problem{Severity: "error", Code: "region-control-plane-lost", Subject: "region west"}
	out := &pb.Problem{Severity: "error", Code: "region-out", Subject: "region west"}
	otherOut := &pb.Problem{Severity: "error", Code: "region-out", Subject: "region south"}
	isolated := &pb.Problem{Severity: "error", Code: "isolated", Subject: "region east"}
	for name, c := range map[string]struct {
		found [][]*pb.Problem
		want  []*pb.Problem
	}{
		"it goes out and returns":      {[][]*pb.Problem{{silent}, {out}, {replicasLost}}, []*pb.Problem{out}},
		"its endpoints fail later":     {[][]*pb.Problem{{silent}, {replicasLost}, {out}}, []*pb.Problem{out}},
		"replicas see it differently":  {[][]*pb.Problem{{replicasLost, out, silent}}, []*pb.Problem{out}},
		"this region was cut off":      {[][]*pb.Problem{{silent}, {isolated}}, []*pb.Problem{isolated}},
		"it is cut off after the loss": {[][]*pb.Problem{{out}, {isolated}}, []*pb.Problem{out, isolated}},
		"two regions":                  {[][]*pb.Problem{{silent}, {otherOut}}, []*pb.Problem{silent, otherOut}},
		"two outages":                  {[][]*pb.Problem{{silent}, nil, {out}}, []*pb.Problem{silent, out}},
	} {
		var h history
		began := time.Now()
		for i, problems := range append(c.found, nil) {
			h.note(began.Add(time.Duration(i)*time.Second), problems)
		}
		got := lists.Map(h.cleared, func(e Episode) *pb.Problem { return e.Problem })
		if !slices.Equal(got, c.want) || !h.cleared[0].Opened.Equal(began) {
			t.Errorf("%s: expected %v from the first sign on, found %v", name, c.want, h.cleared)
		}
	}
}
