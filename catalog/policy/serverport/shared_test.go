package serverport

import (
	"net/netip"
	"testing"

	"github.com/federator/federator/catalog"
)

func TestAPolicyIsSharedWithTheServersThatItReallyReaches(t *testing.T) {
	const trustDomain = "acme.example"
	service := func(name, source, address string, identities ...string) *catalog.Service {
		parsed, _ := catalog.ParseServiceName(name)
		set := &catalog.EndpointSet{
			SetKey: catalog.SetKey{Cluster: "c", Service: parsed}, Source: source, Identities: identities,
			Ports:     []catalog.Port{{Protocol: catalog.TCP, Number: 80}},
			Endpoints: []catalog.Endpoint{{Address: netip.MustParseAddr(address)}},
		}
		return &catalog.Service{Name: parsed, Ports: set.Ports, Backends: []catalog.Backend{{Region: "r", Set: set}}}
	}
	runsAs := func(account string) Running {
		id, _ := catalog.SPIFFEID(trustDomain, account)
		return Running{netip.MustParseAddrPort("10.0.0.2:80"): id}
	}
	for _, tt := range []struct {
		name    string
		secured *catalog.Service
		running Running
		shared  bool
	}{
		{"an undeclared identity that is the same", service("shop/pay", "file", "10.0.0.1", "shop/default"), runsAs("shop/default"), true},
		{"an undeclared identity that differs", service("shop/pay", "file", "10.0.0.1", "shop/default"), runsAs("shop/cart"), false},
		{"an address in the same namespace", service("shop/pay", "kube", "10.0.0.2", "shop/pay"), nil, true},
		{"an address in an administrator's file", service("team/pay", "file", "10.0.0.2", "team/pay"), runsAs("shop/cart"), true},
		{"an address in a tenant's EndpointSlice", service("team/pay", "kube", "10.0.0.2", "team/pay"), runsAs("shop/cart"), false},
		{"the same, for a server without xDS", service("team/pay", "kube", "10.0.0.2", "team/pay"), nil, false},
	} {
		policies := map[string]*catalog.MTLS{tt.secured.Name.String(): {}}
		in := &Federation{
			Conditions:  &catalog.Conditions{},
			Services:    []*catalog.Service{service("shop/cart", "kube", "10.0.0.2"), tt.secured},
			TrustDomain: trustDomain,
			Region:      "r",
			Running:     func() Running { return tt.running },
		}
		if found := in.SharedServers(policies, policies); (len(found) > 0) != tt.shared {
			t.Errorf("%s: found %+v", tt.name, found)
		}
	}
}

func TestServersAtOneAddressAreSharedOnlyWithinANetwork(t *testing.T) {
	serviceIn := func(region, name string) *catalog.Service {
		exported := catalog.EndpointSet{
			SetKey:    catalog.SetKey{Cluster: region + "-1", Service: catalog.ServiceName{Namespace: "shop", Name: name}},
			Ports:     []catalog.Port{{Protocol: catalog.TCP, Number: 80}},
			Endpoints: []catalog.Endpoint{{Address: netip.MustParseAddr("10.1.0.1")}},
		}
		return &catalog.Service{Name: exported.Service, Ports: exported.Ports, Backends: []catalog.Backend{{Region: region, Set: &exported}}}
	}
	services := []*catalog.Service{serviceIn("us-west", "pay"), serviceIn("eu-central", "cart")}
	policies := map[string]*catalog.MTLS{"shop/pay": {}}
	for network, want := range map[string]int{"aws": 1, "gcp": 0} {
		topology := &catalog.Topology{Region: "us-west", Networks: map[string]string{"us-west": "aws", "eu-central": network}}
		all := &Federation{Services: services, Conditions: &catalog.Conditions{Topology: topology}, Running: func() Running { return nil }}
		if got := all.SharedServers(policies, policies); len(got) != want {
			t.Errorf("eu-central in %s: got %v, want %d conflicts", network, got, want)
		}
	}
}
