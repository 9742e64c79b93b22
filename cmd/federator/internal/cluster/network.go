package cluster

import (
	"cmp"
	"context"
	"strconv"

	"github.com/spf13/pflag"

	"github.com/federator/federator/deploy"
	"github.com/federator/federator/install"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/mesh/inject"
)

const networkUsage = "the cluster's network, such as aws-east; adds the gateways that connect workloads in different networks"

func gatewayFlags(f *pflag.FlagSet, v *deploy.Values) {
	f.Var(gatewayCount{v}, "gateway-replicas", "the number of gateways; with 0, the cluster uses those of another cluster in its network (default: 2)")
	f.StringVar(&v.GatewayImage, "gateway-image", "", "the image of the gateways' Envoy, release 1.40 or later (default: Envoy's official image)")
}

// gatewayCount is the value of --gateway-replicas. GatewayReplicas 0 means the default, so an explicit 0 sets NoGateway.
type gatewayCount struct{ *deploy.Values }

func (g gatewayCount) Type() string   { return "int" }
func (g gatewayCount) String() string { return strconv.Itoa(g.GatewayReplicas) }

func (g gatewayCount) Set(text string) (err error) {
	g.GatewayReplicas, err = strconv.Atoi(text)
	g.NoGateway = g.GatewayReplicas == 0
	return err
}

// withInstalledNetwork returns v with the installed network and gateways for every flag that was not
// passed. v.Expose must already have its installed value.
func withInstalledNetwork(v deploy.Values, installed *install.Facts, passed func(flag string) bool) deploy.Values {
	getsFirstNetwork := v.Network != "" && installed.Network == ""
	if !passed("expose") && getsFirstNetwork && v.Expose == "pod" {
		v.Expose = "shared-loadbalancer" // other networks cannot reach pod addresses
	}
	v.Network = cmp.Or(v.Network, installed.Network)
	if !passed("gateway-replicas") {
		v.GatewayReplicas, v.NoGateway = installed.GatewayReplicas, installed.NoGateway
	}
	setIf(!passed("gateway-image") && !v.NoGateway, &v.GatewayImage, inject.UpgradeEnvoyImage(installed.GatewayImage))
	return v
}

// installPurposes returns the permissions that the user needs, which depend on whether the cluster has a network.
func installPurposes(ctx context.Context, c *laptop.Cluster, v deploy.Values) []install.Purpose {
	if v.Network == "" && install.Installed(ctx, c).Network == "" {
		return []install.Purpose{install.ToInstall}
	}
	return []install.Purpose{install.ToInstall, install.ToInstallGateway}
}

// noteExposure explains the consequences of the --expose mode. before is the installed mode, or "".
func (a *app) noteExposure(expose, before, network string) {
	switch {
	case network == "" && expose != "" && expose != "pod":
		a.Progress("note: --expose " + expose + " exposes only the replicas; " +
			"workloads need routable pod networks to call other clusters, or gateways (--network)")
	case network != "" && expose == "pod":
		a.Progress("note: with --expose pod, clusters in other networks must be able to reach the pod addresses of the replicas; " +
			"if they cannot, pass --expose shared-loadbalancer")
	case network != "" && before == "pod":
		a.Progress("note: the replicas restart with --expose " + expose + ", so that clusters in other networks can reach them")
	}
}
