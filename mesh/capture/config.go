// Package capture redirects the TCP connections of a network namespace to a sidecar, with one nftables table
// for IPv4 and IPv6. It knows nothing of Kubernetes.
//
// An outbound connection arrives at [sidecar.OutboundPort] of 127.0.0.1 or ::1. An inbound connection arrives at
// [sidecar.InboundPort] of the address that was dialled. SO_ORIGINAL_DST tells the original destination of both.
// A program's connections to its own addresses stay direct.
package capture

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

const (
	// MaxPorts limits each list of ports, and MaxNetworks the list of networks.
	MaxPorts, MaxNetworks = 256, 64
	// maxListBytes limits the text of a list.
	maxListBytes = 4096
)

// Config says which connections are not captured, and where. The zero value captures all of the caller's namespace.
type Config struct {
	// ExcludeInboundPorts are local ports that callers reach directly.
	ExcludeInboundPorts []uint16
	// ExcludeOutboundPorts and ExcludeOutboundNetworks are destinations that programs reach directly.
	ExcludeOutboundPorts    []uint16
	ExcludeOutboundNetworks []netip.Prefix
	// Namespace is the path of a network namespace, such as /var/run/netns/NAME. Empty means the caller's.
	Namespace string
	// User runs the sidecar, whose connections are not captured. Zero means [sidecar.User].
	User uint32 `json:",omitempty"`
}

// Validate reports the first problem.
func (c Config) Validate() error {
	for _, ports := range [][]uint16{c.ExcludeInboundPorts, c.ExcludeOutboundPorts} {
		if len(ports) > MaxPorts {
			return fmt.Errorf("expected at most %d excluded ports, found %d", MaxPorts, len(ports))
		}
		if slices.Contains(ports, 0) {
			return errors.New("excluded port 0: expected a number from 1 to 65535")
		}
	}
	if n := len(c.ExcludeOutboundNetworks); n > MaxNetworks {
		return fmt.Errorf("expected at most %d excluded networks, found %d", MaxNetworks, n)
	}
	for _, network := range c.ExcludeOutboundNetworks {
		if !network.IsValid() || network.Addr().Is4In6() {
			return fmt.Errorf("excluded network %s: expected an IPv4 or IPv6 network", network)
		}
	}
	return nil
}

// ParsePorts reads a list such as "25, 5432". The result is in order, and has no duplicates.
func ParsePorts(list string) ([]uint16, error) {
	items, err := split(list, MaxPorts, "ports")
	if err != nil {
		return nil, err
	}
	var ports []uint16
	for _, item := range items {
		port, err := strconv.ParseUint(item, 10, 16)
		if err != nil || port == 0 {
			return nil, fmt.Errorf("port %.40q: expected numbers from 1 to 65535, separated by commas", item)
		}
		ports = append(ports, uint16(port))
	}
	slices.Sort(ports)
	return slices.Compact(ports), nil
}

// ParseNetworks reads a list such as "10.0.0.0/8, 2001:db8::1". The result is in order, and has no duplicates.
func ParseNetworks(list string) ([]netip.Prefix, error) {
	items, err := split(list, MaxNetworks, "networks")
	if err != nil {
		return nil, err
	}
	var networks []netip.Prefix
	for _, item := range items {
		network, _ := netip.ParsePrefix(item) // invalid after an error
		if address, err := netip.ParseAddr(item); err == nil && address.Zone() == "" {
			network = netip.PrefixFrom(address, address.BitLen())
		}
		if !network.IsValid() || network.Addr().Is4In6() {
			return nil, fmt.Errorf("network %.60q: expected addresses or networks such as 10.0.0.0/8, separated by commas", item)
		}
		networks = append(networks, network.Masked())
	}
	slices.SortFunc(networks, netip.Prefix.Compare)
	return slices.Compact(networks), nil
}

func split(list string, limit int, what string) ([]string, error) {
	if len(list) > maxListBytes {
		return nil, fmt.Errorf("expected a list of %s of at most %d bytes, found %d", what, maxListBytes, len(list))
	}
	if strings.TrimSpace(list) == "" {
		return nil, nil
	}
	items := strings.Split(list, ",")
	if len(items) > limit {
		return nil, fmt.Errorf("expected at most %d %s, found %d", limit, what, len(items))
	}
	for i := range items {
		items[i] = strings.TrimSpace(items[i])
	}
	return items, nil
}

// Program describes the capture of one program among others on a machine. It has a table of its own.
//
// Nearly every rule of that table requires a socket of the program's cgroup. So it does not affect other programs,
// even if they listen on one of Ports, and even if it is left behind by a crash.
type Program struct {
	// Slot tells the table from those of the other programs in the network namespace.
	Slot int
	// Cgroup is that of the program. Its connections go only to a listener in SidecarCgroup, and not to another
	// user who takes the port while the sidecar is down.
	Cgroup, SidecarCgroup Cgroup
	// CheckCgroup is that of its health check commands, which reach it directly.
	CheckCgroup Cgroup
	// ParentCgroup is the ID of the cgroup that directly contains these three.
	ParentCgroup uint64
	// OutboundPort and InboundPort are those of its sidecar, and DNSPort is that of its resolver on loopback.
	OutboundPort, InboundPort, DNSPort uint16
	// Ports are those on which it serves. Address is where the other programs of the machine reach them.
	Ports   []uint16
	Address netip.Addr
	// Loopback is set if it listens on the loopback address instead of on Address.
	Loopback bool
	// Nameservers are the servers whose queries go to DNSPort instead.
	Nameservers []netip.Addr
	// ExcludeOutboundPorts and ExcludeOutboundNetworks are destinations that it reaches directly.
	ExcludeOutboundPorts    []uint16
	ExcludeOutboundNetworks []netip.Prefix
}

// Cgroup identifies a cgroup of version 2, with its descendants.
type Cgroup struct {
	ID uint64
	// MinLevel and MaxLevel bound its distance from the root, which a process in a cgroup namespace cannot know exactly.
	MinLevel, MaxLevel uint32
}
