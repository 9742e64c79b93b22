// Package apierror builds the gRPC errors that the command line gets, for package operator and for
// the services of features.
package apierror

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/grpc/codes"

	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/peering/rpc"
)

// grpcCodes maps the codes of state errors to gRPC codes. Unavailable is not used, because clients
// take it to mean that no agent is running.
var grpcCodes = map[string]codes.Code{
	state.ErrInvalid.Code:      codes.InvalidArgument,
	state.ErrNotFound.Code:     codes.NotFound,
	state.ErrTokenUnknown.Code: codes.NotFound,
	state.ErrNameTaken.Code:    codes.AlreadyExists,
	state.ErrRegionTaken.Code:  codes.AlreadyExists,
	state.ErrClusterTaken.Code: codes.AlreadyExists,
	state.ErrStale.Code:        codes.Aborted,
	state.ErrConflict.Code:     codes.Aborted,
	state.ErrUncertain.Code:    codes.Aborted,
	state.ErrBusy.Code:         codes.Aborted,
	state.ErrCorrupt.Code:      codes.DataLoss,
	"internal":                 codes.Internal,
}

// Refused converts an error to a gRPC status whose reason is the error's code in capitals. An error
// that already has a reason is returned unchanged.
func Refused(err error) error {
	if err == nil || rpc.Reason(err) != "" {
		return err
	}
	code := state.CodeOf(err)
	grpcCode, ok := grpcCodes[code]
	if !ok {
		grpcCode = codes.FailedPrecondition
	}
	if code == "internal" && (errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)) {
		grpcCode = codes.FailedPrecondition
		code = "no-answer"
	}
	return rpc.Error(grpcCode, strings.ToUpper(strings.ReplaceAll(code, "-", "_")), err.Error())
}

// Invalid returns the error for a malformed request.
func Invalid(format string, args ...any) error {
	return rpc.Error(codes.InvalidArgument, "INVALID", fmt.Sprintf(format, args...))
}

// Unmet returns the error for a failed precondition.
func Unmet(reason, format string, args ...any) error {
	return rpc.Error(codes.FailedPrecondition, reason, fmt.Sprintf(format, args...))
}

// Missing returns the error for something that does not exist, with suggestions from the known names.
func Missing(kind, name string, known []string) error {
	return rpc.Error(codes.NotFound, "NOT_FOUND", fmt.Sprintf("%s %s does not exist; %s", kind, name, Suggestion(kind, name, known)))
}
