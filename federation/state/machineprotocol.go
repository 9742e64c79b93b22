package state

import (
	"encoding/json"
	"slices"

	"github.com/federator/federator/catalog"
)

// revokesMachines reports whether the command writes a machine group's token that lists revoked machines. An older replica would
// ignore the list and admit them. Other regions may be older, because only the region that wrote a token accepts it.
func (p *PutObject) revokesMachines() bool {
	var token struct{ Group struct{ Revoked []string } }
	return p.Kind == "machine" && json.Unmarshal(p.Spec, &token) == nil && len(token.Group.Revoked) > 0
}

// usesMultipleSources reports whether the command may replace another source's sets, or has an endpoint with an Origin: one that comes
// from a machine or from a second source.
func (p *PutSets) usesMultipleSources() bool {
	hasOrigin := func(e catalog.Endpoint) bool { return e.Origin != "" }
	anyHasOrigin := func(s catalog.EndpointSet) bool { return slices.ContainsFunc(s.Endpoints, hasOrigin) }
	return p.Replaces || slices.ContainsFunc(p.Upserts, anyHasOrigin)
}
