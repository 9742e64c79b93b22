package cluster

import (
	"github.com/spf13/pflag"

	"github.com/federator/federator/ingress"
	"github.com/federator/federator/install"
)

func ingressFlags(f *pflag.FlagSet, wanted *ingress.Installation) {
	f.BoolVar(&wanted.Enabled, "ingress", false,
		"run the Gateways of the class federator, with a controller that may read Secrets and create Deployments")
	f.StringVar(&wanted.EnvoyImage, "ingress-envoy-image", "",
		"the image of the ingress gateways' Envoy, release 1.40 or later (default: Envoy's official image)")
}

// withInstalledIngress fills in the installed value of each omitted flag, so that running install again keeps the settings.
func withInstalledIngress(wanted, installed ingress.Installation, passed func(flag string) bool) ingress.Installation {
	setIf(!passed("ingress"), &wanted.Enabled, installed.Enabled)
	setIf(wanted.Enabled && !passed("ingress-envoy-image"), &wanted.EnvoyImage, installed.EnvoyImage)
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
