package replica

import (
	"cmp"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/federation/datadir"
	"github.com/federator/federator/peering/membership"
)

// A replica can restart at another address. A pod does so at every start, which is why Raft identifies
// replicas by name and disk ID. The new address spreads in this order:
//
//   - The replica writes it to replica.json before it listens or connects.
//   - The replica reports it to its region (consensus.Region.KeepRecord). If the leader still sends to the old
//     address, the replica knows no leader, and asks the other replicas of the region instead.
//   - If all replicas of the region have moved, they find each other through [Advertise.Siblings].
//   - Other regions learn it from the region's records. If they know only old addresses, they learn it
//     from the streams that this replica opens to them (membership.Members.Heard).
//   - The certificate, which contains the address, is renewed (issuer.Issuer.Recertify). Nothing waits for that,
//     because replicas authenticate each other by SPIFFE ID.

// applyTo returns a copy of a replica's record in which the non-empty addresses and zone of a replace the old ones.
func (a Advertise) applyTo(record catalog.Replica) catalog.Replica {
	record.PeerAddress = cmp.Or(a.Peer, record.PeerAddress)
	record.GossipAddress = cmp.Or(a.Gossip, record.GossipAddress)
	record.DNSAddress = cmp.Or(a.DNS, record.DNSAddress)
	record.Zone = cmp.Or(a.Zone, record.Zone)
	return record
}

// moveTo applies a to this replica's record, and writes replica.json if the record has changed.
func (r *trust) moveTo(a Advertise) error {
	moved := a.applyTo(r.info.Replica)
	if membership.SameRecord(moved, r.info.Replica) {
		return nil
	}
	r.info.Replica = moved
	return datadir.WriteJSON(r.dir.ReplicaFile(), r.info)
}
