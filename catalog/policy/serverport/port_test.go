package serverport

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
)

const (
	domain = "acme.example"
	prefix = "spiffe://" + domain + "/"
)

// checkout has one server, which runs as shop/checkout.
func checkout() *catalog.Service {
	set := &catalog.EndpointSet{
		SetKey:     catalog.SetKey{Cluster: "c", Service: catalog.ServiceName{Namespace: "shop", Name: "checkout"}},
		Identities: []string{"shop/checkout"},
		Ports:      []catalog.Port{{Protocol: catalog.TCP, Number: 80}},
		Endpoints:  []catalog.Endpoint{{Address: netip.MustParseAddr("10.0.1.0")}},
	}
	return &catalog.Service{Name: set.Service, Ports: set.Ports, Backends: []catalog.Backend{{Region: "r", Set: set}}}
}

func requiring(policy *catalog.MTLS) *catalog.Conditions {
	return &catalog.Conditions{MTLS: map[string]*catalog.MTLS{"shop/checkout": policy}}
}

func callersOf(p Port) string {
	return strings.ReplaceAll(strings.Join(p.Policy().Callers, " "), prefix, "")
}

func TestAServerTakesTheCallersThatAllItsPoliciesAllow(t *testing.T) {
	exported := checkout()
	serversOf := func(s *catalog.Service, policy *catalog.MTLS) *Servers {
		return ServersOf(exported.Name, s, requiring(policy), domain, catalog.DefaultNetwork)
	}
	policy := func(callers ...string) *Servers { return serversOf(exported, &catalog.MTLS{Callers: callers}) }
	withdrawn := serversOf(nil, &catalog.MTLS{Servers: policy().own})
	unreadable := serversOf(exported, catalog.ReadMTLS(&catalog.Object{Spec: []byte(`{"callers":1}`)}))
	for _, tt := range []struct {
		name, account, at string
		policies          []*Servers
		want              string
	}{
		{"by identity and port", "checkout", "10.9.9.9:80", []*Servers{policy()}, "ns/*"},
		{"by address", "other", "10.0.1.0:80", []*Servers{policy("a/b")}, "ns/a/sa/b"},
		{"another port", "checkout", "10.0.1.0:81", []*Servers{policy()}, ""},
		{"another server", "other", "10.9.9.9:80", []*Servers{policy()}, ""},
		{"its service is withdrawn", "checkout", "10.9.9.9:80", []*Servers{withdrawn}, "ns/*"},
		{"a policy that cannot be read", "checkout", "10.9.9.9:80", []*Servers{unreadable}, "ns/-/sa/-"},
		{"two policies", "checkout", "10.0.1.0:80", []*Servers{policy("a/*", "c/d"), policy("a/b", "ab/c")}, "ns/a/sa/b"},
		{"two that share no caller", "checkout", "10.0.1.0:80", []*Servers{policy("a/b"), policy("c/d")}, "nobody"},
	} {
		x := &Index{TrustDomain: domain, Conditions: &catalog.Conditions{}, Services: map[catalog.ServiceName]*Servers{}}
		for i, p := range tt.policies {
			x.Services[catalog.ServiceName{Name: strings.Repeat("s", i)}] = p
		}
		if found := callersOf(x.At(prefix+"ns/shop/sa/"+tt.account, netip.MustParseAddrPort(tt.at))); found != tt.want {
			t.Errorf("%s: expected %q, found %q", tt.name, tt.want, found)
		}
	}
}

// Envoy closes the connections of a caller whose filter chain is removed.
func TestASidecarKeepsTheChainOfACallerWhenEveryWorkloadIsAllowed(t *testing.T) {
	s := checkout()
	port := OfSidecar("shop", 0, []Use{{s.Name, s.Ports[0]}}, requiring(&catalog.MTLS{Subsumed: []string{"a/b"}}), domain, "c")
	if found, want := callersOf(port), "ns/* ns/a/sa/b"; found != want {
		t.Errorf("expected %q, found %q", want, found)
	}
}
