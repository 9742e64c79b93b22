package dns

import (
	"slices"

	"github.com/federator/federator/locality"
)

// forFamily returns the resolution for the queries of one address family, and whether it differs
// from res. A serving locality without such an address passes its share on to localities that have
// one, because a client that lacks the other family would get an empty answer.
//
// The share stays in the same region and version if it can. Only for A queries may it go elsewhere. Dual-stack
// clients prefer IPv6, so an AAAA record of a distant region or of a canary would attract all of them.
func forFamily(res locality.Resolution, qtype uint16) (moved locality.Resolution, changed bool) {
	var lacking, withFamily []position
	for i := range res.Priorities {
		for j := range res.Priorities[i].Localities {
			at := position{&res.Priorities[i].Localities[j], i, j}
			if hasFamily(at.Locality, qtype) {
				withFamily = append(withFamily, at)
			} else if at.Weight > 0 {
				lacking = append(lacking, at)
			}
		}
	}
	if len(lacking) == 0 || len(withFamily) == 0 {
		return res, false
	}
	moved = res
	moved.Priorities = slices.Clone(res.Priorities)
	for i := range moved.Priorities {
		moved.Priorities[i].Localities = slices.Clone(moved.Priorities[i].Localities)
	}
	for _, from := range lacking {
		substitutes := nearest(slices.DeleteFunc(slices.Clone(withFamily), func(to position) bool { return !to.sameRegionAndVersion(from) }))
		if len(substitutes) == 0 && qtype == typeA {
			substitutes = nearest(slices.Clone(withFamily))
		}
		if len(substitutes) > 0 {
			passOn(&moved, from, substitutes)
			changed = true
		}
	}
	return moved, changed
}

// position is a locality with its indexes in a resolution.
type position struct {
	*locality.Locality
	priority, index int
}

// in returns the locality at the same position of a copied resolution.
func (p position) in(res *locality.Resolution) *locality.Locality {
	return &res.Priorities[p.priority].Localities[p.index]
}

func (p position) sameRegionAndVersion(other position) bool {
	sameVersion := p.Version == other.Version || p.Version != nil && other.Version != nil && *p.Version == *other.Version
	return sameVersion && p.Region == other.Region
}

// weight returns a locality's share of the traffic, or for a standby locality its configured weight within its priority.
func (p position) weight() uint64 {
	if p.Weight > 0 {
		return uint64(p.Weight)
	}
	return uint64(max(1, p.Configured))
}

func hasFamily(l *locality.Locality, qtype uint16) bool {
	return slices.ContainsFunc(l.Endpoints, func(e locality.Endpoint) bool {
		return e.Weight > 0 && e.Address.IsValid() && familyOf(e.Address.Unmap()) == qtype
	})
}

// nearest reduces a list in order of priority to the localities that get traffic, or if none does, to its first priority.
func nearest(list []position) []position {
	if len(list) == 0 {
		return nil
	}
	if slices.ContainsFunc(list, func(p position) bool { return p.Weight > 0 }) {
		return slices.DeleteFunc(list, func(p position) bool { return p.Weight == 0 })
	}
	first := list[0].priority
	return slices.DeleteFunc(list, func(p position) bool { return p.priority != first })
}

// passOn divides the share of a locality among its substitutes. The shares keep their sum.
func passOn(res *locality.Resolution, from position, substitutes []position) {
	var total uint64
	for _, to := range substitutes {
		total += to.weight()
	}
	left := uint64(from.Weight)
	for _, to := range substitutes {
		part := left * to.weight() / total
		left -= part
		total -= to.weight()
		to.in(res).Weight += uint32(part)
		res.Stale = res.Stale || to.Stale
	}
	from.in(res).Weight = 0
}
