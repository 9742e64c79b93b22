package ingressxds

import (
	"github.com/federator/federator/internal/policy/traffic"
	"github.com/federator/federator/internal/xds/translate"
)

// authServers returns the cluster of each authorization server of the rule. It is the one that a route to the server
// would use, with its mTLS, its localities and its failover. A server that cannot be used has a cluster that does not exist.
func (r ruleBuild) authServers() (clusters []string) {
	if r.from.Edge == nil {
		return nil
	}
	for _, p := range r.from.Edge.Checks {
		to, problem := r.use(r.part, p.Server, http1)
		if problem != "" {
			clusters = append(clusters, translate.MissingCluster)
			continue
		}
		protocol := to.httpProtocol(p.Spec.ExternalAuth.Protocol == traffic.AuthOverGRPC)
		cluster := r.copyOf(to, to.service.Cluster(to.port), protocol, protocol, to.service.Policy)
		r.needs = append(r.needs, cluster)
		r.clusters = append(r.clusters, cluster.Name)
		clusters = append(clusters, cluster.Name)
	}
	return clusters
}
