package federation

import (
	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/federation/internal/datadir"
	"github.com/federator/federator/federation/internal/membership"
)

// A replica may come back elsewhere: a pod has another address after every start,
// and Raft knows replicas by name and disk for that reason. This follows, in the order
// in which it can:
//
//   - the card takes the new address before anything listens or speaks;
//   - the replica tells its region (KeepRecord). Its leader may not reach it at the
//     old address, so that it hears of no leader: it then asks its siblings;
//   - siblings that all have moved find each other by [Advertise.Siblings];
//   - other regions learn it from the region's records, or, when they too hold only
//     old addresses, from the streams that this replica opens to them (Members.Heard);
//   - the certificate, which names the address, is renewed (Recertify). Nobody waits
//     for it: replicas know each other by their SPIFFE IDs.

// of returns a replica with these addresses, as far as they are given.
func (a Advertise) of(moved catalog.Replica) catalog.Replica {
	for _, field := range []struct {
		of  *string
		now string
	}{{&moved.PeerAddress, a.Peer}, {&moved.GossipAddress, a.Gossip}, {&moved.DNSAddress, a.DNS}, {&moved.Zone, a.Zone}} {
		if field.now != "" {
			*field.of = field.now
		}
	}
	return moved
}

// moveTo notes in the card where the replica is reached now.
func (r *Replica) moveTo(a Advertise) error {
	moved := a.of(r.card.Replica)
	if membership.SameRecord(moved, r.card.Replica) {
		return nil
	}
	r.card.Replica = moved
	return datadir.WriteJSON(r.dir.CardFile(), r.card)
}
