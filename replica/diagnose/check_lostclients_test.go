package diagnose

import (
	"net/netip"
	"time"

	"github.com/federator/federator/replica/xdsclients"
)

// withLostClient returns a setup with an xDS client that used the replica "old", and has been missing for age.
func withLostClient(age time.Duration) func(*View) {
	return func(v *View) {
		c := xdsclients.Client{
			Identity: "web",
			Address:  netip.MustParseAddr("10.0.0.7"),
			Node:     "edge",
			Replica:  "old",
			Since:    v.Now.Add(-age),
		}
		v.Features = append(v.Features, xdsclients.Snapshot{Expected: []xdsclients.Client{c}})
	}
}

var _ = registerCases(
	problemCase{
		name:     "a client has lost its last replica",
		setup:    withLostClient(time.Minute),
		want:     []finding{{Severity: "warning", Code: "xds-client-lost", Subject: `xDS client "edge" (web at 10.0.0.7)`}},
		wantText: "print its bootstrap again",
	},
	problemCase{
		name:     "a client that was lost long ago may have stopped",
		setup:    withLostClient(2 * time.Hour),
		want:     []finding{{Severity: "info", Code: "xds-client-lost", Subject: `xDS client "edge" (web at 10.0.0.7)`}},
		wantText: "do nothing",
	},
)
