package machine

import (
	"context"
	"errors"
	"log/slog"
	"os/exec"

	"github.com/spf13/cobra"

	"github.com/federator/federator/internal/machine/definition"
)

// meshFlags are those of "run --mesh".
type meshFlags struct{ wanted bool }

type sidecar interface{ StartProgram(*exec.Cmd) error }

func (f *meshFlags) register(*cobra.Command, func(string) string) {}

func (f *meshFlags) preflight([]definition.Service) error { return nil }

func (f *meshFlags) start(context.Context, *session) (sidecar, error) {
	return nil, errors.ErrUnsupported
}

func stopSidecar(sidecar, *slog.Logger) {}
