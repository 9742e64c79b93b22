package cluster

import (
	"context"

	"github.com/federator/federator/kube/laptop"
	"github.com/federator/federator/kube/link"
)

// setupState says how far the setup of a member cluster has come.
type setupState struct {
	// alone is set if the command has created the federation, which has no other cluster yet.
	alone bool
	// inNetwork is set if the cluster is in a named network.
	inNetwork bool
	// sidecars and ingress are set if the command line has turned them on.
	sidecars, ingress bool
	// withoutDNS is a cluster that does not forward the federation's zone, or nil.
	withoutDNS *laptop.Cluster
}

// nextStep returns what to do after a setup command has succeeded in the cluster.
func nextStep(cluster *laptop.Cluster, s setupState) string {
	switch {
	case s.alone && s.inNetwork:
		return "federator join --context CLUSTER --to " + cluster.Context + " --install --network NAME"
	case s.alone:
		return "federator join --context CLUSTER --to " + cluster.Context + " --install"
	case s.sidecars:
		return "kubectl --context " + cluster.Context + " label namespace NAMESPACE federator.dev/inject=enabled, and restart its pods"
	case s.ingress:
		return "apply a Gateway with gatewayClassName: federator (docs/ingress.md)"
	case s.withoutDNS != nil:
		return link.Command(s.withoutDNS, "dns install", "")
	}
	return link.Command(cluster, "check", "")
}

// firstWithoutDNS returns the first of the clusters whose DNS is known to lack the forwarding rule, or nil.
func firstWithoutDNS(ctx context.Context, clusters ...*laptop.Cluster) *laptop.Cluster {
	for _, cluster := range clusters {
		facts := link.LookDNS(ctx, cluster)
		installed, _ := facts.Has(link.DefaultZone)        // the markers are the same for every zone
		hasKnownDNS := !facts.Missing || facts.Other != "" // CoreDNS, or another recognized server
		if !installed && hasKnownDNS && facts.Problem == "" {
			return cluster
		}
	}
	return nil
}
