package state

import (
	"encoding/json"
	"slices"

	"github.com/federator/federator/federation/catalog"
)

// MachineProtocol is the protocol that came with machines that register themselves, with sets that
// several sources contribute to, and with host names, external services and maintenance.
const MachineProtocol = 14

// revocationProtocol is the protocol that came with the revocation of one machine of a group.
const revocationProtocol = 15

// revokesMachines reports whether the command writes a token with revoked machines, which an older replica would still admit.
// Other regions need not know the field, because only the region that wrote a token accepts it.
func (p *PutObject) revokesMachines() bool {
	var token struct{ Group struct{ Revoked []string } }
	return p.Kind == "machine" && json.Unmarshal(p.Spec, &token) == nil && len(token.Group.Revoked) > 0
}

// usesMultipleSources reports whether the command has a field that only sets with several sources, or with machines, need.
func (p *PutSets) usesMultipleSources() bool {
	hasOrigin := func(e catalog.Endpoint) bool { return e.Origin != "" }
	return p.Replaces || slices.ContainsFunc(p.Upserts, func(s catalog.EndpointSet) bool { return slices.ContainsFunc(s.Endpoints, hasOrigin) })
}
