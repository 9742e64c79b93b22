package kubecluster

import (
	"net/netip"
	"testing"

	"github.com/federator/federator/kube/podzones"
)

// A cloud's DNS resolvers forward the queries of pods, so addresses in Config.Resolvers count as inside the cluster.
func TestPodZoneCountsTheListedResolversAsInside(t *testing.T) {
	k := &Cluster{Config: Config{Resolvers: []netip.Prefix{netip.MustParsePrefix("35.199.192.0/19")}}, Pods: &podzones.Index{}}
	for address, want := range map[string]bool{
		"35.199.192.7":        true,
		"::ffff:35.199.192.7": true,
		"35.199.224.1":        false, // just past the /19
	} {
		if _, inside := k.PodZone(netip.MustParseAddr(address)); inside != want {
			t.Errorf("%s: got %v, want %v", address, inside, want)
		}
	}
}
