package ui

import (
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/federator/federator/internal/api/livepb"
	"github.com/federator/federator/internal/api/loadpb"
	"github.com/federator/federator/internal/api/pb"
)

// closing is what the other topics get when one of them has dropped the connection that they share.
const closing = "grpc: the client connection is closing"

func TestFailureOfHasNoRawError(t *testing.T) {
	want := failure{Code: "lost", Message: "the connection was closed"}
	if got := failureOf(status.Error(codes.Canceled, closing)); *got != want {
		t.Errorf("got %+v, want %+v", *got, want)
	}
}

func TestEncodeRewritesRawErrorsButNotWhatUsersWrote(t *testing.T) {
	for _, c := range []struct {
		message proto.Message
		want    string
	}{
		{&livepb.Problem{Problem: &pb.Problem{Found: closing}}, "the connection was closed"},
		{&livepb.Health{Reasons: []*livepb.Reason{{Text: closing}}}, "the connection was closed"},
		{&livepb.Coverage{Gaps: []string{closing}}, "the connection was closed"},
		{&loadpb.Gap{Reason: closing}, "the connection was closed"},
		{&pb.RegionStatus{StreamError: closing}, "the connection was closed"},
		{&pb.AuditEntry{Detail: closing}, closing},
	} {
		if data, err := encode(c.message); err != nil || !strings.Contains(string(data), c.want) {
			t.Errorf("%T: got %s and the error %v, want %q", c.message, data, err, c.want)
		}
	}
}
