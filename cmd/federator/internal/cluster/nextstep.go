package cluster

import (
	"context"

	"github.com/federator/federator/install"
	"github.com/federator/federator/kube/laptop"
)

// setupState is what install and join know about a cluster when they print their "next:" hint.
type setupState struct {
	alone             bool            // the command has created the federation, which has no other cluster yet
	inNetwork         bool            // the cluster is in a named network
	sidecars, ingress bool            // the command line has turned the feature on
	withoutDNS        *laptop.Cluster // a cluster that does not forward the federation's zone, or nil
}

// nextStep returns what to do after a setup command has succeeded in the cluster.
func nextStep(cluster *laptop.Cluster, s setupState) string {
	const noMoreFlags = ""
	switch {
	case s.alone && s.inNetwork:
		return "federator join --context CLUSTER --to " + cluster.Context + " --install --network NAME"
	case s.alone:
		return "federator join --context CLUSTER --to " + cluster.Context + " --install"
	case s.sidecars:
		return "kubectl --context " + cluster.Context + " label namespace NAMESPACE federator.dev/inject=enabled, and restart its pods"
	case s.ingress:
		return "apply a Gateway with gatewayClassName: federator (docs/ingress/set-up.md)"
	case s.withoutDNS != nil:
		return install.Command(s.withoutDNS, "dns install", noMoreFlags)
	}
	return install.Command(cluster, "check", noMoreFlags)
}

// firstWithoutDNS returns the first of the clusters whose DNS is known to lack the forwarding rule, or nil.
func firstWithoutDNS(ctx context.Context, clusters ...*laptop.Cluster) *laptop.Cluster {
	for _, cluster := range clusters {
		facts := install.LookDNS(ctx, cluster)
		hasRule, _ := facts.Has(install.DefaultZone)       // the rule is found by its marker comments, whatever its zone
		hasKnownDNS := !facts.Missing || facts.Other != "" // CoreDNS, or another recognized server
		if !hasRule && hasKnownDNS && facts.Problem == "" {
			return cluster
		}
	}
	return nil
}
