package operator

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/internal/feature/apierror"
	"github.com/federator/federator/peering/rpc"
)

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
		t.Error("expected nil of nil")
	}
	if err := externalError(errors.New("in words")); status.Convert(err).Message() != "in words" || rpc.Reason(err) != "REFUSED" {
		t.Errorf("found %v", err)
	}
}
