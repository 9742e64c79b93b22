package maintenance_test

import (
	"net/netip"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/maintenance"
	"github.com/federator/federator/source/hostnames"
)

func TestAHostNameSelectsEveryAddressThatItResolvesTo(t *testing.T) {
	const name = "orders.db.example"
	hosts := []catalog.Endpoint{{ID: hostnames.ID(name, "")}, {ID: hostnames.ID(name, "reader")}, {ID: hostnames.ID("other.example", "")}}
	addresses := []netip.Addr{netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("2001:db8::1")}
	set := hostnames.WithAddresses(catalog.EndpointSet{Hosts: hosts}, name, addresses)
	set = hostnames.WithAddresses(set, "other.example", addresses)
	index := maintenance.NewIndex(&maintenance.Entry{Spec: maintenance.Spec{Endpoint: name, Cluster: "west-1"}})
	if len(set.Endpoints) != 6 {
		t.Fatalf("expected six endpoints, found %v", set.Endpoints)
	}
	for _, e := range set.Endpoints {
		selected := len(index["west-1"].Select("shop/orders", e.Address, e.ID, e.Hostname)) == 1
		if selected != (hostnames.NameOf(&e) == name) {
			t.Errorf("%s: selected is %v", e.ID, selected)
		}
	}
}
