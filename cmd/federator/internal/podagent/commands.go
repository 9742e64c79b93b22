// Package podagent implements the commands that run in an injected pod, next to Envoy. Package
// mesh/inject describes the containers.
package podagent

import (
	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/usage"
)

type app struct{ *cli.App }

// Commands returns the top-level commands of this package.
func Commands(shared *cli.App) []*cobra.Command {
	a := &app{shared}
	cmd := usage.Parent("sidecar", "Run the agent of a transparent sidecar (used by injected pods)")
	cmd.Hidden = true
	cmd.AddCommand(a.runCmd(), a.waitCmd())
	return []*cobra.Command{cmd}
}
