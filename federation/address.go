package federation

import (
	"cmp"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/internal/datadir"
	"github.com/federator/federator/internal/region/membership"
)

// A replica can restart at another address. A pod does so at every start, which is why Raft identifies
// replicas by name and disk ID. The new address spreads in this order:
//
//   - The replica writes it to replica.json before it listens or connects.
//   - The replica reports it to its region (KeepRecord). If the leader cannot reach the old address, the
//     replica hears from no leader, and asks the other replicas of the region instead.
//   - If all replicas of the region have moved, they find each other through [Advertise.Siblings].
//   - Other regions learn it from the region's records. If they know only old addresses, they learn it
//     from the streams that this replica opens to them (Members.Heard).
//   - The certificate, which contains the address, is renewed (Recertify). Nothing waits for that,
//     because replicas authenticate each other by SPIFFE ID.

// applyTo returns the replica with the addresses that are set in this Advertise.
func (a Advertise) applyTo(moved catalog.Replica) catalog.Replica {
	moved.PeerAddress = cmp.Or(a.Peer, moved.PeerAddress)
	moved.GossipAddress = cmp.Or(a.Gossip, moved.GossipAddress)
	moved.DNSAddress = cmp.Or(a.DNS, moved.DNSAddress)
	moved.Zone = cmp.Or(a.Zone, moved.Zone)
	return moved
}

// moveTo stores the replica's current addresses in replica.json.
func (r *Replica) moveTo(a Advertise) error {
	moved := a.applyTo(r.info.Replica)
	if membership.SameRecord(moved, r.info.Replica) {
		return nil
	}
	r.info.Replica = moved
	return datadir.WriteJSON(r.dir.ReplicaFile(), r.info)
}
