// Package cluster implements the commands that install federator in Kubernetes clusters, join
// clusters and replicas to a federation, and export Services. The work is done in package install.
package cluster

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/cli"
	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/install"
	"github.com/federator/federator/internal/api/pb"
)

type app struct{ *cli.App }

// Commands returns the top-level commands of this package.
func Commands(shared *cli.App) []*cobra.Command {
	a := &app{shared}
	return []*cobra.Command{
		usage.RunsLocally(a.manifestsCmd()),
		a.installCmd(),
		a.joinCmd(),
		a.testConnectionCmd(),
		a.probePodCmd(),
		a.testWebhookCmd(),
		a.nodePodCmd(),
		a.ingressControllerCmd(),
		a.ingressPodCmd(),
		a.unlinkCmd(),
		a.uninstallCmd(),
		a.exportCmd(),
		a.unexportCmd(),
		a.namesCmd(),
		a.dnsCmd(),
	}
}

// reportBlockers prints problems to standard error. It returns an error if one is severe.
func (a *app) reportBlockers(problems []*pb.Problem) error {
	for _, p := range problems {
		if p.GetSeverity() == "info" {
			continue
		}
		fmt.Fprintf(a.Err, "%s: %s (%s)\n  expected: %s\n  found:    %s\n  do:       %s\n",
			strings.ToUpper(p.GetSeverity()), p.GetSubject(), p.GetCode(),
			p.GetExpected(), p.GetFound(), strings.ReplaceAll(p.GetAction(), "\n", "\n            "))
	}
	if n := len(install.Severe(problems)); n > 0 {
		return fmt.Errorf("found %d blocking problem(s); nothing was changed", n)
	}
	return nil
}
