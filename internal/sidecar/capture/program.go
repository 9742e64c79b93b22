package capture

import "net/netip"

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
