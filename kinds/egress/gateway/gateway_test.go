package gateway

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
	"sigs.k8s.io/yaml"
)

const west = "regions: [{name: west, exitAddresses: [203.0.113.7]}]"

func decoded(t testing.TB, spec string) *Gateway {
	data, err := yaml.YAMLToJSON([]byte("{" + spec + "}"))
	if err != nil {
		t.Fatal(err)
	}
	return Decode("exit", data)
}

func TestAnInvalidGatewayNamesItsMistakeAndCarriesNothing(t *testing.T) {
	const shop = "namespaces: [shop], "
	for spec, want := range map[string]string{
		west:                             "namespaces: expected 1 to",
		"namespaces: [Shop], " + west:    "namespaces[0]:",
		shop + "regions: []":             "regions: expected 1 to",
		shop + "regions: [{name: west}]": "regions[0].exitAddresses: expected 1 to",
		shop + "regions: [{name: west, exitAddresses: [a.example]}]":                             "exitAddresses[0]: expected an IP address",
		shop + "regions: [{name: a, exitAddresses: ['::2']}, {name: a, exitAddresses: ['::3']}]": "is given twice",
		shop + west + ", allowedNetworks: [10.0.0.1/8]":                                          "has host bits",
		shop + west + ", service: egress":                                                        "service:",
		shop + west + ", later: true":                                                            `unknown field "later"`,
	} {
		if g := decoded(t, spec); !strings.Contains(g.Invalid, want) || g.Admits("shop") || g.Carries("west", "west") {
			t.Errorf("%s: got %+v, want the mistake %q", spec, g, want)
		}
	}
}

func TestCallsLeaveTheirRegionOnlyWithFailover(t *testing.T) {
	g := decoded(t, "namespaces: ['*'], "+west)
	if !g.Carries("west", "west") || g.Carries("east", "west") || g.Carries("east", "east") {
		t.Errorf("without failover: %+v", g)
	}
	g = decoded(t, "namespaces: ['*'], failover: true, "+west)
	if !g.Carries("east", "west") || g.Carries("west", "east") {
		t.Errorf("with failover: %+v", g)
	}
}

func contains(networks []netip.Prefix, address netip.Addr) bool {
	return slices.ContainsFunc(networks, func(n netip.Prefix) bool { return n.Contains(address) })
}

func TestPrivateNetworksAreRefusedUnlessAllowed(t *testing.T) {
	g := decoded(t, "namespaces: [shop], allowedNetworks: [10.5.0.0/16, 'fd01::/16'], "+
		"regions: [{name: west, exitAddresses: [203.0.113.7]}, {name: east, exitAddresses: [203.0.113.8, '2001:db8::/64']}]")
	own := []netip.Prefix{netip.MustParsePrefix("198.51.100.0/24")}
	for _, tt := range []struct{ region, refused, allowed string }{
		{"west", "0.0.0.0 127.0.0.1 169.254.0.1 10.4.255.255 10.6.0.0 198.51.100.9 2001:db8:1::1 fd01::1", "10.5.0.0 10.5.255.255 192.0.2.1"},
		{"west", "168.63.129.16", "168.63.129.15 168.63.129.17"},
		{"east", ":: ::1 ::ffff:127.0.0.1 64:ff9b::a00:1 fe80::1 fd00::1 ff02::1", "2001:db8:1::1 fd01::1 192.0.2.1"},
		{"north", "192.0.2.1 10.5.0.1 2001:db8:1::1", ""},
	} {
		refused := g.Refused(tt.region, own)
		for want, addresses := range map[bool]string{true: tt.refused, false: tt.allowed} {
			for address := range strings.FieldsSeq(addresses) {
				if contains(refused, netip.MustParseAddr(address)) != want {
					t.Errorf("%s in %s: want refused to be %v", address, tt.region, want)
				}
			}
		}
	}
}

func TestAHoleRemovesExactlyItsAddresses(t *testing.T) {
	at := func(last byte) netip.Addr { return netip.AddrFrom4([4]byte{192, 0, 2, last}) }
	networks := rapid.Custom(func(t *rapid.T) netip.Prefix {
		return netip.PrefixFrom(at(rapid.Byte().Draw(t, "address")), rapid.IntRange(23, 32).Draw(t, "bits")).Masked()
	})
	rapid.Check(t, func(t *rapid.T) {
		network, hole := networks.Draw(t, "network"), networks.Draw(t, "hole")
		left := Outermost(appendWithout(nil, network, hole))
		for last := range 256 {
			if a := at(byte(last)); contains(left, a) != (network.Contains(a) && !hole.Contains(a)) {
				t.Fatalf("%s without %s is %s, which is wrong for %s", network, hole, left, a)
			}
		}
	})
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte(`{"namespaces":["*"],"regions":[{"name":"west","exitAddresses":["203.0.113.7"]}],"allowedNetworks":["10.0.0.1"]}`))
	f.Fuzz(func(t *testing.T, data []byte) {
		if g := Decode("exit", data); len(g.Refused("west", nil)) == 0 && len(g.Allowed) == 0 {
			t.Errorf("%s refuses nothing", data)
		}
	})
}
