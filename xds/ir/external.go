package ir

import (
	"fmt"
	"strings"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/kinds/egress/external"
)

// ExternalPrefix starts the names of a sidecar's clusters, listeners and routes for external services.
const ExternalPrefix = "external/"

// IsExternal reports whether a name starts with [ExternalPrefix].
func IsExternal(name string) bool { return strings.HasPrefix(name, ExternalPrefix) }

// ExternalCluster returns external/NAMESPACE/NAME/PROTOCOL/PORT[/HOST], which load reports count for the service.
func ExternalCluster(s *external.Service, port external.Port, host string) string {
	return strings.TrimSuffix(fmt.Sprintf("%s%s/%s/%s/%d/%s", ExternalPrefix, s.Namespace, s.Name, port.Protocol, port.Port, host), "/")
}

// ParseExternalCluster reads the result of [ExternalCluster].
func ParseExternalCluster(cluster string) (service catalog.ServiceName, protocol external.Protocol, ok bool) {
	if !IsExternal(cluster) {
		return service, "", false
	}
	parts := strings.SplitN(cluster, "/", 5)
	if len(parts) < 5 {
		return service, "", false
	}
	return catalog.ServiceName{Namespace: parts[1], Name: parts[2]}, external.Protocol(parts[3]), true
}

// EgressTunnelInfix follows the gateway's service and port in the name of a sidecar's cluster for an egress gateway.
const EgressTunnelInfix = "/via/"

// IsEgressTunnel reports whether a cluster leads to an egress gateway.
func IsEgressTunnel(cluster string) bool {
	return !IsExternal(cluster) && strings.Contains(cluster, EgressTunnelInfix)
}

// AnyEgressTopic changes with the external services of any namespace, with the egress gateways, and with their grants.
func AnyEgressTopic() Topic { return EgressTopic("") }

// TakeExternal returns the topics that the latest changes of the external services affect. They share that of the
// egress rules, which every sidecar applies together with them.
func (v *View) TakeExternal() map[Topic]bool {
	changed := map[Topic]bool{AnyEgressTopic(): true}
	for _, namespace := range v.External.Take() {
		changed[EgressTopic(namespace)] = true
	}
	return changed
}
