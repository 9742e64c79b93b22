package dns

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	mdns "github.com/miekg/dns"

	"github.com/federator/federator/test/support/await"
)

// occupyPort occupies a port at an address over UDP and TCP, as another DNS server does.
func occupyPort(t *testing.T, address string) (at netip.AddrPort, release func()) {
	t.Helper()
	for range 100 {
		l, err := net.Listen("tcp", net.JoinHostPort(address, "0"))
		if err != nil {
			t.Fatal(err)
		}
		u, err := net.ListenPacket("udp", l.Addr().String())
		if err == nil {
			release = func() { l.Close(); u.Close() }
			t.Cleanup(release)
			return l.Addr().(*net.TCPAddr).AddrPort(), release
		}
		l.Close()
	}
	t.Fatal("no port is free for both protocols")
	return at, nil
}

// start runs a server and does not wait for it.
func (f *fixture) start(change func(*Config)) *Server {
	s := f.server(change)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- s.Run(ctx) }()
	f.t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			f.t.Errorf("the server ended with %v", err)
		}
	})
	return s
}

func answers(to netip.AddrPort, network string) bool {
	c := mdns.Client{Net: network, Timeout: time.Second}
	r, _, err := c.Exchange(new(mdns.Msg).SetQuestion(svc, mdns.TypeA), to.String())
	return err == nil && len(r.Answer) > 0
}

// Another server holds the port on one address, as systemd-resolved does on 127.0.0.53, so the wildcard cannot be opened. The
// server then listens on each other address of the machine, and follows changes of those addresses.
func TestListenFallsBackToSeparateAddresses(t *testing.T) {
	for _, wildcard := range []string{"0.0.0.0", "::"} {
		occupied, _ := occupyPort(t, "127.0.0.53")
		at := func(host string) netip.AddrPort {
			return netip.AddrPortFrom(netip.MustParseAddr(host), occupied.Port())
		}
		var machine atomic.Pointer[[]netip.Addr]
		setMachineAddresses := func(hosts ...string) {
			var all []netip.Addr
			for _, h := range hosts {
				all = append(all, netip.MustParseAddr(h))
			}
			machine.Store(&all)
		}
		setMachineAddresses("127.0.0.2", "127.0.0.53", "127.0.0.3")
		s := newFixture(t).start(func(c *Config) {
			c.Listen = []string{netip.AddrPortFrom(netip.MustParseAddr(wildcard), occupied.Port()).String()}
			c.Machine = func() []netip.Addr { return *machine.Load() }
			c.Refused = func(r []Refusal) { t.Errorf("refused: %v", r) }
		})
		select {
		case <-s.Ready():
		case <-time.After(30 * time.Second):
			t.Fatal("the server is not ready")
		}
		if want := []netip.AddrPort{at("127.0.0.2"), at("127.0.0.3")}; !slices.Equal(s.Addr(), want) {
			t.Errorf("%s: expected to serve %v, found %v", wildcard, want, s.Addr())
		}
		for _, a := range s.Addr() {
			for _, network := range []string{"udp", "tcp"} {
				if r := exchange(t, network, svc, mdns.TypeA, a); len(r.Answer) != 2 {
					t.Errorf("%s %v: want the 2 endpoints of us-west/a, got %v", network, a, r)
				}
			}
		}
		setMachineAddresses("127.0.0.2", "127.0.0.4") // the machine gets another address
		await.True(t, 30*time.Second, "the new address is served", func() bool {
			return answers(at("127.0.0.4"), "udp") && answers(at("127.0.0.4"), "tcp")
		})
		await.True(t, 30*time.Second, "the old one is closed", func() bool { return !answers(at("127.0.0.3"), "tcp") })
		if !answers(at("127.0.0.2"), "udp") {
			t.Error("the address that stayed is served no longer")
		}
	}
}

// One of two addresses is in use. The server reports it, serves the other meanwhile, and becomes ready once it can open both.
func TestListenRetriesAddressInUse(t *testing.T) {
	occupied, release := occupyPort(t, "127.0.0.5")
	free, releaseFree := occupyPort(t, "127.0.0.6")
	releaseFree()
	var lastRefusals atomic.Pointer[[]Refusal]
	s := newFixture(t).start(func(c *Config) {
		c.Listen = []string{occupied.String(), free.String()}
		c.Refused = func(r []Refusal) { lastRefusals.Store(&r) }
	})
	await.True(t, 30*time.Second, "the occupied address is reported", func() bool {
		r := lastRefusals.Load()
		return r != nil && len(*r) == 1 && (*r)[0].Address == occupied && errors.Is((*r)[0].Err, syscall.EADDRINUSE)
	})
	if !answers(free, "udp") {
		t.Error("the address that is free is not served meanwhile")
	}
	if s.Addr() != nil {
		t.Errorf("the server is ready without %v", occupied)
	}
	release()
	await.True(t, 30*time.Second, "no refusal is reported", func() bool { return len(*lastRefusals.Load()) == 0 })
	<-s.Ready()
	if !answers(occupied, "udp") || !answers(occupied, "tcp") {
		t.Error("the address that became free is not served")
	}
}

// Other machines use the primary address, so the server must report it if that one is taken.
func TestListenRequiresPrimaryAddress(t *testing.T) {
	occupied, release := occupyPort(t, "127.0.0.7")
	at := netip.AddrPortFrom(netip.MustParseAddr("127.0.0.8"), occupied.Port())
	var lastRefusals atomic.Pointer[[]Refusal]
	s := newFixture(t).start(func(c *Config) {
		c.Listen = []string{fmt.Sprintf(":%d", occupied.Port())}
		// The machine's first address is its primary one.
		c.Machine = func() []netip.Addr { return []netip.Addr{occupied.Addr(), at.Addr()} }
		c.Refused = func(r []Refusal) { lastRefusals.Store(&r) }
	})
	await.True(t, 30*time.Second, "the primary address is reported", func() bool {
		r := lastRefusals.Load()
		return r != nil && len(*r) == 1 && (*r)[0].Address == occupied
	})
	if !answers(at, "udp") {
		t.Error("the other address is not served meanwhile")
	}
	release()
	<-s.Ready()
	await.True(t, 30*time.Second, "the primary address is served", func() bool { return answers(occupied, "udp") })
}

// SetResolvers makes an existing server trust a sender's EDNS client subnet. A scope above 0 in the answer shows that the subnet
// was used.
func TestSetResolversWhileServing(t *testing.T) {
	f := newFixture(t)
	s := f.server()
	answerScope := func() int {
		m := new(mdns.Msg).SetQuestion(svc, mdns.TypeA)
		m.SetEdns0(usualUDPSize, false)
		m.IsEdns0().Option = append(m.IsEdns0().Option, &mdns.EDNS0_SUBNET{
			Code:          mdns.EDNS0SUBNET,
			Family:        1, // IPv4
			SourceNetmask: 24,
			Address:       net.IPv4(10, 2, 0, 0),
		})
		r := ask(t, s, m, "198.51.100.7")
		for _, o := range r.IsEdns0().Option {
			if subnet, ok := o.(*mdns.EDNS0_SUBNET); ok {
				return int(subnet.SourceScope)
			}
		}
		return 0
	}
	if got := answerScope(); got != 0 {
		t.Errorf("a sender that is not trusted: expected its subnet to be ignored, found scope %d", got)
	}
	trustedECS := []netip.Prefix{netip.MustParsePrefix("198.51.100.0/24")}
	var noSharedResolvers []netip.Prefix
	s.SetResolvers(trustedECS, noSharedResolvers)
	if got := answerScope(); got == 0 {
		t.Error("expected the subnet of a trusted sender to be used, found scope 0")
	}
}
