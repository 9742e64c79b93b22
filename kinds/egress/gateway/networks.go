package gateway

import (
	"net/netip"
	"slices"
)

// privateNetworks are not on the internet. They include loopback, link-local with the clouds' metadata services, multicast, and the
// IPv6 addresses that stand for IPv4 addresses. 168.63.129.16 looks public, but is the host's platform services on Azure.
var privateNetworks = []string{
	"0.0.0.0/8", "10.0.0.0/8", "100.64.0.0/10", "127.0.0.0/8", "169.254.0.0/16", "172.16.0.0/12", "192.0.0.0/24", "192.168.0.0/16",
	"224.0.0.0/3", "168.63.129.16/32", "::/3", "fc00::/6",
}

// Refused returns, in order, the networks to which the Envoys of a region do not connect. own are those of the clusters.
//
// A family without an exit address is refused altogether, because a server would see an address that is not listed.
func (g *Gateway) Refused(region string, own []netip.Prefix) []netip.Prefix {
	refused := slices.Clone(own)
	for _, text := range privateNetworks {
		refused = append(refused, netip.MustParsePrefix(text))
	}
	for _, allowed := range g.Allowed {
		var left []netip.Prefix
		for _, network := range refused {
			left = appendWithout(left, network, allowed)
		}
		refused = left
	}
	ipv4, ipv6 := g.Families(region)
	if !ipv4 {
		refused = append(refused, netip.PrefixFrom(netip.IPv4Unspecified(), 0))
	}
	if !ipv6 {
		refused = append(refused, netip.PrefixFrom(netip.IPv6Unspecified(), 0))
	}
	return Outermost(refused)
}

// Families reports which kinds of exit addresses a region has.
func (g *Gateway) Families(region string) (ipv4, ipv6 bool) {
	for _, exit := range g.Exits[region] {
		ipv4 = ipv4 || exit.Addr().Is4()
		ipv6 = ipv6 || exit.Addr().Is6()
	}
	return ipv4, ipv6
}

// appendWithout appends the parts of a network that are outside a hole.
func appendWithout(parts []netip.Prefix, network, hole netip.Prefix) []netip.Prefix {
	if !network.Overlaps(hole) {
		return append(parts, network)
	}
	// On the way from the network down to the hole, each bit leaves out one half.
	for bit := network.Bits(); bit < hole.Bits(); bit++ {
		raw := hole.Addr().AsSlice()
		raw[bit/8] ^= 0x80 >> (bit % 8)
		other, _ := netip.AddrFromSlice(raw)
		parts = append(parts, netip.PrefixFrom(other, bit+1).Masked())
	}
	return parts
}

// Outermost returns, in order, the networks that no other one contains.
func Outermost(networks []netip.Prefix) (outer []netip.Prefix) {
	for _, network := range slices.SortedFunc(slices.Values(networks), netip.Prefix.Compare) {
		if len(outer) == 0 || !outer[len(outer)-1].Overlaps(network) {
			outer = append(outer, network)
		}
	}
	return outer
}

// Written returns a network as a spec has it: a single address has no length.
func Written(network netip.Prefix) string {
	if network.IsSingleIP() {
		return network.Addr().String()
	}
	return network.String()
}
