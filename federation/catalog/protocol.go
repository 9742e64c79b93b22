package catalog

import (
	"github.com/federator/federator/internal/kinds/kindindex"
	"github.com/federator/federator/internal/policy/traffic"
)

// TrafficProtocol is the Raft protocol that came with routes, traffic policies and access policies.
const TrafficProtocol = traffic.Protocol

// NetworkProtocol is the Raft protocol that came with named networks and their gateways.
const NetworkProtocol = 10

// ProtocolFor is like [ObjectKind.Protocol], and also considers the fields of a spec.
func (k ObjectKind) ProtocolFor(spec []byte) int {
	if k == "machine" && hasMachineScope(spec) {
		return machineProtocol
	}
	if k == KindClusterPolicy {
		if required := kindindex.Stored[string(KindPolicy)].Fields.Protocol(spec, "policy"); required >= kindindex.FailoverProtocol {
			return required
		}
		// Earlier releases have logged a cluster's policy with fixedOrder without requiring a protocol, so it must stay valid.
		return 0
	}
	entry := kindindex.Stored[string(k)]
	required := max(k.Protocol(), entry.Fields.Protocol(spec, "spec"))
	if entry.Values != nil {
		return max(required, entry.Values(string(k), spec))
	}
	return required
}

// Protocol returns the Raft protocol that every replica of the federation must support before an
// object of the kind is written. It is zero if older releases may safely pass the kind on unread.
// A region that holds such an object puts the protocol in force, and can no longer be downgraded.
func (k ObjectKind) Protocol() int {
	switch k { // the records that replicas write for themselves, which are not declared kinds
	case KindBreaker, KindRolloutRun, KindRolloutBallot:
		return TrafficProtocol
	case KindGateway, KindTunnelGeneration, KindLanes:
		return NetworkProtocol
	}
	return kindindex.Stored[string(k)].Protocol
}
