// Package service implements the commands that look up services and their traffic, and configure xDS clients.
package service

import (
	"github.com/spf13/cobra"

	"github.com/federator/federator/cmd/federator/internal/cli"
)

type app struct{ *cli.App }

// Commands returns the top-level commands of this package.
func Commands(shared *cli.App) []*cobra.Command {
	a := &app{shared}
	return []*cobra.Command{
		a.servicesCmd(),
		a.endpointsCmd(),
		a.resolveCmd(),
		a.explainCmd(),
		a.topCmd(),
		a.tapCmd(),
		a.xdsCmd(),
		a.meshCmd(),
		a.exportRuleCmd(),
	}
}
