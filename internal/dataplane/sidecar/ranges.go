package sidecar

import (
	"net/netip"
	"slices"
)

// MaxRanges limits [Lookup.Ranges].
const MaxRanges = 128

// FewRanges returns, in order, at most [MaxRanges] networks that contain the given ones. If necessary, it widens the
// smallest. It changes its argument.
func FewRanges(networks []netip.Prefix) []netip.Prefix {
	few := Outermost(networks)
	for step := 1; len(few) > MaxRanges; step++ {
		for i, p := range few {
			limit := p.Addr().BitLen() - step*p.Addr().BitLen()/8
			few[i] = netip.PrefixFrom(p.Addr(), min(p.Bits(), limit))
		}
		few = Outermost(few)
	}
	return few
}

// Outermost returns, in order, the networks that no other contains. It changes its argument.
func Outermost(networks []netip.Prefix) (out []netip.Prefix) {
	for i, p := range networks {
		networks[i] = p.Masked()
	}
	slices.SortFunc(networks, netip.Prefix.Compare)
	for _, p := range networks {
		if len(out) == 0 || !out[len(out)-1].Contains(p.Addr()) {
			out = append(out, p)
		}
	}
	return out
}
