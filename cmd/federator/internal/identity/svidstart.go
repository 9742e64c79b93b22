package identity

import (
	"context"
	"errors"
	"log/slog"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/machine/workloadapi"
	"github.com/federator/federator/peering/enroll"
)

// startup says how an svid command treats a failure before it has its first certificate. After a
// reboot, services start in any order, so a long-running command waits. A one-shot command fails.
type startup struct {
	log         *slog.Logger
	longRunning bool
}

// await calls try. A long-running command repeats it while its error is retryable.
func (s startup) await(ctx context.Context, action string, try func() error) error {
	return wait.Retry(ctx, s.log, action, func(err error) bool { return s.longRunning && retryable(err) }, try)
}

// permanentError is an error that waiting will not fix.
type permanentError struct{ error }

// pendingFileError is a usage error about a file that may still appear.
type pendingFileError struct{ error }

func (e pendingFileError) Unwrap() error { return e.error }

// retryable reports whether a long-running command should try again after an error at start. It
// exits only for a wrong command line or a definite refusal.
func retryable(err error) bool {
	for _, definite := range []error{enroll.ErrMachineToken, enroll.ErrNotAttested, enroll.ErrInvalid, workloadapi.ErrRefused} {
		if errors.Is(err, definite) {
			return false
		}
	}
	isPermanent := errors.As(err, new(usage.Error)) || errors.As(err, new(permanentError))
	return !isPermanent || errors.As(err, new(pendingFileError))
}

// markPermanent turns the agent's answer that the caller lacks a permission into a [permanentError].
func markPermanent(err error) error {
	if status.Code(err) == codes.PermissionDenied {
		return permanentError{errors.New(status.Convert(err).Message())}
	}
	return err
}

// ignoreStop returns nil if a long-running command was told to stop, which is not a failure.
func ignoreStop(ctx context.Context, longRunning bool, err error) error {
	if longRunning && ctx.Err() != nil {
		return nil
	}
	return err
}
