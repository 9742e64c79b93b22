package cluster

import (
	"cmp"
	"context"

	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/deploy"
	"github.com/federator/federator/install"
	"github.com/federator/federator/install/components"
	"github.com/federator/federator/kube/laptop"
)

// setIf fills in an installed value if its flag was omitted.
func setIf[T any](omitted bool, wanted *T, installed T) {
	if omitted {
		*wanted = installed
	}
}

// keepComponents sets the installed settings of the optional components, which join cannot change. It fails if a passed flag differs.
func keepComponents(ctx context.Context, c *laptop.Cluster, v *deploy.Values, passed func(string) bool) error {
	sidecars, sidecarsErr := components.Sidecars(ctx, c.Core, c.Namespace)
	ingress, ingressErr := components.Ingress(ctx, c.Core, c.Namespace)
	egress, egressErr := components.Egress(ctx, c.Core, c.Namespace)
	if err := cmp.Or(sidecarsErr, ingressErr, egressErr); err != nil {
		return err
	}
	var differing string
	switch {
	case withInstalledSidecars(v.Sidecars, sidecars, passed) != sidecars:
		differing = "sidecars"
	case withInstalledIngress(v.Ingress, ingress, passed) != ingress:
		differing = "ingress"
	case withInstalledEgress(v.Egress, egress, passed) != egress:
		differing = "the egress gateway"
	default:
		v.Sidecars, v.Ingress, v.Egress = sidecars, ingress, egress
		return nil
	}
	return usage.Errorf("%s is installed with other settings for %s, and join cannot change them; pass these flags to %s",
		c.Context, differing, install.Command(c, "install", ""))
}
