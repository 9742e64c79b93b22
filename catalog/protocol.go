package catalog

import (
	"encoding/json"

	"github.com/federator/federator/catalog/kindindex"
	"github.com/federator/federator/catalog/raftprotocol"
)

// ProtocolFor is like [ObjectKind.Protocol], but returns a higher protocol if the spec uses a newer field or value.
func (k ObjectKind) ProtocolFor(spec []byte) int {
	if k == "machine" && hasMachineScope(spec) { // a machine's join token
		return raftprotocol.Machines
	}
	if k == KindEvacuation || k == KindScopedEvacuation {
		if required := closingProtocol(spec); required > 0 {
			return required
		}
	}
	// kindindex lists the protocol that each field requires. A cluster's policy has an operator's fields, under the key "policy".
	if k == KindClusterPolicy {
		if required := kindindex.Stored[string(KindPolicy)].Fields.Protocol(spec, "policy"); required >= raftprotocol.Failover {
			return required
		}
		// The older field fixedOrder requires no protocol here, because existing Raft logs have such cluster policies without one.
		return 0
	}
	entry := kindindex.Stored[string(k)]
	required := max(k.Protocol(), entry.Fields.Protocol(spec, "spec"))
	if entry.Values != nil { // the kind has newer values in older fields
		return max(required, entry.Values(string(k), spec))
	}
	return required
}

// Protocol returns the Raft protocol that every replica must support before an object of the kind is written. It is zero if older
// releases can safely forward the kind unread. A region that stores such an object cannot be downgraded below that protocol.
func (k ObjectKind) Protocol() int {
	switch k { // replicas write these kinds themselves, so kindindex does not list them
	case KindBreaker, KindRolloutRun, KindRolloutBallot:
		return raftprotocol.Traffic
	case KindGateway, KindTunnelGeneration, KindLanes:
		return raftprotocol.Networks
	}
	return kindindex.Stored[string(k)].Protocol
}

// closingProtocol returns the protocol that an evacuation requires for closing connections, or zero.
func closingProtocol(evacuation []byte) int {
	var e struct {
		CloseConnections bool
		CloseAllAfter    Duration
	}
	switch {
	case json.Unmarshal(evacuation, &e) != nil:
	case e.CloseAllAfter != 0:
		return raftprotocol.Draining
	case e.CloseConnections:
		return raftprotocol.KeptConnections
	}
	return 0
}
