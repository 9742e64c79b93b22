package membership

import (
	"github.com/federator/federator/federation/catalog"
)

// SameRecord reports whether two records of a replica agree in all fields that can change.
func SameRecord(a, b catalog.Replica) bool {
	return SameAddress(a, b) && a.Zone == b.Zone && a.DNSAddress == b.DNSAddress && a.Build == b.Build &&
		a.MinProtocol == b.MinProtocol && a.MaxProtocol == b.MaxProtocol
}

// SameAddress reports whether two records are of one replica at the same addresses.
func SameAddress(a, b catalog.Replica) bool {
	return a.Region == b.Region && a.RaftID() == b.RaftID() && a.PeerAddress == b.PeerAddress && a.GossipAddress == b.GossipAddress
}
