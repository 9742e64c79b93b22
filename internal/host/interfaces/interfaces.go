// Package interfaces lists the network addresses of this machine, and chooses the one to advertise
// to others.
package interfaces

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/federator/federator/internal/lists"
)

// Address is an address of a network interface, with its network.
type Address struct {
	netip.Prefix
	Link string
}

// Machine is the network configuration of a machine. The zero value has no address.
type Machine struct {
	// Addresses in the order of the interfaces, and of each as the system lists them.
	Addresses []Address
	// Links are the names of all interfaces, including those that are down.
	Links []string
	// Default4 and Default6 are the interfaces through which the default routes lead;
	// "" if there is none, or the system does not tell.
	Default4, Default6 string
	// Passing are the temporary (RFC 8981) and deprecated IPv6 addresses, which the system will
	// remove.
	Passing []netip.Addr
}

// Look reads the current network configuration.
func Look() (Machine, error) {
	links, err := net.Interfaces()
	if err != nil {
		return Machine{}, fmt.Errorf("the network interfaces of this machine: %w", err)
	}
	var m Machine
	for _, link := range links {
		m.Links = append(m.Links, link.Name)
		if link.Flags&net.FlagUp == 0 {
			continue
		}
		addresses, err := link.Addrs()
		if IsLocalError(err) { // an incomplete list would look like a lost address
			return Machine{}, fmt.Errorf("the addresses of interface %s: %w", link.Name, err)
		}
		for _, a := range addresses {
			if p, err := netip.ParsePrefix(a.String()); err == nil {
				m.Addresses = append(m.Addresses, Address{netip.PrefixFrom(p.Addr().Unmap(), p.Bits()), link.Name})
			}
		}
	}
	// Only Linux has these files; elsewhere the first interface has to do.
	routes4, err4 := os.ReadFile("/proc/net/route")
	routes6, err6 := os.ReadFile("/proc/net/ipv6_route")
	flags, errFlags := os.ReadFile("/proc/net/if_inet6")
	if err := errors.Join(err4, err6, errFlags); IsLocalError(err) {
		return Machine{}, fmt.Errorf("the routes of this machine: %w", err)
	}
	m.Default4, m.Default6, m.Passing = defaultLink(routes4, route4), defaultLink(routes6, route6), passing(flags)
	return m, nil
}

// LinkOf returns the name of the interface that has an address; "" if none has it.
func (m Machine) LinkOf(ip netip.Addr) string {
	return lists.First(m.Addresses, func(a Address) bool { return a.Addr() == ip.Unmap() }).Link
}

// Has reports whether packets to an address arrive here. A loopback network is here
// as a whole.
func (m Machine) Has(ip netip.Addr) bool {
	ip = ip.Unmap()
	return slices.ContainsFunc(m.Addresses, func(a Address) bool {
		return a.Addr() == ip || a.Addr().IsLoopback() && a.Contains(ip)
	})
}

// HasHost is Has for the host of an address; false for a name.
func (m Machine) HasHost(host string) bool {
	ip, err := netip.ParseAddr(host)
	return err == nil && m.Has(ip)
}

// Choice is the address to advertise, with the reason for choosing it.
type Choice struct {
	netip.Addr
	Why string
}

// Choose returns the address by which others are most likely to reach this machine;
// one in the network of near, if that is set and there is one. Where there is none at
// all it is the loopback address.
func (m Machine) Choose(near netip.Addr) Choice {
	outside := slices.DeleteFunc(slices.Clone(m.Addresses), func(a Address) bool {
		return !a.Addr().IsGlobalUnicast() && !(near.IsLoopback() && a.Addr().IsLoopback())
	})
	slices.SortStableFunc(outside, func(a, b Address) int { return m.rank(a) - m.rank(b) })
	for _, rule := range []struct {
		fits func(Address) bool
		why  string
	}{
		{func(a Address) bool { return near.IsValid() && a.Contains(near.Unmap()) }, ", in the same network as " + near.String()},
		{func(a Address) bool { return a.Link == m.defaultFor(a) }, ", which has the default route"},
		{func(a Address) bool { return !isLocalBridge(a.Link) }, "; no default route points to another address"},
	} {
		if i := slices.IndexFunc(outside, rule.fits); i >= 0 {
			return Choice{outside[i].Addr(), "the address of " + outside[i].Link + rule.why}
		}
	}
	return Choice{netip.AddrFrom4([4]byte{127, 0, 0, 1}), "this machine has no network address, so only replicas on this machine can reach each other"}
}

// rank orders addresses: IPv4 first, and last those that do not stay.
func (m Machine) rank(a Address) int {
	rank := a.Addr().BitLen()
	if slices.Contains(m.Passing, a.Addr()) {
		rank++
	}
	return rank
}

func (m Machine) defaultFor(a Address) string {
	if a.Addr().Is4() {
		return m.Default4
	}
	return m.Default6
}

// isLocalBridge reports whether an interface connects only to local containers or virtual machines.
func isLocalBridge(link string) bool {
	return slices.ContainsFunc([]string{"docker", "br-", "veth", "virbr", "cni", "flannel", "cali", "cilium", "lxc", "lxd", "podman", "kube-", "vmnet", "vboxnet"},
		func(prefix string) bool { return strings.HasPrefix(link, prefix) })
}

// defaultLink returns the interface of the default route with the least metric.
func defaultLink(table []byte, parse func(fields []string) (link string, metric uint64, ok bool)) string {
	best, least := "", uint64(math.MaxUint64)
	for lines := bufio.NewScanner(bytes.NewReader(table)); lines.Scan(); {
		if link, metric, ok := parse(strings.Fields(lines.Text())); ok && metric < least {
			best, least = link, metric
		}
	}
	return best
}

// Flags of an address, from linux/if_addr.h.
const (
	addressTemporary  = 0x01
	addressDeprecated = 0x20
)

// passing reads lines of "address interface length scope flags name" and returns the
// addresses that do not stay.
func passing(table []byte) (out []netip.Addr) {
	for lines := bufio.NewScanner(bytes.NewReader(table)); lines.Scan(); {
		f := strings.Fields(lines.Text())
		if len(f) != 6 {
			continue
		}
		b, err := hex.DecodeString(f[0])
		flags, err2 := strconv.ParseUint(f[4], 16, 32)
		if ip, ok := netip.AddrFromSlice(b); ok && err == nil && err2 == nil && flags&(addressTemporary|addressDeprecated) != 0 {
			out = append(out, ip)
		}
	}
	return out
}

// Flags of a route, from linux/route.h.
const (
	routeUp     = 0x1
	routeReject = 0x200
)

// route4 reads "Iface Destination Gateway Flags RefCnt Use Metric Mask ...".
func route4(f []string) (string, uint64, bool) {
	if len(f) < 8 || f[1] != "00000000" || f[7] != "00000000" {
		return "", 0, false
	}
	flags, err := strconv.ParseUint(f[3], 16, 32)
	metric, err2 := strconv.ParseUint(f[6], 10, 32)
	return f[0], metric, err == nil && err2 == nil && flags&(routeUp|routeReject) == routeUp
}

// route6 reads "destination length source length gateway metric refs use flags iface".
func route6(f []string) (string, uint64, bool) {
	if len(f) != 10 || strings.Trim(f[0], "0") != "" || f[1] != "00" || f[9] == "lo" {
		return "", 0, false
	}
	metric, err := strconv.ParseUint(f[5], 16, 32)
	flags, err2 := strconv.ParseUint(f[8], 16, 32)
	return f[9], metric, err == nil && err2 == nil && flags&(routeUp|routeReject) == routeUp
}
