// Package drill implements the commands that run failover drills and evacuate regions.
package drill

import (
	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/cli"
)

type app struct{ *cli.App }

// Commands returns the top-level commands of this package.
func Commands(shared *cli.App) []*cobra.Command {
	a := &app{shared}
	return []*cobra.Command{
		a.drillCmd(),
		a.evacuateCmd(),
		a.failbackCmd(),
		a.promoteCmd(),
		a.whatIfCmd(),
	}
}
