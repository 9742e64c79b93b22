package state

import (
	"slices"

	"github.com/federator/federator/federation/catalog"
)

// MachineProtocol is the protocol that came with machines that register themselves, with sets that
// several sources contribute to, and with host names, external services and maintenance.
const MachineProtocol = 14

// isMerged reports whether the command has a field that only sets with several sources, or with machines, need.
func (p *PutSets) isMerged() bool {
	hasOrigin := func(e catalog.Endpoint) bool { return e.Origin != "" }
	return p.Replaces || slices.ContainsFunc(p.Upserts, func(s catalog.EndpointSet) bool { return slices.ContainsFunc(s.Endpoints, hasOrigin) })
}
