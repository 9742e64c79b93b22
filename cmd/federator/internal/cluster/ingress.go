package cluster

import (
	"context"

	"github.com/spf13/pflag"

	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/ingress"
	"github.com/federator/federator/install"
	"github.com/federator/federator/install/components"
	"github.com/federator/federator/kube/laptop"
)

func ingressFlags(f *pflag.FlagSet, wanted *ingress.Installation) {
	f.BoolVar(&wanted.Enabled, "ingress", false,
		"run the Gateways of the class federator, with a controller that may read Secrets and create Deployments")
	f.StringVar(&wanted.EnvoyImage, "ingress-envoy-image", "",
		"the image of those Gateways' Envoy, release 1.40 or later (default: Envoy's official image)")
}

// withInstalledIngress fills in the installed value of each omitted flag, so that running install again keeps the settings.
func withInstalledIngress(wanted, installed ingress.Installation, passed func(flag string) bool) ingress.Installation {
	if !passed("ingress") {
		wanted.Enabled = installed.Enabled
	}
	if wanted.Enabled && !passed("ingress-envoy-image") {
		wanted.EnvoyImage = installed.EnvoyImage
	}
	return wanted
}

// ingressPurposes returns the permissions that the user needs to change from the installed settings to the wanted ones.
func ingressPurposes(wanted, installed ingress.Installation) []install.Purpose {
	switch {
	case wanted.Enabled:
		return []install.Purpose{install.ToInstallGateway} // the controller is a Deployment, like an east-west gateway
	case installed.Enabled:
		return []install.Purpose{install.ToRemoveIngress}
	}
	return nil
}

// unchangedIngress returns the installed settings for join, which cannot change them. It fails if a passed flag differs.
func unchangedIngress(ctx context.Context, c *laptop.Cluster, wanted ingress.Installation,
	passed func(string) bool) (ingress.Installation, error) {
	installed, err := components.Ingress(ctx, c.Core, c.Namespace)
	if err == nil && withInstalledIngress(wanted, installed, passed) != installed {
		err = usage.Errorf("%s is installed with other settings for ingress, and join cannot change them; pass these flags to %s",
			c.Context, install.Command(c, "install", ""))
	}
	return installed, err
}
