package addresses

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

// The result has the first address of each family.
func TestHostAddresses(t *testing.T) {
	lookup := func(_ context.Context, _, host string) ([]netip.Addr, error) {
		if host != "dns.test" {
			return nil, errors.New("no such host")
		}
		return []netip.Addr{netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2"), netip.MustParseAddr("2001:db8::1")}, nil
	}
	for _, tt := range []struct {
		address string
		want    []string
		wantErr string
	}{
		{address: ""},
		{address: ":53"},
		{address: "0.0.0.0:53"},
		{address: "192.0.2.53:53", want: []string{"192.0.2.53"}},
		{address: "[2001:db8::5]:53", want: []string{"2001:db8::5"}},
		{address: "dns.test:53", want: []string{"192.0.2.1", "2001:db8::1"}},
		{address: "gone.test:53", wantErr: "no such host"},
	} {
		found, err := hostAddresses(t.Context(), lookup, tt.address)
		if fmt.Sprint(found) != fmt.Sprint(tt.want) {
			t.Errorf("%q: expected %v, found %v", tt.address, tt.want, found)
		}
		gotErr := ""
		if err != nil {
			gotErr = err.Error()
		}
		if gotErr != tt.wantErr {
			t.Errorf("%q: expected the error %q, found %q", tt.address, tt.wantErr, gotErr)
		}
	}
}

// LookUp prefers IPv4, and rejects answers that other machines cannot use. An expected value of "" means an error.
func TestLookUp(t *testing.T) {
	ip := netip.MustParseAddr
	known := map[string][]netip.Addr{
		"both.test":    {ip("2001:db8::7"), ip("192.0.2.7")},
		"six.test":     {ip("2001:db8::7")},
		"mapped.test":  {ip("::ffff:192.0.2.8")},
		"refused.test": {ip("0.0.0.0"), ip("::")}, // the answer of a filtering resolver
		"debian.test":  {ip("127.0.1.1")},         // Debian's entry for the machine's own name in /etc/hosts
		"localhost":    {ip("127.0.0.1")},
		"empty.test":   {},
	}
	lookup := func(_ context.Context, network, host string) ([]netip.Addr, error) {
		if ips, ok := known[host]; ok && network == "ip" {
			return append([]netip.Addr(nil), ips...), nil
		}
		return nil, errors.New("no such host")
	}
	for address, want := range map[string]string{
		"192.0.2.1:7946":          "192.0.2.1:7946",
		"[2001:db8::1]:7946":      "[2001:db8::1]:7946",
		"[::ffff:192.0.2.1]:7946": "192.0.2.1:7946",
		"both.test:7946":          "192.0.2.7:7946",
		"six.test:7946":           "[2001:db8::7]:7946",
		"mapped.test:7946":        "192.0.2.8:7946",
		"localhost:7946":          "127.0.0.1:7946",
		"refused.test:7946":       "",
		"debian.test:7946":        "",
		"empty.test:7946":         "",
		"unknown.test:7946":       "",
		"both.test:nothing":       "", // an unknown port name
		"both.test":               "", // no port
	} {
		got, err := LookUp(t.Context(), lookup, address)
		if want == "" && err == nil {
			t.Errorf("%s: expected an error, found %v", address, got)
		}
		if want != "" && (err != nil || got.String() != want) {
			t.Errorf("%s: expected %q, found %v, %v", address, want, got, err)
		}
	}
	if got, err := LookUp(t.Context(), lookup, ":7946"); err != nil || got.IsValid() {
		t.Errorf("an address without a host: expected none, found %v, %v", got, err)
	}
	synctest.Test(t, func(t *testing.T) {
		stuck := func(ctx context.Context, _, _ string) ([]netip.Addr, error) { <-ctx.Done(); return nil, ctx.Err() }
		begin := time.Now()
		if _, err := LookUp(t.Context(), stuck, "slow.test:7946"); err == nil || time.Since(begin) != LookupTimeout {
			t.Errorf("DNS that does not answer: expected an error after %s, found %v after %s", LookupTimeout, err, time.Since(begin))
		}
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		begin = time.Now()
		if _, err := LookUp(ended, stuck, "slow.test:7946"); err == nil || time.Since(begin) != 0 {
			t.Errorf("a cancelled context: expected an error at once, found %v after %s", err, time.Since(begin))
		}
	})
}

// ownEndpoint turns a socket's listen address into one that can be advertised. A wildcard becomes an address of the machine.
func TestOwnEndpoint(t *testing.T) {
	udp := func(address string) net.Addr { return net.UDPAddrFromAddrPort(netip.MustParseAddrPort(address)) }
	for local, want := range map[string]string{"127.0.0.1:7946": "127.0.0.1:7946", "[::ffff:192.0.2.1]:7946": "192.0.2.1:7946"} {
		if got := ownEndpoint(udp(local)); got.String() != want {
			t.Errorf("listening at %s: expected %s, found %s", local, want, got)
		}
	}
	if got := ownEndpoint(udp("[::]:7946")); got.Addr().IsUnspecified() || got.Port() != 7946 {
		t.Errorf("listening everywhere: expected an address of the machine, found %s", got)
	}
}

// A configured address wins. Otherwise the replica listens at the advertised address if the machine has it, or else on all
// addresses.
func TestListenAddressResolvesHostName(t *testing.T) {
	r := &Tracker{Log: slog.New(slog.DiscardHandler)}
	for _, tt := range []struct{ configured, advertised, want string }{
		{"", "127.0.0.1:7443", "127.0.0.1:7443"},
		{"", ":7443", ":7443"},
		{"", "240.0.0.1:7443", ":7443"}, // no machine has this address
		{"", "nowhere.invalid:7443", ":7443"},
		{":7443", "240.0.0.1:443", ":7443"},
	} {
		if got, err := r.ListenAddress(t.Context(), tt.configured, tt.advertised); err != nil || got != tt.want {
			t.Errorf("%+v: found %q, %v", tt, got, err)
		}
	}
	got, err := r.ListenAddress(t.Context(), "", "localhost:7443")
	if at, parsed := netip.ParseAddrPort(got); err != nil || parsed != nil || !at.Addr().IsLoopback() {
		t.Errorf("localhost: expected a loopback address, found %q, %v", got, err)
	}
}

// Only an unintended loopback address is reported. An operator who passes localhost or 127.0.0.1 means it.
func TestResolvesToLoopback(t *testing.T) {
	for _, tt := range []struct {
		host, found string
		want        bool
	}{
		{host: "debian", found: "127.0.1.1", want: true},
		{host: "debian.example", found: "::1", want: true},
		{host: "host.example", found: "192.0.2.7", want: false},
		{host: "localhost", found: "127.0.0.1", want: false},
		{host: "a.localhost", found: "127.0.0.1", want: false},
		{host: "127.0.0.1", found: "127.0.0.1", want: false},
		{
			host:  "",
			found: "::",
			want:  false,
		},
	} {
		if got := ResolvesToLoopback(tt.host, netip.MustParseAddr(tt.found)); got != tt.want {
			t.Errorf("%q at %s: expected %v, found %v", tt.host, tt.found, tt.want, got)
		}
	}
}
