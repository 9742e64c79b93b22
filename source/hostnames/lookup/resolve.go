// Package lookup resolves host names, and keeps their answers current.
package lookup

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"

	"github.com/federator/federator/source/hostnames"
)

const (
	// MinTTL and MaxTTL bound the time after which a name is resolved again.
	MinTTL, MaxTTL = time.Second, 5 * time.Minute
	// hostsFileTTL applies to an answer that did not come from a DNS server.
	hostsFileTTL = 10 * time.Second
	// lookupTimeout lets the resolver try three servers with its default timeout.
	lookupTimeout = 15 * time.Second
)

var errNoAddress = errors.New("the name does not exist, or has no usable address")

// Answer is the result of one lookup.
type Answer struct {
	// Addresses are in order.
	Addresses []netip.Addr
	// Err is set if the answer is incomplete. Addresses then has those of one family, or none.
	Err error
	TTL time.Duration
}

// Func resolves a name.
type Func func(ctx context.Context, name string) Answer

// DialFunc connects to a DNS server.
type DialFunc func(ctx context.Context, network, address string) (net.Conn, error)

// System resolves a name with the hosts file and the servers of this machine.
func System(ctx context.Context, name string) Answer {
	if dial := net.DefaultResolver.Dial; dial != nil {
		return Through(dial)(ctx, name)
	}
	return Through(new(net.Dialer).DialContext)(ctx, name)
}

// Through is [System] with another way to reach the servers.
//
// Go's resolver follows the configuration of the system, but does not return TTLs. So they are read from its connections.
func Through(dial DialFunc) Func {
	return func(ctx context.Context, name string) Answer {
		ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
		defer cancel()
		ttls := &ttlReader{dial: dial}
		resolver := &net.Resolver{PreferGo: true, StrictErrors: true, Dial: ttls.connect}
		// A search domain must not turn a missing name into another host.
		if strings.Contains(name, ".") {
			name += "."
		}
		var ipv4, ipv6 Answer
		var both sync.WaitGroup
		both.Go(func() { ipv4 = resolveFamily(ctx, resolver, "ip4", name) })
		both.Go(func() { ipv6 = resolveFamily(ctx, resolver, "ip6", name) })
		both.Wait()

		a := Answer{Addresses: slices.Concat(ipv4.Addresses, ipv6.Addresses), Err: cmp.Or(ipv4.Err, ipv6.Err), TTL: ttls.shortest()}
		slices.SortFunc(a.Addresses, netip.Addr.Compare)
		a.Addresses = slices.Compact(a.Addresses)
		a.Addresses = a.Addresses[:min(len(a.Addresses), hostnames.MaxAddresses)]
		if a.Err == nil && len(a.Addresses) == 0 {
			a.Err = errNoAddress
		}
		return a
	}
}

// resolveFamily returns no error if the name has no address of the family.
func resolveFamily(ctx context.Context, resolver *net.Resolver, family, name string) (a Answer) {
	found, err := resolver.LookupNetIP(ctx, family, name)
	var ofDNS *net.DNSError
	var otherFamily *net.AddrError
	if errors.As(err, &ofDNS) && ofDNS.IsNotFound || errors.As(err, &otherFamily) {
		return a
	}
	a.Err = err
	for _, address := range found {
		address = address.Unmap()
		if address.Zone() == "" && (address.IsGlobalUnicast() || address.IsLoopback() || address.IsLinkLocalUnicast()) {
			a.Addresses = append(a.Addresses, address)
		}
	}
	return a
}

// ttlReader notes the TTLs in the responses to one lookup, including those of aliases.
type ttlReader struct {
	dial DialFunc

	mu   sync.Mutex
	ttls []time.Duration
}

func (r *ttlReader) connect(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := r.dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	if udp, ok := conn.(*net.UDPConn); ok {
		return datagrams{udp, r}, nil
	}
	return &stream{Conn: conn, ttls: r}, nil
}

func (r *ttlReader) read(response []byte) {
	var m dns.Msg
	if m.Unpack(response) != nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, record := range m.Answer {
		r.ttls = append(r.ttls, time.Duration(record.Header().Ttl)*time.Second)
	}
}

func (r *ttlReader) shortest() time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.ttls) == 0 {
		return hostsFileTTL
	}
	return min(max(slices.Min(r.ttls), MinTTL), MaxTTL)
}

// datagrams is a [net.PacketConn], by which the resolver knows that its messages have no length prefix.
type datagrams struct {
	*net.UDPConn
	ttls *ttlReader
}

func (c datagrams) Read(b []byte) (int, error) {
	n, err := c.UDPConn.Read(b)
	c.ttls.read(b[:n])
	return n, err
}

// stream carries one response over TCP.
type stream struct {
	net.Conn
	ttls     *ttlReader
	received []byte
}

func (c *stream) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.received = append(c.received, b[:n]...)
	if len(c.received) > 2 && len(c.received) == 2+int(binary.BigEndian.Uint16(c.received)) {
		c.ttls.read(c.received[2:])
	}
	return n, err
}
