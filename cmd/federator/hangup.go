package main

import (
	"context"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/usage"
)

// cancelOnHangup cancels the command's context on SIGHUP, which a closing terminal sends. It does nothing under nohup, or for a
// long-running command such as the agent, which handles SIGHUP itself.
func cancelOnHangup(cmd *cobra.Command) {
	if signal.Ignored(syscall.SIGHUP) || cmd.Annotations[usage.Service] != "" {
		return
	}
	ctx, stop := signal.NotifyContext(cmd.Context(), syscall.SIGHUP)
	context.AfterFunc(ctx, func() {
		stop()
		signal.Reset(syscall.SIGHUP) // a second SIGHUP ends the process at once
	})
	cmd.SetContext(ctx)
}
