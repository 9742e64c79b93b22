package xdsserver

import (
	"maps"
	"slices"

	"github.com/federator/federator/xds/translate"
)

// A replica that has lost its copy of another region, and cannot reach that region, knows less than
// the clients that reconnect to it. It cannot tell a deleted service from one that it has not received.
// So it sends such a client nothing that would take away what may belong to the missing regions. All
// other changes are sent, in particular the policies of servers.

// RegionFacts is what the server needs to know about the replica's surroundings. Values are immutable.
type RegionFacts struct {
	// Replicas are the HOST:PORT at which the region's replicas probably serve xDS.
	Replicas []string
	// Missing are the regions of which this replica has had no data since it started.
	Missing []string
}

// SetRegionFacts updates the clients that depend on the facts. One goroutine may call it.
func (s *Server) SetRegionFacts(facts RegionFacts) {
	before := s.regionFacts()
	if slices.Equal(before.Replicas, facts.Replicas) && slices.Equal(before.Missing, facts.Missing) {
		return
	}
	s.facts.Store(&facts)
	for _, c := range s.connected() {
		c.inbox.wake()
	}
}

func (s *Server) regionFacts() RegionFacts {
	if facts := s.facts.Load(); facts != nil {
		return *facts
	}
	return RegionFacts{}
}

// keepsOwnCopy reports whether a client is better off with the copy of a resource that it got on an
// earlier stream than with the latest one, which is nil if the resource does not exist.
func (c *client) keepsOwnCopy(k translate.Kind, name string, latest *translate.Resource) bool {
	have, missing := c.subscriptions[k].held[name], c.server.regionFacts().Missing
	if len(missing) == 0 || have.resource != nil || !have.inherited && !have.resumed {
		return false
	}
	// A client that has not asked for clusters yet may have some that this replica does not know.
	clusters := &c.subscriptions[translate.CDS]
	return c.translator.MayLack(k, name, latest, translate.Gap{Regions: missing, Clusters: !clusters.asked || len(clusters.kept) > 0})
}

// keptNames returns the resources of which the client keeps its own copy.
func (s *subscription) keptNames() []string { return slices.Collect(maps.Keys(s.kept)) }
