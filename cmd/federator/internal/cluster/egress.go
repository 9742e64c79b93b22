package cluster

import (
	"context"

	"github.com/spf13/pflag"

	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/install"
	"github.com/federator/federator/install/components"
	"github.com/federator/federator/kinds/egress/gateway"
	"github.com/federator/federator/kube/laptop"
)

func egressFlags(f *pflag.FlagSet, wanted *gateway.Installation) {
	f.BoolVar(&wanted.Enabled, "egress-gateway", false, "run the Envoys through which the calls to external services can leave")
	f.IntVar(&wanted.Replicas, "egress-replicas", 0, "the number of those Envoys (default: 2)")
	f.StringVar(&wanted.NodeSelector, "egress-node-selector", "", "KEY=VALUE[,KEY=VALUE]: the labels of the nodes that have the exit addresses")
	f.StringVar(&wanted.EnvoyImage, "egress-envoy-image", "", "their image, Envoy 1.40 or later (default: Envoy's official image)")
}

// withInstalledEgress fills in the installed value of each omitted flag, so that running install again keeps the settings.
func withInstalledEgress(wanted, installed gateway.Installation, passed func(flag string) bool) gateway.Installation {
	if !passed("egress-gateway") {
		wanted.Enabled = installed.Enabled
	}
	if wanted.Enabled && !passed("egress-replicas") {
		wanted.Replicas = installed.Replicas
	}
	if wanted.Enabled && !passed("egress-node-selector") {
		wanted.NodeSelector = installed.NodeSelector
	}
	if wanted.Enabled && !passed("egress-envoy-image") {
		wanted.EnvoyImage = installed.EnvoyImage
	}
	return wanted
}

// unchangedEgress returns the installed settings for join, which cannot change them. It fails if a passed flag differs.
func unchangedEgress(ctx context.Context, c *laptop.Cluster, wanted gateway.Installation, passed func(string) bool) (
	gateway.Installation, error,
) {
	installed, err := components.Egress(ctx, c.Core, c.Namespace)
	if err == nil && withInstalledEgress(wanted, installed, passed) != installed {
		err = usage.Errorf("%s is installed with other settings for the egress gateway, and join cannot change them; pass these flags to %s",
			c.Context, install.Command(c, "install", ""))
	}
	return installed, err
}
