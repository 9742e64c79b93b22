package dns

import (
	"encoding/binary"
	"net/netip"
	"syscall"

	"golang.org/x/sys/unix"
)

// canSharePort is true if several sockets can be bound to one port.
const canSharePort = true

// controlUDP sets SO_REUSEPORT. For a wildcard address, it also asks the kernel for the destination address of each packet.
func controlUDP(wildcard bool) func(network, address string, c syscall.RawConn) error {
	return func(network, _ string, c syscall.RawConn) error {
		var optionErr error
		err := c.Control(func(fd uintptr) {
			optionErr = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEPORT, 1)
			if optionErr != nil || !wildcard {
				return
			}
			if network == "udp4" {
				optionErr = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_PKTINFO, 1)
				return
			}
			optionErr = unix.SetsockoptInt(int(fd), unix.IPPROTO_IPV6, unix.IPV6_RECVPKTINFO, 1)
		})
		if err != nil {
			return err
		}
		return optionErr
	}
}

// replyFrom returns the destination address of a received packet. It also edits the control message in place, so that a
// reply sent with it has that address as its source. The interface is cleared so that the routing table chooses one, unless
// the address is IPv6 link-local.
func replyFrom(control []byte) netip.Addr {
	if len(control) < unix.SizeofCmsghdr {
		return netip.Addr{}
	}
	level := binary.NativeEndian.Uint32(control[unix.SizeofCmsghdr-8:]) // the header ends with cmsg_level and cmsg_type
	kind := binary.NativeEndian.Uint32(control[unix.SizeofCmsghdr-4:])
	data := control[unix.SizeofCmsghdr:]
	switch {
	case level == unix.IPPROTO_IP && kind == unix.IP_PKTINFO && len(data) >= unix.SizeofInet4Pktinfo:
		clear(data[:4]) // ipi_ifindex, which is followed by the local address ipi_spec_dst
		return netip.AddrFrom4([4]byte(data[4:8]))
	case level == unix.IPPROTO_IPV6 && kind == unix.IPV6_PKTINFO && len(data) >= unix.SizeofInet6Pktinfo:
		a := netip.AddrFrom16([16]byte(data[:16])).Unmap()
		if !a.IsLinkLocalUnicast() {
			clear(data[16:20]) // ipi6_ifindex
		}
		return a
	}
	return netip.Addr{}
}
