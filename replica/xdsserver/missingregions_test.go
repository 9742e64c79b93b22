package xdsserver

import (
	"slices"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/xds/translate"
)

func TestAGatewayKeepsItsTunnelsToARegionThatTheReplicaLacks(t *testing.T) {
	r := newGatewayReplica(t)
	r.SetRegionFacts(RegionFacts{Missing: []string{"lost"}})
	c := r.connect(catalog.GatewayAccount, true)
	held := map[translate.Kind][]string{
		translate.CDS: {"tunnel_gone", "tunnel_lost", "tunnel_lost/gateways", "tunnel_lost/relay"},
		translate.LDS: {"lane/20000", "relay/lost/1", "relay/lost/2"},
	}
	for _, k := range []translate.Kind{translate.CDS, translate.LDS} {
		versions := map[string]string{}
		for _, name := range held[k] {
			versions[name] = "earlier"
		}
		if _, err := c.handle(request{node: nodeOfGateway(t, testGateway()), url: k.URL(), versions: versions}); err != nil {
			t.Fatal(err)
		}
	}
	removed := func() (names []string) {
		responses, err := c.due()
		if err != nil {
			t.Fatal(err)
		}
		for _, response := range responses {
			names = append(names, response.removed...)
		}
		return names
	}
	if found := removed(); !slices.Equal(found, held[translate.CDS][:1]) {
		t.Errorf("expected only the cluster of the removed region to go, found %q", found)
	}
	r.SetRegionFacts(RegionFacts{})
	if found := removed(); !slices.Equal(found, slices.Concat(held[translate.CDS][1:], held[translate.LDS])) {
		t.Errorf("expected the rest to go once no region is missing, found %q", found)
	}
}
