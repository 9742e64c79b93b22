package state

import "github.com/federator/federator/federation/catalog"

// TrafficProtocol is the protocol that came with routes, traffic policies and access policies.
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

// ProtocolDue returns the value for [MergeObjects.Protocol]: the protocol that the given objects or
// the stored ones require, if it is not in force yet and every replica supports it, or else zero.
//
// A region with an older replica thus adopts and relays all objects as that release would, and
// puts the protocol in force as soon as its upgrade is complete.
func (s *State) ProtocolDue(adopting []catalog.Object) (due int) {
	common := s.CommonProtocol()
	if s.about.Protocol >= common {
		return 0
	}
	consider := func(o *catalog.Object) {
		if p := o.Kind.ProtocolFor(o.Spec); !o.Deleted && p > s.about.Protocol && p <= common {
			due = max(due, p)
		}
	}
	for i := range adopting {
		consider(&adopting[i])
	}
	for _, r := range s.facts[catalog.RecordObject] {
		consider(r.Object)
	}
	return due
}
