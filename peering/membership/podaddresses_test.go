package membership

import (
	"slices"
	"testing"

	"github.com/federator/federator/catalog"
)

func TestReplicasBehindOneLoadBalancerAreNotDialledThroughIt(t *testing.T) {
	m := &Members{
		Self: catalog.Replica{Name: "a", Region: "west", Cluster: "one", PeerAddress: "lb:7450"}, Nearby: "NAME.peers:7443", Catalog: catalog.New("west", "west"),
		Seeds: []catalog.Replica{
			{Name: "b", Region: "west", Cluster: "one", DNSAddress: "10.0.0.2:8053"},
			{Name: "c", Region: "west", Cluster: "one"},
			{Name: "d", Region: "west", Cluster: "two", DNSAddress: "10.0.0.2:8053"},
		},
	}
	p := NewPeers("acme.example", nil, m.InnerAddress)
	p.Only = m.PodAddresses
	for _, c := range []struct {
		what, region, name, advertised string
		want                           []string
	}{
		{"the same cluster", "west", "b", "lb:7451", []string{"b.peers:7443", "10.0.0.2:7443"}},
		{"no pod address on record", "west", "c", "lb:7452", []string{"c.peers:7443"}},
		{"a replica that is leaving", "west", "e", "lb:7453", []string{"e.peers:7443"}},
		{"another cluster with the same pod address", "west", "d", "other:7450", []string{"other:7450"}},
		{"an unknown replica elsewhere", "west", "f", "other:7451", []string{"other:7451"}},
		{"the same name in another region", "east", "b", "far:7451", []string{"far:7451"}},
	} {
		if got := p.addressesOf(c.region, c.name, c.advertised); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %q, want %q", c.what, got, c.want)
		}
	}
}
