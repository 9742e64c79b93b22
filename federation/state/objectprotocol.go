package state

import "github.com/federator/federator/federation/catalog"

// TrafficProtocol is the [Protocol] version that introduced routes, traffic policies and access policies.
const TrafficProtocol = catalog.TrafficProtocol

// requiredProtocol returns the protocol of the object's kind and fields. A deletion is possible in every protocol.
func (p *PutObject) requiredProtocol() int {
	if p.Deleted {
		return MinProtocol
	}
	if p.revokesMachines() {
		return revocationProtocol
	}
	return max(MinProtocol, p.Kind.ProtocolFor(p.Spec))
}

func (m *MergeObjects) requiredProtocol() int { return max(MinProtocol, m.Protocol) }

// ProtocolDue returns the protocol version that the region should raise itself to with the next [MergeObjects], or 0 for none.
// That is the highest version that a stored or adopted object requires, among those that every replica supports.
//
// Objects from other regions can be of kinds that an older replica here does not know. The region stores and relays them anyway,
// and raises its protocol, which rules out a downgrade, only once all its replicas are upgraded.
func (s *State) ProtocolDue(adopting []catalog.Object) (due int) {
	supportedByAll := s.CommonProtocol()
	if s.about.Protocol >= supportedByAll {
		return 0
	}
	consider := func(o *catalog.Object) {
		if required := o.Kind.ProtocolFor(o.Spec); !o.Deleted && required > s.about.Protocol && required <= supportedByAll {
			due = max(due, required)
		}
	}
	for i := range adopting {
		consider(&adopting[i])
	}
	for _, r := range s.records[catalog.RecordObject] {
		consider(r.Object)
	}
	return due
}
