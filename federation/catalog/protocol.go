package catalog

import (
	"github.com/federator/federator/internal/policy/access"
	"github.com/federator/federator/internal/policy/traffic"
)

// TrafficProtocol is the Raft protocol that came with routes, traffic policies and access policies.
const TrafficProtocol = traffic.Protocol

// NetworkProtocol is the Raft protocol that came with named networks and their gateways.
const NetworkProtocol = 10

// pathParsingProtocol is the Raft protocol that came with the field pathParsing of access policies.
const pathParsingProtocol = 11

// ProtocolFor is like [ObjectKind.Protocol], and also considers the fields of a spec.
func (k ObjectKind) ProtocolFor(spec []byte) int {
	if (k == KindAccessPolicy || k == KindClusterAccessPolicy) && access.UsesPathParsing(spec) {
		return pathParsingProtocol
	}
	if k == KindPolicy && hasFixedOrder(spec) {
		return fixedOrderProtocol
	}
	if k == "edgepolicy" && hasTokenOptions(spec) {
		return tokenOptionsProtocol
	}
	if k == "machine" && hasMachineScope(spec) {
		return machineProtocol
	}
	isTrafficPolicy := k == "trafficpolicy" || k == "clustertrafficpolicy"
	if traffic.ConcernsGateways(string(k), spec) || isTrafficPolicy && traffic.UsesRateLimitScope(spec) {
		return traffic.IngressProtocol
	}
	return k.Protocol()
}

// Protocol returns the Raft protocol that every replica of the federation must support before an
// object of the kind is written. It is zero if older releases may safely pass the kind on unread.
// A region that holds such an object puts the protocol in force, and can no longer be downgraded.
func (k ObjectKind) Protocol() int {
	switch k {
	case "accesspolicy", "clusteraccesspolicy",
		"clustermtls",
		KindBreaker,
		"rollout", KindRolloutRun, KindRolloutBallot, KindActiveBackend:
		return TrafficProtocol
	case KindGateway, KindTunnelGeneration, KindLanes:
		return NetworkProtocol
	case "ingressgateway", "listenerset", "tlsroute", "tcproute", "backendtlspolicy", "edgepolicy":
		return traffic.IngressProtocol
	case "externalservice", "egresspolicy":
		return machineProtocol
	}
	return traffic.ProtocolOf(string(k))
}
