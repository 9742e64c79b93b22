// Package overload reports a replica that drops new connections because it cannot keep up with their handshakes.
package overload

import (
	"time"

	"github.com/federator/federator/internal/feature"
	"github.com/federator/federator/internal/problem"
)

var codeReplicaOverloaded = problem.Declare("replica-overloaded", problem.Warning, "Replica is overloaded",
	"A replica drops new connections, because more arrive than it [has handshakes for](envoy.md#limits-of-the-xds-port).")

// reportFor is how long the problem lasts after a connection was dropped.
const reportFor = 5 * time.Second

// Port is a TLS port of a replica.
type Port interface {
	// Overloaded reports whether the port has dropped a connection for overload within some time.
	Overloaded(within time.Duration) bool
}

// Feature returns the check of a replica's ports.
func Feature(peer, xds Port) feature.Feature {
	return feature.Feature{Snapshot: func() feature.Snapshot {
		return Snapshot{Peer: peer.Overloaded(reportFor), XDS: xds.Overloaded(reportFor)}
	}}
}

// Snapshot says which ports are overloaded.
type Snapshot struct{ Peer, XDS bool }

// Examine implements [feature.Snapshot].
func (s Snapshot) Examine(f *feature.Facts) []feature.Examination {
	var ports string
	switch {
	case s.Peer && s.XDS:
		ports = "peer port and its xDS port"
	case s.Peer:
		ports = "peer port"
	case s.XDS:
		ports = "xDS port"
	default:
		return nil
	}
	return []feature.Examination{{Name: "new connections to the replicas", Problems: []feature.Problem{{
		Severity: feature.Warning,
		Code:     codeReplicaOverloaded,
		Subject:  "replica " + f.Replica,
		Affects:  feature.OfRegion(f.Region),
		Expected: "every new connection gets a TLS handshake",
		Found:    "it drops new connections to its " + ports + ", because too many are waiting for a handshake",
		Action: "if many clients have just started or reconnected, wait, because they retry. " +
			"Otherwise give it more CPU, add replicas, or find the clients that keep connecting",
	}}}}
}
