package network

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
)

// PowerOff takes the host's link away, and then kills every process in its namespace, so that no FIN or RST leaves it.
// Sockets that this process has opened in the host reach nobody from now on. A host that is off stays off.
func (h *Host) PowerOff() error {
	r := h.region
	r.mu.Lock()
	defer r.mu.Unlock()
	if h.off {
		return nil
	}
	if err := r.ns.removeLink(h.port); err != nil {
		return fmt.Errorf("unplug %v: %w", h, err)
	}
	h.off = true
	ns := h.ns.Load()
	defer ns.close()
	return ns.killProcesses()
}

// PowerOn boots a host that is off. It has its address and its links, and no process, socket or firewall rule. So it
// answers the packets of an old connection with a reset.
func (h *Host) PowerOn() error {
	r := h.region
	r.mu.Lock()
	defer r.mu.Unlock()
	if !h.off {
		return fmt.Errorf("%v is already on", h)
	}
	if err := h.boot(); err != nil {
		return fmt.Errorf("boot %v: %w", h, err)
	}
	h.off = false
	return r.routeLinks(h, true)
}

// KillProcesses kills every process in the host's namespace, also those that have left their parents.
func (h *Host) KillProcesses() error { return h.ns.Load().killProcesses() }

// NamespaceID is the inode of the host's network namespace. A later namespace can get the same one.
func (h *Host) NamespaceID() uint64 { return h.ns.Load().id }

// ChangeAddress gives the host an address that no host has had, as DHCP may. Its processes keep running, and its
// connections hang. Rules of [Host.Drop] stay with the old address.
func (h *Host) ChangeAddress() error {
	h.region.mu.Lock()
	defer h.region.mu.Unlock()
	return h.setAddress(h.region.nextAddress())
}

// TakeAddress is like [Host.ChangeAddress], with an address that another host of the region has given up.
func (h *Host) TakeAddress(ip netip.Addr) error {
	r := h.region
	r.mu.Lock()
	defer r.mu.Unlock()
	given := ip.Compare(r.gateway()) > 0 && ip.Compare(r.lastAddress) <= 0
	if !given || slices.ContainsFunc(r.hosts, func(other *Host) bool { return other.IP() == ip }) {
		return fmt.Errorf("expected an address that a host of %s has given up, found %v", r.name, ip)
	}
	return h.setAddress(ip)
}

// setAddress needs the region's lock.
func (h *Host) setAddress(ip netip.Addr) error {
	r := h.region
	err := r.routeLinks(h, false)
	old := h.ip.Swap(&ip)
	if !h.off {
		err = errors.Join(err, h.ns.Load().readdress(r.prefixOf(*old), r.prefixOf(ip), r.gateway()))
	}
	return errors.Join(err, r.routeLinks(h, true))
}
