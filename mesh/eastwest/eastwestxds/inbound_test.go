package eastwestxds

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/xds/ir"
)

func TestEachSlotLeadsToItsHealthiestEndpoints(t *testing.T) {
	b := catalog.Backend{Set: &catalog.EndpointSet{}}
	for _, e := range []struct {
		host, slot uint8
		health     catalog.Health
	}{
		{1, 1, catalog.Healthy}, {2, 1, catalog.Degraded}, {3, 1, catalog.Unknown},
		{4, 2, catalog.Draining}, {5, 2, catalog.Degraded},
		{6, 3, catalog.Unhealthy}, {1, 4, catalog.Healthy}, {7, 0, catalog.Healthy},
	} {
		b.Set.Endpoints = append(b.Set.Endpoints, catalog.Endpoint{Address: netip.AddrFrom4([4]byte{10, 0, 0, e.host}), Slot: e.slot, Health: e.health})
		b.Health = append(b.Health, e.health)
	}
	var found []string
	for _, host := range exportEndpoints(ir.Export{Backend: b, Port: catalog.Port{Number: 80}}, func(netip.AddrPort) bool { return false })[0].GetLbEndpoints() {
		found = append(found, fmt.Sprint(host.GetEndpoint().GetAddress().GetSocketAddress().GetAddress(), host.GetMetadata().GetFilterMetadata()[balancerMetadata].AsMap()[slotKey]))
	}
	if want := []string{"10.0.0.1[1 any 4]", "10.0.0.3[1 any]", "10.0.0.5[2]", "10.0.0.6[3]"}; !slices.Equal(found, want) {
		t.Errorf("expected %v, found %v", want, found)
	}
}
