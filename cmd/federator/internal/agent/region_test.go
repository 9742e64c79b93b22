package agent

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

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
		{loss: &regionpb.DescribeLossResponse{AppliedServices: 2}, want: "2 applied services"},
		{loss: &regionpb.DescribeLossResponse{Stale: true, LastHeard: heard}, want: "since 2027-01-02T03:04:05Z, and any later write"},
		{loss: &regionpb.DescribeLossResponse{Stale: true}, want: "since the connected replica started"},
		{err: status.Error(codes.Unimplemented, "unknown method"), want: "cannot tell"},
	} {
		if got := strings.Join(lossWarnings("west", c.loss, c.err), "\n"); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("got %q for %v, want %q", got, c.loss, c.want)
		}
	}
}
