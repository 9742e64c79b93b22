package localcatalog

import (
	"net/netip"
	"slices"
)

// IPv4Of implements [sidecar.Directory]. A cluster IP comes first, as in [Catalog.Destination].
func (c *Catalog) IPv4Of(address netip.Addr) netip.Addr {
	if !address.Is6() {
		return netip.Addr{}
	}
	c.mu.RLock()
	defer c.mu.RUnlock()
	var addresses []netip.Addr
	if p := c.podAt(address); p != nil {
		addresses = p.Addresses
	}
	for s := range c.byAddress[address] {
		if slices.Contains(s.Addresses, address) {
			addresses = s.Addresses
		}
	}
	if i := slices.IndexFunc(addresses, netip.Addr.Is4); i >= 0 {
		return addresses[i]
	}
	return netip.Addr{}
}
