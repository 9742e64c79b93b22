package state

import (
	"cmp"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/raftprotocol"
)

// EnableSlots gives every present and future endpoint a slot: the number by which clients in another network address it
// through a gateway. The leader proposes it when the federation gets a second network. Repeating it changes nothing.
//
// The state machine assigns the slots because only it knows the set that a write replaces. A
// writer's copy may be out of date, and a set may have several writers.
type EnableSlots struct{}

func (*EnableSlots) kind() Type { return TypeEnableSlots }

func (*EnableSlots) requiredProtocol() int { return raftprotocol.Networks }

func (*EnableSlots) audit() (target, detail string) { return "", "" }

func (*EnableSlots) validate() error { return nil }

func (*EnableSlots) apply(c *change) (any, error) {
	if c.about.Slots {
		return nil, nil
	}
	for _, old := range c.Sets() {
		set := *old
		set.Endpoints = slices.Clone(old.Endpoints)
		assignSlots(&set, old)
		c.put(catalog.Record{Set: &set})
	}
	c.onCommit(func() { c.about.Slots = true })
	return nil, nil
}

// protocolOfReplica returns the protocol that a command needs to carry r, which may be nil. Older releases lack r.Network.
func protocolOfReplica(r *catalog.Replica) int {
	if r != nil && r.Network != "" {
		return raftprotocol.Networks
	}
	return MinProtocol
}

func (f *Found) requiredProtocol() int { return protocolOfReplica(&f.Replica) }

func (a *AdmitReplica) requiredProtocol() int { return protocolOfReplica(&a.Replica) }

func (u *UpdateReplica) requiredProtocol() int { return protocolOfReplica(&u.Replica) }

func (r *RegisterRegion) requiredProtocol() int { return protocolOfReplica(r.Seed) }

func (n *NextEpoch) requiredProtocol() int { return protocolOfReplica(n.Seed) }

func (r *RedeemToken) requiredProtocol() int {
	need := MinProtocol
	if r.Admit != nil {
		need = r.Admit.requiredProtocol()
	}
	if r.Register != nil {
		need = max(need, r.Register.requiredProtocol())
	}
	return need
}

func (m *MoveAuthority) requiredProtocol() int {
	need := raftprotocol.Rotation
	for i := range m.Registry {
		need = max(need, protocolOfReplica(m.Registry[i].Seed))
	}
	return need
}

func checkNetworkName(name string) error {
	switch name {
	case "":
		return nil
	case catalog.DefaultNetwork:
		return ErrInvalid.withf("network %q: expected an empty name, which stands for the default network", name)
	}
	return checkLabel("network", name)
}

// checkSameNetwork refuses a replica that names another network than that of the region.
func (s *State) checkSameNetwork(r *catalog.Replica) error {
	if r.Network == s.about.Network {
		return nil
	}
	return ErrInvalid.withf("replica %s is in network %s, but region %s is in network %s; all replicas of a region must be in the same network",
		r.Name, r.NetworkName(), s.about.Region, cmp.Or(s.about.Network, catalog.DefaultNetwork))
}
