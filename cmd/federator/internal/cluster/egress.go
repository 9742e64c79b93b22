package cluster

import (
	"github.com/spf13/pflag"

	"github.com/federator/federator/kinds/egress/gateway"
)

func egressFlags(f *pflag.FlagSet, wanted *gateway.Installation) {
	f.BoolVar(&wanted.Enabled, "egress-gateway", false, "run the Envoys through which the calls to external services can leave")
	f.IntVar(&wanted.Replicas, "egress-replicas", 0, "the number of the egress gateway's Envoys (default: 2)")
	f.StringVar(&wanted.NodeSelector, "egress-node-selector", "", "KEY=VALUE[,KEY=VALUE]: the labels of the nodes that have the exit addresses")
	f.StringVar(&wanted.EnvoyImage, "egress-envoy-image", "", "the image of the egress gateway's Envoy, release 1.40 or later (default: Envoy's official image)")
}

// withInstalledEgress fills in the installed value of each omitted flag, so that running install again keeps the settings.
func withInstalledEgress(wanted, installed gateway.Installation, passed func(flag string) bool) gateway.Installation {
	setIf(!passed("egress-gateway"), &wanted.Enabled, installed.Enabled)
	setIf(wanted.Enabled && !passed("egress-replicas"), &wanted.Replicas, installed.Replicas)
	setIf(wanted.Enabled && !passed("egress-node-selector"), &wanted.NodeSelector, installed.NodeSelector)
	setIf(wanted.Enabled && !passed("egress-envoy-image"), &wanted.EnvoyImage, installed.EnvoyImage)
	return wanted
}
