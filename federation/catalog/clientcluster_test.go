package catalog

import (
	"net/netip"
	"testing"
)

func TestClusterOfAClient(t *testing.T) {
	wide, narrow := netip.MustParsePrefix("10.0.0.0/8"), netip.MustParsePrefix("10.1.0.0/16")
	cond := &Conditions{
		Region: "west", ClusterRegion: map[string]string{"far": "east", "near": "west", "twin": "west", "narrow": "east"},
		Networks: map[string][]ClientPrefix{"far": {{Prefix: wide}}, "near": {{Prefix: wide}}, "twin": {{Prefix: wide}}, "narrow": {{Prefix: narrow}}},
		Prefixes: map[netip.Prefix]Locality{wide: {Region: "west"}, narrow: {Region: "east"}},
	}
	for _, tt := range [][3]string{{"10.1.0.1", "twin", "narrow"}, {"10.2.0.1", "twin", "twin"}, {"10.2.0.1", "d", ""}, {"192.0.2.1", "d", "d"}} {
		if got := cond.ClusterOf(netip.MustParseAddr(tt[0]), tt[1]); got != tt[2] {
			t.Errorf("%s at a replica of %s is in %q, want %q", tt[0], tt[1], got, tt[2])
		}
	}
}
