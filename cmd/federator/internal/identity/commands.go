// Package identity implements the commands that manage the CA, workload identities, foreign trust
// domains, mTLS policies, operators, join tokens and gossip keys.
package identity

import (
	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/cli"
)

type app struct{ *cli.App }

// Commands returns the top-level commands of this package.
func Commands(shared *cli.App) []*cobra.Command {
	a := &app{shared}
	return []*cobra.Command{
		a.svidCmd(),
		a.mtlsCmd(),
		a.tokenCmd(),
		a.operatorCmd(),
		a.caCmd(),
		a.trustDomainCmd(),
		a.keyringCmd(),
	}
}
