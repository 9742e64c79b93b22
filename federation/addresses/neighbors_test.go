package addresses

import (
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/peering/enroll"
)

// The first replica of east joins, and tries sample endpoints of west, which is in the default network. It warns if none answers,
// or if west reports client prefixes that contain the replica's address. In a new network it warns that a gateway is needed.
func TestJoinWarnsOfUnreachableNeighbors(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	open, closed := netip.MustParseAddrPort(listener.Addr().String()), netip.MustParseAddrPort("127.0.0.1:0")
	for name, tt := range map[string]struct {
		network   string
		endpoints []netip.AddrPort
		prefixes  []netip.Prefix
		want      []string // parts of the single warning; nil if there must be no warning
	}{
		"one endpoint answers": {endpoints: []netip.AddrPort{closed, open}},
		"nothing to try":       {},
		"no endpoint answers": {
			endpoints: []netip.AddrPort{closed},
			want:      []string{"cannot connect", "cluster west-1 of west", "--network NAME"},
		},
		"overlapping prefixes": {
			prefixes: []netip.Prefix{netip.MustParsePrefix("10.1.0.0/16")},
			want:     []string{"10.1.0.0/16 of cluster west-1", "--network NAME"},
		},
		"a new network": {network: "gcp", want: []string{"network gcp is new", "federator gateway bootstrap"}},
	} {
		// Founding marks the first replica of a region. The server sends only the prefixes that contain the joiner's address, so any
		// prefix means an overlap.
		warnings := JoinTrial{Self: catalog.Replica{Region: "east"}}.TryNetwork(t.Context(), &enroll.Result{
			Founding: true, Network: tt.network, Directory: []catalog.Replica{{Region: "west"}},
			Neighbors: []enroll.Neighbor{{Region: "west", Cluster: "west-1", Endpoints: tt.endpoints, Prefixes: tt.prefixes}},
		})
		if len(warnings) != min(len(tt.want), 1) {
			t.Fatalf("%s: expected a warning only for %q, found %q", name, tt.want, warnings)
		}
		for _, text := range tt.want {
			if !strings.Contains(warnings[0], text) {
				t.Errorf("%s: expected %q in %q", name, text, warnings[0])
			}
		}
	}
}
