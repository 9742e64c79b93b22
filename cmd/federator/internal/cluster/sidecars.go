package cluster

import (
	"cmp"
	"context"

	"github.com/spf13/pflag"

	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/kube/installed"
	"github.com/federator/federator/internal/sidecar/inject"
	"github.com/federator/federator/internal/wiring/components"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/kube/link"
)

func sidecarFlags(f *pflag.FlagSet, s *inject.Installation) {
	f.BoolVar(&s.Enabled, "sidecars", false, "inject sidecars into the pods of namespaces with the label federator.dev/inject=enabled")
	f.StringVar(&s.Capture, "sidecar-capture", "", "what redirects a pod's traffic to its sidecar: init (a container with NET_ADMIN) or cni (a DaemonSet) (default: init)")
	f.StringVar(&s.EnvoyImage, "sidecar-envoy-image", "", "the image of the sidecars' Envoy, release 1.40 or later (default: Envoy's official image)")
	f.StringVar(&s.CNIConfigDir, "cni-config-dir", "", "with --sidecar-capture cni: the nodes' directory of CNI configurations (default: /etc/cni/net.d)")
	f.StringVar(&s.CNIBinaryDir, "cni-binary-dir", "", "with --sidecar-capture cni: the nodes' directory of CNI plugins (default: /opt/cni/bin)")
	f.IntVar(&s.WebhookPort, "sidecar-webhook-port", 0, "the replicas' port that the API server calls; a private GKE cluster needs 10250 (default: 7448)")
	f.BoolVar(&s.HostNetwork, "sidecar-webhook-host-network", false, "run the replicas on the host's network, one on each node, if the API server cannot reach pods")
}

// withInstalledSidecars returns s with the installed value for every flag that was not passed and still applies.
func withInstalledSidecars(s, installed inject.Installation, given func(flag string) bool) inject.Installation {
	if !given("sidecars") {
		s.Enabled = installed.Enabled
	}
	if s.Enabled && !given("sidecar-capture") {
		s.Capture = installed.Capture
	}
	if s.Enabled && !given("sidecar-envoy-image") {
		s.EnvoyImage = installed.EnvoyImage
	}
	if s.Enabled && !given("sidecar-webhook-host-network") {
		s.HostNetwork = installed.HostNetwork
	}
	if s.Enabled && !given("sidecar-webhook-port") && s.HostNetwork == installed.HostNetwork {
		s.WebhookPort = installed.WebhookPort
	}
	if s.UsesCNI() && !given("cni-config-dir") {
		s.CNIConfigDir = installed.CNIConfigDir
	}
	if s.UsesCNI() && !given("cni-binary-dir") {
		s.CNIBinaryDir = installed.CNIBinaryDir
	}
	return s
}

// sidecarPurposes returns the permissions that the user needs to change from the installed settings to the wanted ones.
func sidecarPurposes(wanted, installed inject.Installation) (purposes []link.Purpose) {
	if wanted.Enabled {
		purposes = append(purposes, link.ToInstallSidecars)
	}
	if wanted.UsesCNI() {
		purposes = append(purposes, link.ToInstallCNI)
	}
	if installed.Enabled && !wanted.Enabled {
		purposes = append(purposes, link.ToRemoveSidecars)
	}
	return purposes
}

// inspectBeforeInstall returns the facts of a cluster, and completes the settings of the optional parts from the installed ones.
func inspectBeforeInstall(ctx context.Context, c *laptop.Cluster, i *installFlags, given func(flag string) bool) (link.Facts, error) {
	if !given("openshift") {
		i.values.OpenShift = installed.OpenShift(ctx, c.Core, c.Namespace)
	}
	current, err := components.Sidecars(ctx, c.Core, c.Namespace)
	i.values.Sidecars = withInstalledSidecars(i.values.Sidecars, current, given)
	purposes := append(installPurposes(ctx, c, i.values), sidecarPurposes(i.values.Sidecars, current)...)
	ingress, ingressErr := components.Ingress(ctx, c.Core, c.Namespace)
	i.values.Ingress = withInstalledIngress(i.values.Ingress, ingress, given)
	purposes = append(purposes, ingressPurposes(i.values.Ingress, ingress)...)
	egress, egressErr := components.Egress(ctx, c.Core, c.Namespace)
	i.values.Egress = withInstalledEgress(i.values.Egress, egress, given)
	if i.values.Egress.Enabled {
		purposes = append(purposes, link.ToInstallGateway)
	}
	return link.Look(ctx, c, purposes...), cmp.Or(err, ingressErr, egressErr)
}

// unchangedSidecars returns the installed settings, or an error if the flags of join differ from them.
func unchangedSidecars(ctx context.Context, c *laptop.Cluster, s inject.Installation, given func(string) bool) (inject.Installation, error) {
	current, err := components.Sidecars(ctx, c.Core, c.Namespace)
	if err == nil && withInstalledSidecars(s, current, given) != current {
		err = usage.Errorf("%s is installed with other settings for sidecars, and join cannot change them; pass these flags to %s",
			c.Context, link.Command(c, "install", ""))
	}
	return current, err
}
