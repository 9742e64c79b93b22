package publicdns

import (
	"crypto/x509"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/catalog/policy/publiczone"
	"github.com/federator/federator/catalog/policy/traffic"
	"github.com/federator/federator/ingress"
)

func withHTTPS(b catalog.Backend) catalog.Backend {
	b.Region = b.Set.Cluster
	b.Set.Endpoints[0].Ports = publiczone.Probe{Protocol: publiczone.HTTPS, Port: 443}.Ports()
	return b
}

// fixture is a Gateway with HTTPS for one host name, and one ready Envoy at 192.0.2.1.
type fixture struct {
	*inputs
	gateway  *ingress.Gateway
	listener *ingress.Listener
	envoy    Envoy
	state    envoyState
	others   []catalog.Backend
	// probes are by address.
	probes map[string]probeState
}

func TestTheAddressesOfAGatewayAndTheirHealth(t *testing.T) {
	const www = "www.app.example.com"
	address := netip.MustParseAddr
	presents := func(name string, outdated bool) probeState {
		return probeState{result: result{verdict: answered, leaf: &x509.Certificate{DNSNames: []string{name}}, outdated: outdated}}
	}
	fails := func(v verdict) probeState { return probeState{result: result{verdict: v}} }
	unloaded := []string{"keypair/shop/www"}
	restarted := func(s *fixture, probe probeState) {
		s.starting = true
		s.others = []catalog.Backend{withHTTPS(published("west", 0, "shop/192.0.2.9", catalog.Healthy))}
		s.probes["192.0.2.9"] = probe
	}
	for name, c := range map[string]struct {
		arrange func(*fixture)
		want    string
	}{
		"a valid certificate": {func(s *fixture) { s.probes["192.0.2.1"] = presents("*.app.example.com", false) }, "192.0.2.1 healthy"},
		"an expired one":      {func(s *fixture) { s.probes["192.0.2.1"] = presents(www, true) }, "192.0.2.1 degraded; valid only from"},
		"another name":        {func(s *fixture) { s.probes["192.0.2.1"] = presents("x", false) }, "192.0.2.1 degraded; other host names"},
		"no handshake":        {func(s *fixture) { s.probes["192.0.2.1"] = fails(closed) }, "192.0.2.1 degraded; closes connections"},
		"a firewall":          {func(s *fixture) { s.probes["192.0.2.1"] = fails(unreachable) }, "192.0.2.1 healthy"},
		"missing files behind a firewall": {
			func(s *fixture) { s.state.unloadedSecrets = unloaded }, "192.0.2.1 degraded; cannot load",
		},
		"missing files for a wildcard, beside HTTP for the name": {
			func(s *fixture) {
				plain := &ingress.Listener{Protocol: ingress.HTTP, Hosts: s.listener.Hosts}
				s.gateway.Ports = append(s.gateway.Ports, &ingress.Port{Number: 80, Listeners: []*ingress.Listener{plain}})
				s.listener.Hostname = ""
				s.listener.Hosts = []*ingress.Host{{Rules: plain.Hosts[0].Rules}}
				s.state.unloadedSecrets = unloaded
			},
			"192.0.2.1 degraded; cannot load",
		},
		"a missing Secret, which another cluster has": {
			func(s *fixture) {
				s.gateway.Cluster = "west"
				s.gateway.Addresses = []string{"203.0.113.1"}
				s.gateway.PortNumbers = []uint16{80, 443}
				s.gateway.Ports[0].Number = 80
				s.listener.Protocol = ingress.HTTP
				s.others = []catalog.Backend{withHTTPS(published("east", 0, "shop/192.0.2.9", catalog.Healthy))}
			},
			"203.0.113.1 degraded; but another one does",
		},
		"draining": {func(s *fixture) { s.state = envoyState{draining: true} }, "192.0.2.1 draining"},
		"both families replace the addresses of the Gateway": {
			func(s *fixture) {
				s.gateway.Addresses = []string{"203.0.113.1"}
				s.envoy.Advertised = true
				s.envoy.SecondAddress = address("2001:db8::1")
			},
			"192.0.2.1 healthy, 2001:db8::1 healthy",
		},
		"the Gateway lists its machines": {func(s *fixture) { s.gateway.Addresses = []string{"192.0.2.1", "192.0.2.2"} }, "192.0.2.1 healthy"},
		"the load balancer of another region has failed": {
			func(s *fixture) {
				s.gateway.Addresses = []string{"203.0.113.1", "203.0.113.2"}
				s.others = []catalog.Backend{withHTTPS(published("east", 0, "shop/203.0.113.2", catalog.Unhealthy))}
				s.probes["203.0.113.1"] = fails(unreachable) // it has never answered
				s.probes["203.0.113.2"] = probeState{result: result{verdict: closed}, hasAnswered: true}
			},
			"203.0.113.1 healthy, 203.0.113.2 unhealthy; 203.0.113.2",
		},
		"the load balancers of other regions had failed before their first probe": {
			func(s *fixture) {
				s.gateway.Addresses = []string{"203.0.113.1", "203.0.113.2", "203.0.113.3"}
				s.probes["203.0.113.1"] = presents(www, false)
				s.probes["203.0.113.2"] = fails(closed)
				s.probes["203.0.113.3"] = fails(refused)
			},
			"203.0.113.1 healthy, 203.0.113.2 degraded, 203.0.113.3 degraded",
		},
		"an Envoy has died while the replicas were down": {
			func(s *fixture) { restarted(s, fails(unreachable)) }, "192.0.2.1 healthy, 192.0.2.9 unhealthy",
		},
		"it may still connect": {
			func(s *fixture) {
				restarted(s, fails(unreachable))
				s.reconnecting = true
			},
			"192.0.2.1 healthy, 192.0.2.9 healthy",
		},
		"an address has been given up since the start": {
			func(s *fixture) {
				restarted(s, presents(www, false))
				s.accounted["shop/192.0.2.9"] = true
			},
			"192.0.2.1 healthy",
		},
	} {
		s := &fixture{inputs: newInputs(), state: envoyState{healthy: true}, probes: map[string]probeState{}}
		s.published = func(catalog.ServiceName) []catalog.Backend { return s.others }
		s.gateway = s.addGateway("shop", []string{www})
		s.gateway.Ports[0].Number = 443
		s.listener = s.gateway.Ports[0].Listeners[0]
		s.listener.Protocol = ingress.HTTPS
		s.listener.Certificates = []ingress.Certificate{{Secret: traffic.Name{Namespace: "shop", Name: "www"}, InFiles: true}}
		s.envoy = Envoy{Gateway: s.gateway.Name, Address: address("192.0.2.1"), Listeners: address("192.0.2.1")}
		c.arrange(s)
		s.envoys[s.gateway.Name][s.envoy] = s.state

		s.plan()
		s.inputs.probes = map[target]probeState{}
		for to := range s.targets {
			s.inputs.probes[to] = s.probes[to.at.Addr().String()]
		}
		sets, _ := s.plan()
		var got []string
		for _, e := range sets[0].Endpoints {
			got = append(got, fmt.Sprint(e.Address, " ", e.Health))
			if probe, _ := publiczone.ProbeOf(&e); probe != (publiczone.Probe{Protocol: publiczone.HTTPS, Port: 443}) {
				t.Errorf("%s: other regions would probe %v", name, probe)
			}
		}
		want, reason, _ := strings.Cut(c.want, "; ")
		reported := strings.Join(append(s.defects.sorted()[s.gateway.Name], s.shared.sorted()[s.gateway.Name]...), ", ")
		if strings.Join(got, ", ") != want || !strings.Contains(reported, reason) || (reason == "") != (reported == "") {
			t.Errorf("%s: expected %s, found %v; %s", name, c.want, got, reported)
		}
	}
}
