package operator

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/federation/feature/apierror"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/peering/rpc"
)

// Each error, even a wrapped one, becomes a gRPC code and a reason on which clients can branch. An error that already has both
// keeps them.
func TestRefusalsCrossTheWireWithTheirCode(t *testing.T) {
	for _, c := range []struct {
		err    error
		code   codes.Code
		reason string
	}{
		{state.ErrInvalid, codes.InvalidArgument, "INVALID"},
		{state.ErrTokenUnknown, codes.NotFound, "TOKEN_UNKNOWN"},
		{fmt.Errorf("x: %w", state.ErrSourceTaken), codes.FailedPrecondition, "SOURCE_TAKEN"},
		{&state.NotLeaderError{}, codes.FailedPrecondition, "NOT_LEADER"},
		{state.ErrUncertain, codes.Aborted, "UNCERTAIN"},
		{fmt.Errorf("x: %w", context.DeadlineExceeded), codes.FailedPrecondition, "NO_ANSWER"},
		{errors.New("odd"), codes.Internal, "INTERNAL"},
		{rpc.Error(codes.NotFound, "MINE", "x"), codes.NotFound, "MINE"},
	} {
		expectRefusal(t, apierror.Refused(c.err), c.code, c.reason)
	}
	if apierror.Refused(nil) != nil {
		t.Error("expected Refused(nil) to be nil")
	}
	if err := externalError(errors.New("plain error")); status.Convert(err).Message() != "plain error" || rpc.Reason(err) != "REFUSED" {
		t.Errorf("expected the same message with the reason REFUSED, found %v", err)
	}
}
