package agent

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/api/regionpb"
)

func TestLossWarnings(t *testing.T) {
	heard := timestamppb.New(time.Date(2027, 1, 2, 3, 4, 5, 0, time.UTC))
	for _, c := range []struct {
		loss *regionpb.DescribeLossResponse
		err  error
		want string
	}{
		{loss: &regionpb.DescribeLossResponse{LastHeard: heard}},
		{loss: &regionpb.DescribeLossResponse{Objects: []string{"policy/shop/a"}}, want: "is discarded: policy/shop/a"},
		{loss: &regionpb.DescribeLossResponse{AppliedServices: 2}, want: "2 applied services: shop/a, shop/b"},
		{loss: &regionpb.DescribeLossResponse{Stale: true, LastHeard: heard}, want: "since 2027-01-02T03:04:05Z, and any later write"},
		{loss: &regionpb.DescribeLossResponse{Stale: true}, want: "since the connected replica started"},
		{err: status.Error(codes.Unimplemented, "unknown method"), want: "cannot tell"},
	} {
		warnings := lossWarnings("west", c.loss, []string{"shop/a", "shop/b"}, c.err)
		if !strings.Contains(warnings[0], "operator certificates that region west has issued stop working") {
			t.Errorf("got %q, want a warning about operators first", warnings)
		}
		if got := strings.Join(warnings[1:], "\n"); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("got %q for %v, want %q", got, c.loss, c.want)
		}
	}
}

type servicesAgent struct {
	pb.OperatorClient
	services []*pb.ServiceSummary
}

func (a servicesAgent) Services(context.Context, *pb.ServicesRequest, ...grpc.CallOption) (*pb.ServicesResponse, error) {
	return &pb.ServicesResponse{Services: a.services}, nil
}

func TestAppliedServices(t *testing.T) {
	agent := servicesAgent{services: []*pb.ServiceSummary{
		{Name: "shop/applied", Backends: []*pb.BackendSummary{{Region: "west", Source: "api"}}},
		{Name: "shop/elsewhere", Backends: []*pb.BackendSummary{{Region: "east", Source: "api"}, {Region: "west", Source: "file"}}},
	}}
	if got := appliedServices(t.Context(), agent, "west"); !slices.Equal(got, []string{"shop/applied"}) {
		t.Errorf("got %q, want only shop/applied", got)
	}
}
