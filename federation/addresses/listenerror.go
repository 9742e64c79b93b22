package addresses

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"syscall"

	"github.com/federator/federator/internal/host/interfaces"
)

// portOwner finds the process that listens at an address, like [interfaces.HolderOf].
type portOwner func(netip.AddrPort) (interfaces.Holder, bool)

// Obstacle explains why a server cannot listen at HOST:PORT, and what to do. The text completes "waiting for ...". alternative
// tells the operator how to choose another address.
func Obstacle(server, address, alternative string, err error, holder portOwner) string {
	prefix := fmt.Sprintf("%s to listen at %s: ", server, address)
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		by := "another server"
		if h, ok := holder(failedAddress(address, err)); ok {
			by = h.String()
		}
		return prefix + "the port is taken by " + by + "; stop that server, or " + alternative
	case errors.Is(err, syscall.EACCES):
		return prefix + fmt.Sprintf("this process may not open port %s; give it CAP_NET_BIND_SERVICE, as deploy/systemd/federator.service does, or %s", portOf(address), alternative)
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		return prefix + "this machine does not have that address now; check its network, or " + alternative
	}
	return prefix + err.Error() + "; or " + alternative
}

// Occupied extends a listen error of the peer or gossip port with the process that has the port, if any, and
// with how to choose another port. Docker Swarm, for example, uses the default gossip port.
func Occupied(err error, holder portOwner) error {
	if !errors.Is(err, syscall.EADDRINUSE) {
		return err
	}
	port := "peer"
	if op := (*net.OpError)(nil); errors.As(err, &op) && op.Net == "udp" {
		port = "gossip"
	}
	by := "another process"
	if h, ok := holder(failedAddress("", err)); ok {
		by = h.String()
	}
	return fmt.Errorf("%w: the port is taken by %s; stop that, or give this replica another port with --%s-address, and --listen-%s if that is set", err, by, port, port)
}

// failedAddress returns the address that could not be opened. The errors of package net contain the resolved
// address, and omit a wildcard host.
func failedAddress(address string, err error) netip.AddrPort {
	if op := (*net.OpError)(nil); errors.As(err, &op) && op.Addr != nil {
		address = op.Addr.String()
	}
	if strings.HasPrefix(address, ":") {
		address = "[::]" + address
	}
	at, _ := netip.ParseAddrPort(address)
	return at
}
