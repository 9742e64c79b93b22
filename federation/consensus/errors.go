package consensus

import (
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/federation/limits"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/peering/enroll"
)

// EnrollError turns a refusal of the state machine into an enrolment error.
func EnrollError(err error) error {
	for _, pair := range []struct{ state, enroll error }{
		{state.ErrNameTaken, enroll.ErrNameTaken}, {state.ErrClusterTaken, enroll.ErrClusterOwned},
		{state.ErrTokenUnknown, enroll.ErrUnknownToken}, {state.ErrTokenExpired, enroll.ErrExpired},
		{state.ErrTokenUsed, enroll.ErrReused}, {state.ErrTokenPurpose, enroll.ErrRestricted},
		{state.ErrRegionTaken, enroll.ErrRegionFounded}, {state.ErrRegionRemoved, enroll.ErrRegionRemoved},
		{state.ErrProtocol, enroll.ErrIncompatible}, {state.ErrInvalid, enroll.ErrInvalid}, {limits.ErrReached, enroll.ErrLimit},
		{state.ErrNotLeader, enroll.ErrUnavailable}, {state.ErrUncertain, enroll.ErrUnavailable}, {state.ErrBusy, enroll.ErrUnavailable},
		{state.ErrShutdown, enroll.ErrUnavailable}, {state.ErrHalted, enroll.ErrUnavailable},
	} {
		if errors.Is(err, pair.state) {
			return fmt.Errorf("%w: %w", pair.enroll, err)
		}
	}
	return err
}

// WireError converts an error to the gRPC form that other replicas receive.
func WireError(err error) error {
	if wire, ok := enroll.ToStatus(EnrollError(err)); ok {
		return wire
	}
	if _, ok := status.FromError(err); ok {
		return err
	}
	return status.Error(codes.Internal, err.Error())
}
