package problem

import "github.com/federator/federator/internal/lists"

// Topic is a group of problems. "federator check --verbose" lists the topics that it has checked.
type Topic string

// The topics of replicas.
const (
	Replicas  Topic = "replicas, their Raft and their disks"
	Regions   Topic = "regions and their replication"
	Trust     Topic = "certificates, keys and trust"
	Networks  Topic = "addresses and networks"
	Services  Topic = "services and their endpoints"
	Traffic   Topic = "reported calls and lookups"
	Policies  Topic = "policies and routes"
	Failover  Topic = "drills, evacuations, failbacks and rollouts"
	Clients   Topic = "connected clients"
	Ingress   Topic = "ingress gateways"
	PublicDNS Topic = "public DNS"
)

// The topics of "check --context". The commands that change an installation refuse with these problems too.
const (
	Cluster       Topic = "API server, permissions and CRDs"
	Installation  Topic = "installation"
	ClusterDNS    Topic = "cluster DNS"
	Sidecars      Topic = "sidecars"
	ClusterRoutes Topic = "routes, policies and Gateways of the cluster"
)

// The topics of "check --probe" without and with --context, and of "check --upgrade".
const (
	Connections Topic = "connections and DNS queries from each region"
	Probe       Topic = "probe"
	Upgrade     Topic = "steps before an upgrade"
)

// OfReplicas returns the names of the topics that every replica checks.
func OfReplicas() []string {
	return names(Replicas, Regions, Trust, Networks, Services, Traffic, Policies, Failover, Clients, Ingress, PublicDNS)
}

// OfClusters returns the names of the topics that "check --context" adds.
func OfClusters() []string { return names(Cluster, Installation, ClusterDNS, Sidecars, ClusterRoutes) }

func names(topics ...Topic) []string {
	return lists.Map(topics, func(t Topic) string { return string(t) })
}
