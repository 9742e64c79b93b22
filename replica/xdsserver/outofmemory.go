package xdsserver

import (
	"time"

	"google.golang.org/protobuf/types/known/structpb"

	"github.com/federator/federator/replica/xdsclients"
	"github.com/federator/federator/xds/ir"
)

func (c *client) noteOutOfMemory(metadata map[string]*structpb.Value) {
	if at, err := time.Parse(time.RFC3339, metadata[ir.OutOfMemoryKey].GetStringValue()); err == nil {
		c.killed.Store(&xdsclients.KilledSidecar{Identity: c.Identity, Node: c.node, Address: c.Address, At: at})
	}
}

// killedSidecars returns the connected Envoys whose predecessors ran out of memory, the oldest stream first.
func (s *Server) killedSidecars() (all []xdsclients.KilledSidecar) {
	for _, c := range s.connected() {
		if killed := c.killed.Load(); killed != nil {
			all = append(all, *killed)
		}
	}
	return all
}
