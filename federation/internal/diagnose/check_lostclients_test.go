package diagnose

import (
	"net/netip"
	"time"

	"github.com/federator/federator/federation/internal/xdsclients"
)

func withExpectedClient(age time.Duration) func(*View) {
	return func(v *View) {
		c := xdsclients.Client{Identity: "web", Address: netip.MustParseAddr("10.0.0.7"), Node: "edge", Replica: "old", Since: v.Now.Add(-age)}
		v.Features = append(v.Features, xdsclients.Snapshot{Expected: []xdsclients.Client{c}})
	}
}

var _ = provoke(
	problemCase{"a client has lost its last replica", withExpectedClient(time.Minute),
		`warning xds-client-lost xDS client "edge" (web at 10.0.0.7)`, "print its bootstrap again"},
	problemCase{"that client may have stopped long ago", withExpectedClient(2 * time.Hour),
		`info xds-client-lost xDS client "edge" (web at 10.0.0.7)`, "do nothing"},
)
