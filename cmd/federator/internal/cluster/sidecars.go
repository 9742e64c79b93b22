package cluster

import (
	"cmp"
	"context"

	"github.com/spf13/pflag"

	"github.com/federator/federator/install"
	"github.com/federator/federator/install/components"
	"github.com/federator/federator/kube/installed"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/mesh/inject"
)

func sidecarFlags(f *pflag.FlagSet, s *inject.Installation) {
	f.BoolVar(&s.Enabled, "sidecars", false, "inject sidecars into the pods of namespaces with the label federator.dev/inject=enabled")
	f.StringVar(&s.Capture, "sidecar-capture", "",
		"what redirects a pod's traffic to its sidecar: init (a container with NET_ADMIN) or cni (a DaemonSet) (default: init)")
	f.StringVar(&s.EnvoyImage, "sidecar-envoy-image", "", "the image of the sidecars' Envoy, release 1.40 or later (default: Envoy's official image)")
	f.StringVar(&s.CNIConfigDir, "cni-config-dir", "", "with --sidecar-capture cni: the nodes' directory of CNI configurations (default: /etc/cni/net.d)")
	f.StringVar(&s.CNIBinaryDir, "cni-binary-dir", "", "with --sidecar-capture cni: the nodes' directory of CNI plugins (default: /opt/cni/bin)")
	f.IntVar(&s.WebhookPort, "sidecar-webhook-port", 0, "the replicas' port that the API server calls; a private GKE cluster needs 10250 (default: 7448)")
	f.BoolVar(&s.HostNetwork, "sidecar-webhook-host-network", false,
		"run the replicas on the host's network, one on each node, if the API server cannot reach pods")
}

// withInstalledSidecars fills in the installed value of each omitted flag, so that running install again keeps the settings.
func withInstalledSidecars(wanted, installed inject.Installation, passed func(flag string) bool) inject.Installation {
	setIf(!passed("sidecars"), &wanted.Enabled, installed.Enabled)
	setIf(wanted.Enabled && !passed("sidecar-capture"), &wanted.Capture, installed.Capture)
	setIf(wanted.Enabled && !passed("sidecar-envoy-image"), &wanted.EnvoyImage, installed.EnvoyImage)
	setIf(wanted.Enabled && !passed("sidecar-webhook-host-network"), &wanted.HostNetwork, installed.HostNetwork)
	// The port is not kept if HostNetwork changes. For example, a pod can use 10250, but on the host the kubelet has it.
	setIf(wanted.Enabled && !passed("sidecar-webhook-port") && wanted.HostNetwork == installed.HostNetwork, &wanted.WebhookPort, installed.WebhookPort)
	setIf(wanted.UsesCNI() && !passed("cni-config-dir"), &wanted.CNIConfigDir, installed.CNIConfigDir)
	setIf(wanted.UsesCNI() && !passed("cni-binary-dir"), &wanted.CNIBinaryDir, installed.CNIBinaryDir)
	return wanted
}

// sidecarPurposes returns the permissions that the user needs to change from the installed settings to the wanted ones.
func sidecarPurposes(wanted, installed inject.Installation) (purposes []install.Purpose) {
	if wanted.Enabled {
		purposes = append(purposes, install.ToInstallSidecars)
	}
	if wanted.UsesCNI() {
		purposes = append(purposes, install.ToInstallDaemonSet)
	}
	if installed.Enabled && !wanted.Enabled {
		purposes = append(purposes, install.ToRemoveSidecars)
	}
	return purposes
}

// inspectBeforeInstall fills in the omitted flags of the optional components from their installed settings. It returns the
// cluster's state, including whether the user has the permissions (link.Purpose) that the change requires.
func inspectBeforeInstall(ctx context.Context, c *laptop.Cluster, flags *installFlags, passed func(flag string) bool) (install.Facts, error) {
	if !passed("openshift") {
		flags.values.OpenShift = installed.OpenShift(ctx, c.Core, c.Namespace)
	}
	sidecars, sidecarsErr := components.Sidecars(ctx, c.Core, c.Namespace)
	flags.values.Sidecars = withInstalledSidecars(flags.values.Sidecars, sidecars, passed)
	purposes := append(installPurposes(ctx, c, flags.values), sidecarPurposes(flags.values.Sidecars, sidecars)...)
	hasNodeDaemon := install.Installed(ctx, c).NodeDaemon
	setIf(!passed("node-daemon"), &flags.values.NodeDaemon, hasNodeDaemon)
	if flags.values.NodeDaemon {
		purposes = append(purposes, install.ToInstallDaemonSet)
	} else if hasNodeDaemon {
		purposes = append(purposes, install.ToRemoveDaemonSet)
	}
	ingress, ingressErr := components.Ingress(ctx, c.Core, c.Namespace)
	flags.values.Ingress = withInstalledIngress(flags.values.Ingress, ingress, passed)
	purposes = append(purposes, ingressPurposes(flags.values.Ingress, ingress)...)
	egress, egressErr := components.Egress(ctx, c.Core, c.Namespace)
	flags.values.Egress = withInstalledEgress(flags.values.Egress, egress, passed)
	if flags.values.Egress.Enabled {
		purposes = append(purposes, install.ToInstallGateway)
	}
	return install.Look(ctx, c, purposes...), cmp.Or(sidecarsErr, ingressErr, egressErr)
}
