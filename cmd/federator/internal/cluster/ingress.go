package cluster

import (
	"context"

	"github.com/spf13/pflag"

	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/internal/ingress"
	"github.com/federator/federator/internal/wiring/components"
	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/kube/link"
)

func ingressFlags(f *pflag.FlagSet, s *ingress.Installation) {
	f.BoolVar(&s.Enabled, "ingress", false, "run the Gateways of the class federator, with a controller that may read Secrets and create Deployments")
	f.StringVar(&s.EnvoyImage, "ingress-envoy-image", "", "the image of those Gateways' Envoy, release 1.40 or later (default: Envoy's official image)")
}

// withInstalledIngress returns s with the installed value for every flag that was not passed and still applies.
func withInstalledIngress(s, installed ingress.Installation, given func(flag string) bool) ingress.Installation {
	if !given("ingress") {
		s.Enabled = installed.Enabled
	}
	if s.Enabled && !given("ingress-envoy-image") {
		s.EnvoyImage = installed.EnvoyImage
	}
	return s
}

// ingressPurposes returns the permissions that the user needs to change from the installed settings to the wanted ones.
func ingressPurposes(wanted, installed ingress.Installation) []link.Purpose {
	switch {
	case wanted.Enabled:
		return []link.Purpose{link.ToInstallGateway} // the same permissions: both are Deployments
	case installed.Enabled:
		return []link.Purpose{link.ToRemoveIngress}
	}
	return nil
}

// unchangedIngress returns the installed settings, or an error if the flags of join differ from them.
func unchangedIngress(ctx context.Context, c *laptop.Cluster, s ingress.Installation, given func(string) bool) (ingress.Installation, error) {
	current, err := components.Ingress(ctx, c.Core, c.Namespace)
	if err == nil && withInstalledIngress(s, current, given) != current {
		err = usage.Errorf("%s is installed with other settings for ingress, and join cannot change them; pass these flags to %s",
			c.Context, link.Command(c, "install", ""))
	}
	return current, err
}
