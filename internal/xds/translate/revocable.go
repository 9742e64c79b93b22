package translate

import (
	"fmt"
	"slices"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"

	"github.com/federator/federator/internal/policy/access"
	"github.com/federator/federator/internal/xds/ir"
)

// A connection is authorized once, when it is opened. The only way to close it through xDS is
// to change its listener, which then drains all of its connections. So a listener has to change
// when it stops allowing a peer, and must not change when it allows one more. That depends on
// what the client had before, so each stream counts the revocations of its listeners, and the
// count is part of the listener.
//
// The count is also written into the version that the client presents when it reconnects. Any
// replica can then continue with it, and a reconnection closes nothing.

// Revocable is the part of a listener that says when its connections must be closed.
type Revocable struct {
	// Allowed has the same order on every replica. A * at the end of an entry stands for any suffix.
	Allowed []string
	// Table is what a gRPC server enforces. It says more than allowed only if governed is true.
	Table    access.Table
	Governed bool
	// Build returns the listener after one or more revocations.
	Build func(revocations int) *listenerv3.Listener
}

func (r *Revocable) Digest() string {
	entries := slices.Clone(r.Allowed)
	if r.Governed {
		for _, class := range r.Table {
			entries = append(entries, fmt.Sprint(class.Caller, class.Grant))
		}
	}
	return ir.Digest(entries...)
}
