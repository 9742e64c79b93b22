package ui

import (
	"context"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/federator/federator/internal/api/livepb"
	"github.com/federator/federator/internal/api/pb"
)

// These methods answer as an agent does that computes no health.

func (a *fakeAgent) WatchService(_ *livepb.ServiceRequest, stream grpc.ServerStreamingServer[livepb.Service]) error {
	err := stream.Send(&livepb.Service{
		Summary: &livepb.ServiceRow{Name: "shop/cart"},
		Rules: []*livepb.Rule{{
			Conditions: []string{"header x-key is SECRET", "header x-id matches SECRET.*", "query parameter key is SECRET"},
			Effects:    []string{"set request header authorization: Bearer SECRET", "add response header x-a: b: SECRET"},
		}},
		Settings:   []*livepb.Setting{{Name: "telemetry", Json: `{"headers":{"x":"SECRET"}}`}},
		Resolution: &pb.ResolveResponse{Remarks: []string{"rule 1 requires that header x-key is SECRET"}},
	})
	<-stream.Context().Done()
	return err
}

func (a *fakeAgent) Check(context.Context, *pb.CheckRequest) (*pb.CheckResponse, error) {
	problem := &pb.Problem{Code: "route-rejected", Found: `headers[0].value: expected printable text, found " SECRET"`}
	return &pb.CheckResponse{Problems: []*pb.Problem{problem}}, nil
}

func (a *fakeAgent) ListAudit(context.Context, *pb.ListAuditRequest) (*pb.ListAuditResponse, error) {
	return &pb.ListAuditResponse{Entries: []*pb.AuditEntry{{Action: "route.apply", Detail: `{"value":"SECRET"}`}}}, nil
}

func TestAnOlderAgentServesItsViewsWithoutHeaderValues(t *testing.T) {
	f := start(t, false)
	for topic, want := range map[string]string{
		"service":  "set request header authorization: (hidden)",
		"problems": "route-rejected",
		"audit":    "route.apply",
	} {
		s := f.watch(`{"` + topic + `":{}}`)()
		if data := string(s.Data); !strings.Contains(data, want) || strings.Contains(data, "SECRET") {
			t.Errorf("%s: data %s and error %v, want %q and no SECRET", topic, data, s.Error, want)
		}
	}
}
