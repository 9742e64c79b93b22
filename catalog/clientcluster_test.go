package catalog

import (
	"net/netip"
	"testing"
)

// The clusters far, near and twin all announce 10.0.0.0/8, and narrow announces a part of it. Cluster d announces nothing.
func TestClusterOfAClient(t *testing.T) {
	wide, narrow := netip.MustParsePrefix("10.0.0.0/8"), netip.MustParsePrefix("10.1.0.0/16")
	cond := &Conditions{
		Region: "west", ClusterRegion: map[string]string{"far": "east", "near": "west", "twin": "west", "narrow": "east"},
		Networks: map[string][]ClientPrefix{
			"far":    {{Prefix: wide}},
			"near":   {{Prefix: wide}},
			"twin":   {{Prefix: wide}},
			"narrow": {{Prefix: narrow}},
		},
		Prefixes: map[netip.Prefix]Locality{wide: {Region: "west"}, narrow: {Region: "east"}},
	}
	for _, tt := range []struct{ client, replicaCluster, want string }{
		{"10.1.0.1", "twin", "narrow"}, // the longest prefix wins
		{"10.2.0.1", "twin", "twin"},   // the replica's own cluster wins a tie
		{"10.2.0.1", "d", ""},          // Prefixes puts the network in west, where both near and twin announce it
		{"192.0.2.1", "d", "d"},        // in no known network
	} {
		if got := cond.ClusterOf(netip.MustParseAddr(tt.client), tt.replicaCluster); got != tt.want {
			t.Errorf("%s at a replica of %s is in %q, want %q", tt.client, tt.replicaCluster, got, tt.want)
		}
	}
}
