package replica

import (
	"fmt"
	"net"
	"strings"
	"testing"

	mdns "github.com/miekg/dns"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/host/interfaces"
	"github.com/federator/federator/test/support/await"
)

// A replica behind a load balancer advertises a host name, which may not resolve while its region is booting or cut off.
// TestMain makes the lookups fail.
func TestStartWithUnresolvableHostName(t *testing.T) {
	t.Parallel()
	for name, listen := range map[string]func(p Place) Listen{
		"in a pod, which says where to listen": func(p Place) Listen {
			return Listen{Peer: wildcardAddress(t, p.PeerAddress), Gossip: wildcardAddress(t, p.GossipAddress), DNS: []string{p.DNSAddress}}
		},
		"on a machine, where only the names are known": func(Place) Listen { return Listen{} },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inRealTime(t, func(t *testbed) {
				p := newPlace(t, "us-west", "a")
				dnsAddress := freeAddress(t)
				p.DNSAddress = dnsAddress
				// The services file has shop/checkout, with this one endpoint.
				cfg := Config{Services: writeServices(t, "127.0.0.11"), Listen: listen(p)}
				if cfg.Listen.DNS == nil { // on a machine, the DNS address is a host name too
					p.DNSAddress = unresolvableAddress(t, dnsAddress)
				}
				p.PeerAddress, p.GossipAddress = unresolvableAddress(t, p.PeerAddress), unresolvableAddress(t, p.GossipAddress)
				if _, err := Init(InitOptions{Place: p, TrustDomain: "test.example"}); err != nil {
					t.Fatal(err)
				}
				a := startWith(t, p, cfg)
				await.True(t, waitTimeout, "the replica is ready", func() bool { return len(a.ready.WaitingFor()) == 0 })
				await.True(t, waitTimeout, "the service is known", func() bool {
					return a.catalog.Service(catalog.ServiceName{Namespace: "shop", Name: "checkout"}) != nil
				})
				await.True(t, waitTimeout, "DNS answers", func() bool { return dnsAnswersWith(t, dnsAddress, "127.0.0.11") })
			})
		})
	}
}

// wildcardAddress replaces the host of an address with the wildcard, on which a pod listens.
func wildcardAddress(t testing.TB, address string) string {
	t.Helper()
	_, port, err := net.SplitHostPort(address)
	if err != nil {
		t.Fatal(err)
	}
	return net.JoinHostPort("", port)
}

// unresolvableAddress replaces the host of an address with a name that never resolves.
func unresolvableAddress(t testing.TB, address string) string {
	t.Helper()
	return "nowhere.invalid" + wildcardAddress(t, address)
}

// dnsAnswersWith reports whether the DNS server resolves shop/checkout to exactly the address want.
func dnsAnswersWith(t *testbed, server, want string) bool {
	t.Helper()
	q := new(mdns.Msg).SetQuestion("checkout.shop.svc.clusterset.local.", mdns.TypeA)
	reply, err := mdns.Exchange(q, server)
	if err != nil || len(reply.Answer) != 1 {
		return false
	}
	a, ok := reply.Answer[0].(*mdns.A)
	return ok && fmt.Sprint(a.A) == want
}

// locate completes the addresses that the operator omitted, with the host of the other address, or else with the machine's
// address on eth0 rather than on the Docker bridge. wantNote is a substring of the explanation that is printed.
func TestLocateChoosesDefaultAddresses(t *testing.T) {
	look := func() (interfaces.Machine, error) {
		m := machineWith("172.17.0.1/16", "10.0.0.5/24")
		m.Addresses[0].Link = "docker0"
		return m, nil
	}
	for name, tt := range map[string]struct{ peer, gossip, wantPeer, wantGossip, wantNote string }{
		"none given":       {peer: "", wantPeer: "10.0.0.5:7443", wantGossip: "10.0.0.5:7946", wantNote: "eth0"},
		"the peer address": {peer: "192.0.2.7:443", wantPeer: "192.0.2.7:443", wantGossip: "192.0.2.7:7946", wantNote: "as given"},
		"the gossip address": {
			peer:       "",
			gossip:     "192.0.2.7:99",
			wantPeer:   "192.0.2.7:7443",
			wantGossip: "192.0.2.7:99",
			wantNote:   "as given",
		},
		"this machine itself": {
			peer:       "127.0.0.1:443",
			wantPeer:   "127.0.0.1:443",
			wantGossip: "127.0.0.1:7946",
			wantNote:   "on other machines cannot reach a loopback address",
		},
		"a name": {peer: "a.invalid:443", wantPeer: "a.invalid:443", wantGossip: "a.invalid:7946", wantNote: "cannot look up"},
		"both, with different hosts": {
			peer:       "192.0.2.7:443",
			gossip:     "192.0.2.8:99",
			wantPeer:   "192.0.2.7:443",
			wantGossip: "192.0.2.8:99",
			wantNote:   "as given",
		},
	} {
		p := Place{PeerAddress: tt.peer, GossipAddress: tt.gossip}
		p.locate(look)
		if p.PeerAddress != tt.wantPeer || p.GossipAddress != tt.wantGossip || !strings.Contains(p.addresses(), tt.wantNote) {
			t.Errorf("%s: expected %+v, found %s", name, tt, p.addresses())
		}
	}
}

func TestUnreachableAdvertisedAddressIsRejected(t *testing.T) {
	for address, ok := range map[string]bool{
		"10.0.0.5:7443": true, "a.invalid:7443": true, "127.0.0.1:7443": true, "[2001:db8::5]:7443": true,
		"0.0.0.0:7443": false, "[::]:7443": false, ":7443": false, "224.0.0.1:7443": false, "255.255.255.255:7443": false,
		"[fe80::5]:7443": false, "10.0.0.5:0": false, "10.0.0.5": false,
	} {
		p := Place{DataDir: t.TempDir(), Region: "us-west", Cluster: "west-1", Name: "a", PeerAddress: address}
		_, err := Init(InitOptions{Place: p, TrustDomain: "test.example"})
		if (err == nil) != ok {
			t.Errorf("init with the peer address %s: found %v, want valid: %t", address, err, ok)
		}
		if err := (Advertise{Gossip: address}).validate(); (err == nil) != ok {
			t.Errorf("advertise.gossip %s: found %v, want valid: %t", address, err, ok)
		}
	}
}
