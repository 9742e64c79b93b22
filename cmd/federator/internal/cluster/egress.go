package cluster

import (
	"context"

	"github.com/spf13/pflag"

	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/egress/gateway"
	"github.com/federator/federator/internal/wiring/components"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/kube/link"
)

func egressFlags(f *pflag.FlagSet, s *gateway.Installation) {
	f.BoolVar(&s.Enabled, "egress-gateway", false, "run the Envoys through which the calls to external services can leave")
	f.IntVar(&s.Replicas, "egress-replicas", 0, "the number of those Envoys (default: 2)")
	f.StringVar(&s.NodeSelector, "egress-node-selector", "", "KEY=VALUE[,KEY=VALUE]: the labels of the nodes that have the exit addresses")
	f.StringVar(&s.EnvoyImage, "egress-envoy-image", "", "their image, Envoy 1.40 or later (default: Envoy's official image)")
}

// withInstalledEgress returns s with the installed value for every flag that was not passed and still applies.
func withInstalledEgress(s, installed gateway.Installation, given func(flag string) bool) gateway.Installation {
	if !given("egress-gateway") {
		s.Enabled = installed.Enabled
	}
	if s.Enabled && !given("egress-replicas") {
		s.Replicas = installed.Replicas
	}
	if s.Enabled && !given("egress-node-selector") {
		s.NodeSelector = installed.NodeSelector
	}
	if s.Enabled && !given("egress-envoy-image") {
		s.EnvoyImage = installed.EnvoyImage
	}
	return s
}

// unchangedEgress returns the installed settings, or an error if the flags of join differ from them.
func unchangedEgress(ctx context.Context, c *laptop.Cluster, s gateway.Installation, given func(string) bool) (
	gateway.Installation, error,
) {
	current, err := components.Egress(ctx, c.Core, c.Namespace)
	if err == nil && withInstalledEgress(s, current, given) != current {
		err = usage.Errorf("%s is installed with other settings for the egress gateway, and join cannot change them; pass these flags to %s",
			c.Context, link.Command(c, "install", ""))
	}
	return current, err
}
