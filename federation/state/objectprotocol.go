package state

import (
	"slices"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/raftprotocol"
)

// requiredProtocol returns the protocol of the object's kind and fields. A deletion is possible in every protocol.
func (p *PutObject) requiredProtocol() int {
	if p.Deleted {
		return MinProtocol
	}
	if p.revokesMachines() {
		return raftprotocol.MachineRevocation
	}
	return max(MinProtocol, p.Kind.ProtocolFor(p.Spec))
}

func (m *MergeObjects) requiredProtocol() int {
	if slices.ContainsFunc(m.Objects, func(o catalog.Object) bool { return o.Signature != nil || o.Unconfirmed }) {
		return max(raftprotocol.SignedVersions, m.Protocol)
	}
	return max(MinProtocol, m.Protocol)
}

// ProtocolDue returns the protocol version that the region should raise itself to with the next [MergeObjects], or 0 for none.
// That is the highest version that a stored object requires, among those that every replica supports.
//
// Objects from other regions can be of kinds that an older replica here does not know. The region stores and relays them anyway,
// and raises its protocol, which rules out a downgrade, only once all its replicas are upgraded.
func (s *State) ProtocolDue(changes catalog.ObjectChanges) (due int) {
	supportedByAll := s.CommonProtocol()
	if s.about.Protocol >= supportedByAll {
		return 0
	}
	for _, o := range s.ChangedObjects(changes) {
		if required := o.Kind.ProtocolFor(o.Spec); !o.Deleted && required > s.about.Protocol && required <= supportedByAll {
			due = max(due, required)
		}
	}
	return due
}

// NeedsAnyTime reports whether the region can neither change nor delete one of the objects in effect until it has raised its
// protocol to [raftprotocol.Handover].
func (s *State) NeedsAnyTime(inEffect []*catalog.Object, now time.Time) bool {
	if s.about.Protocol >= raftprotocol.Handover {
		return false
	}
	for _, o := range inEffect {
		if time.Duration(o.Version.HLC-now.UnixNano()) > MaxClockSkew || s.reusesName(o) && s.Object(o.ObjectKey) == nil {
			return true
		}
	}
	return false
}

// reusesName reports whether o ranks below a tombstone that was dropped here, although it was written after that deletion. A region
// that never had the tombstone begins the name's generations again.
func (s *State) reusesName(o *catalog.Object) bool {
	deletion, ok := s.droppedTombstones.get(o.ObjectKey)
	return ok && !o.Deleted && deletion.Compare(o.Version) > 0 && o.Version.HLC > deletion.HLC
}
