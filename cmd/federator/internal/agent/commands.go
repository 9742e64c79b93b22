// Package agent implements the commands that create, run and inspect replicas and regions.
package agent

import (
	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/usage"
)

type app struct{ *cli.App }

// Commands returns the top-level commands of this package.
func Commands(shared *cli.App) []*cobra.Command {
	a := &app{shared}
	return []*cobra.Command{
		usage.RunsLocally(a.devCmd()),
		usage.RunsLocally(a.initCmd()),
		usage.RunsLocally(a.recoveryKeyCmd()),
		usage.RunsLocally(a.agentCmd()),
		usage.RunsLocally(a.podCmd()),
		usage.RunsLocally(a.restoreCmd()),
		a.uiCmd(),
		a.statusCmd(),
		a.checkCmd(),
		a.membersCmd(),
		a.auditCmd(),
		a.debugCmd(),
		a.versionCmd(),
		a.regionCmd(),
		a.clusterCmd(),
		a.leaveCmd(),
		a.backupCmd(),
		a.devEndpointsCmd(),
		a.dialStdioCmd(),
	}
}
