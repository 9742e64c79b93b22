package addresses

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/federator/federator/federation/gossip"
	"github.com/federator/federator/internal/host/interfaces"
)

// ValidateHostPort checks that an address is HOST:PORT. name labels it in the error.
func ValidateHostPort(name, addr string) error {
	host, port, err := net.SplitHostPort(addr)
	if err == nil && port == "" {
		err = errors.New("no port")
	}
	if err != nil {
		return fmt.Errorf("%s %q: expected HOST:PORT, for example 10.0.0.5:7443 (%w)", name, addr, err)
	}
	if _, err := net.LookupPort("tcp", port); err != nil {
		return fmt.Errorf("%s %q: expected a port from 1 to 65535, found %q", name, addr, port)
	}
	if strings.ContainsAny(host, " /") {
		return fmt.Errorf("%s %q: expected a host name or an IP address before the port", name, addr)
	}
	return nil
}

// A replica may advertise a host name, for example behind a load balancer. That name may not resolve at startup, because the
// machines have just booted or the region is cut off. A failed lookup must not prevent the start.

// LookupTimeout limits each lookup of the replica's own names at startup.
const LookupTimeout = 3 * time.Second

// startLookup returns the context for a lookup of HOST:PORT during startup. The replica resolves its own name several times.
// If one lookup times out, done records that, and later lookups of the name fail at once.
func (w *Tracker) startLookup(ctx context.Context, address string) (_ context.Context, done func()) {
	host, _, _ := net.SplitHostPort(address)
	timeout := LookupTimeout
	if w.slowHosts[host] {
		timeout = 0
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	return ctx, func() {
		if deadline, _ := ctx.Deadline(); isNamed(address) && !time.Now().Before(deadline) {
			if w.slowHosts == nil {
				w.slowHosts = map[string]bool{}
			}
			w.slowHosts[host] = true
		}
		cancel()
	}
}

// ListenAddress returns the configured listen address. Without one it returns the advertised address if this
// machine has it, and otherwise the advertised port on every address. An advertised host name is resolved
// once, so the result has a host name only if one was configured.
func (w *Tracker) ListenAddress(ctx context.Context, configured, advertised string) (string, error) {
	if configured != "" {
		return configured, nil
	}
	if gossip.TCPOnly(advertised) && advertised != w.Info.Replica.PeerAddress {
		return "127.0.0.1:0", nil // this replica gossips only over TCP, so its UDP socket is not used
	}
	host, number, err := net.SplitHostPort(advertised)
	if err != nil {
		return "", err
	}
	ctx, done := w.startLookup(ctx, advertised)
	defer done()
	// Binding a temporary socket resolves the host, and shows whether its address belongs to this machine.
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		if unknown := (*net.DNSError)(nil); errors.As(err, &unknown) {
			w.Log.Warn("cannot resolve the host name of this replica; listening on every address of this machine; to restrict that, pass an IP address to listen on", "address", advertised, "error", err)
		}
		return net.JoinHostPort("", number), nil
	}
	defer l.Close()
	found := l.Addr().(*net.TCPAddr).AddrPort().Addr().Unmap()
	if ResolvesToLoopback(host, found) {
		w.Log.Info("the host name of this replica resolves to a loopback address, often because of /etc/hosts; listening on every address, so that other replicas can connect", "address", advertised, "found", found.String())
		return net.JoinHostPort("", number), nil
	}
	if host != "" {
		host = found.String()
	}
	return net.JoinHostPort(host, number), nil
}

// ResolvesToLoopback reports whether a host name resolves to an address that only this machine
// reaches: Debian writes "127.0.1.1 NAME" into /etc/hosts. The name localhost is taken as
// intended.
func ResolvesToLoopback(host string, found netip.Addr) bool {
	_, notIP := netip.ParseAddr(host)
	return host != "" && notIP != nil && found.Unmap().IsLoopback() && host != "localhost" && !strings.HasSuffix(host, ".localhost")
}

// DNSAddress is where DNS listens by default: the advertised address, or its port
// on every address if that never was this machine's. If the machine has lost the address, DNS
// waits for it and does not open on other interfaces.
func (w *Tracker) DNSAddress(ctx context.Context) (string, error) {
	at, _ := w.Now()
	advertised := cmp.Or(at.DNSAddress, w.Info.Replica.DNSAddress)
	w.dnsOpenedAt = advertised
	host, _, _ := net.SplitHostPort(advertised)
	if _, wasLocal := w.histories[host]; wasLocal {
		if address, err := netip.ParseAddrPort(advertised); err == nil {
			return address.String(), nil
		}
	}
	address, err := w.ListenAddress(ctx, "", advertised)
	if err != nil {
		return "", err
	}
	udp, err := net.ResolveUDPAddr("udp", address) // only the port needs resolving
	if err != nil {
		return "", fmt.Errorf("DNS address %s: %w; pass an IP address with --dns", advertised, err)
	}
	if udp.IP == nil {
		return address, nil
	}
	return netip.AddrPortFrom(udp.AddrPort().Addr().Unmap(), udp.AddrPort().Port()).String(), nil
}

// AnnouncedDNS returns the IP addresses of the advertised DNS address, at most one of each family. It returns
// none if no DNS address is advertised, or if its name does not resolve now.
func (w *Tracker) AnnouncedDNS(ctx context.Context) []netip.Addr {
	ctx, done := w.startLookup(ctx, w.Info.Replica.DNSAddress)
	defer done()
	found, err := hostAddresses(ctx, net.DefaultResolver.LookupNetIP, w.Info.Replica.DNSAddress)
	if err != nil {
		w.Log.Warn("cannot resolve the DNS address of this replica; until the next start, the name server's name resolves to the address that received the query", "address", w.Info.Replica.DNSAddress, "error", err)
	}
	return found
}

// hostAddresses returns the first address of each family of the host in HOST:PORT.
func hostAddresses(ctx context.Context, lookup func(ctx context.Context, network, host string) ([]netip.Addr, error), address string) (out []netip.Addr, err error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil || host == "" {
		return nil, nil // the address has no host
	}
	ips := []netip.Addr{}
	if ip, err := netip.ParseAddr(host); err == nil {
		ips = append(ips, ip)
	} else {
		ctx, cancel := context.WithTimeout(ctx, LookupTimeout)
		defer cancel()
		if ips, err = lookup(ctx, "ip", host); err != nil {
			return nil, err
		}
	}
	for _, ip := range ips {
		ip = ip.Unmap()
		if !ip.IsUnspecified() && !slices.ContainsFunc(out, func(o netip.Addr) bool { return o.Is4() == ip.Is4() }) {
			out = append(out, ip)
		}
	}
	return out, nil
}

// Advertised returns the gossip address to pass to memberlist, which requires an IP address. If the replica's host name does not
// resolve now, it substitutes the address of the listening socket, local. That is safe, because peers that have the replica's
// record ignore memberlist's address, and resolve the host name themselves.
func (w *Tracker) Advertised(ctx context.Context, local net.Addr) netip.AddrPort {
	address := w.Info.Replica.GossipAddress
	if gossip.TCPOnly(address) { // only the port matters
		return netip.MustParseAddrPort("127.0.0.1:" + gossip.TCPOnlyPort)
	}
	ctx, done := w.startLookup(ctx, address)
	defer done()
	found, err := LookUp(ctx, net.DefaultResolver.LookupNetIP, address)
	if err != nil {
		found = ownEndpoint(local)
		w.Log.Warn("cannot resolve the gossip address of this replica; starting anyway, because other replicas resolve it themselves; if this persists, check this machine's resolver", "address", address, "instead", found.String(), "error", err)
	}
	return found
}

// LookUp resolves HOST:PORT with a timeout, using lookup for host names. It returns the zero address for an empty host.
func LookUp(ctx context.Context, lookup func(ctx context.Context, network, host string) ([]netip.Addr, error), address string) (netip.AddrPort, error) {
	host, service, err := net.SplitHostPort(address)
	if err != nil || host == "" {
		return netip.AddrPort{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, LookupTimeout)
	defer cancel()
	port, err := net.DefaultResolver.LookupPort(ctx, "udp", service)
	if err != nil {
		return netip.AddrPort{}, err
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		return netip.AddrPortFrom(ip.Unmap(), uint16(port)), nil
	}
	ips, err := lookup(ctx, "ip", host)
	if err != nil {
		return netip.AddrPort{}, err
	}
	ips = slices.DeleteFunc(ips, func(ip netip.Addr) bool {
		return ip.IsUnspecified() || ResolvesToLoopback(host, ip) // filtering resolvers answer with 0.0.0.0
	})
	if len(ips) == 0 {
		return netip.AddrPort{}, fmt.Errorf("host %s: expected an address that others can reach, found none; check its DNS records and /etc/hosts", host)
	}
	at := max(slices.IndexFunc(ips, func(ip netip.Addr) bool { return ip.Unmap().Is4() }), 0) // the first IPv4 address, or else the first
	return netip.AddrPortFrom(ips[at].Unmap(), uint16(port)), nil
}

// ownEndpoint returns an address of this machine that reaches a socket listening at local.
func ownEndpoint(local net.Addr) netip.AddrPort {
	at := local.(*net.UDPAddr).AddrPort()
	ip := at.Addr().Unmap()
	if ip.IsUnspecified() {
		m, _ := interfaces.Look()
		ip = m.Choose(netip.Addr{}).Addr // the machine's primary address
	}
	return netip.AddrPortFrom(ip, at.Port())
}

// OwnAddresses returns this machine's addresses, with the primary address first. While they cannot be listed,
// it returns the last known ones, so that DNS keeps its sockets.
func (w *Tracker) OwnAddresses() []netip.Addr {
	m, err := w.machine()
	if err != nil {
		w.Log.Debug("could not list the addresses of this machine", "error", err)
	}
	out := []netip.Addr{m.Choose(netip.Addr{}).Addr}
	for _, a := range m.Addresses {
		out = append(out, a.Addr())
	}
	return out
}
