package provenance

import (
	"context"
	"strings"

	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/peering/rpc"
)

// Via separates the origin of a call from the replica that received it.
const Via = " via replica "

// Callers describes the callers of one replica for the audit trail.
type Callers struct {
	Replica string
	Tracker *Tracker // may be nil
}

// Actor returns the caller's name. A user ID is qualified with the replica's name, because it is
// meaningful only there.
func (c Callers) Actor(ctx context.Context) string {
	name := rpc.Actor(ctx)
	if strings.HasPrefix(name, "uid:") {
		return name + "@" + c.Replica
	}
	return name
}

// Origin says where a call came from, and with which credentials it was made.
func (c Callers) Origin(ctx context.Context) string {
	origin := rpc.Origin(ctx) + Via + c.Replica
	if c.Tracker == nil {
		return origin
	}
	return c.Tracker.OfCaller(ctx).Tag(origin)
}

// Meta returns the caller and the origin for a Raft command.
func (c Callers) Meta(ctx context.Context) state.Meta {
	return state.Meta{Actor: c.Actor(ctx), From: c.Origin(ctx)}
}
