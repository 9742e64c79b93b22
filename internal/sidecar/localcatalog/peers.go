package localcatalog

import (
	"slices"
	"time"

	"github.com/federator/federator/federation/catalog"
	"github.com/federator/federator/internal/dataplane/sidecar"
)

// expirePeersEvery is how often the peers that have left are examined.
const expirePeersEvery = time.Minute

// followPeers reads the endpoints with a sidecar in the other clusters of this network, and on its machines. Pinned names
// and SRV records lead pods to their addresses.
func (c *Catalog) followPeers(changed catalog.Changes) {
	names := changed.Services
	if changed.All {
		names = slices.Concat(names, c.peers.Services())
	}
	isNoOwnPod := func(set *catalog.EndpointSet, p sidecar.Peer) bool {
		return p.OnMachine || set.Cluster != c.config.Cluster
	}
	for _, name := range names {
		s := c.config.Federation.Service(name)
		// The conditions are read after the service, so that they know the networks of its regions.
		c.peers.Set(name, sidecar.InNetwork(s, c.config.Federation.Conditions().Topology), isNoOwnPod, time.Now())
	}
}

// notePeer covers the address of a machine by itself, because its neighbours are outside.
func (c *Catalog) notePeer(p sidecar.Peer, present bool) {
	c.ranges.count(p.At.Addr(), p.OnMachine, present)
	c.changes.addresses.add(p.At.Addr())
}
