package ingressxds

import (
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/xds/translate"
)

// policyServers returns the cluster of each authorization server of the rule, and then that of its processor.
func (r ruleBuild) policyServers() (clusters []string) {
	if r.from.Edge == nil {
		return nil
	}
	for _, p := range r.from.Edge.Checks {
		clusters = append(clusters, r.serverCluster(p.Server, p.Spec.ExternalAuth.Protocol == traffic.AuthOverGRPC))
	}
	if p := r.from.Edge.Processor; p != nil {
		clusters = append(clusters, r.serverCluster(p.Processor, true))
	}
	return clusters
}

// serverCluster returns the cluster that a route to a server would use, with its mTLS, its localities and its failover.
// A server that cannot be used has a cluster that does not exist.
func (r ruleBuild) serverCluster(server traffic.Backend, grpc bool) string {
	to, problem := r.use(r.part, server, http1)
	if problem != "" {
		return translate.MissingCluster
	}
	protocol := to.httpProtocol(grpc)
	cluster := r.copyOf(to, to.service.Cluster(to.port), protocol, protocol, to.service.Policy)
	r.needs = append(r.needs, cluster)
	r.clusters = append(r.clusters, cluster.Name)
	return cluster.Name
}
