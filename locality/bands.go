package locality

import (
	"cmp"
	"math"
	"slices"

	"github.com/federator/federator/internal/lists"
)

// resolveSet resolves the endpoints in in.Service.Backends. It applies no split.
//
// A plan can only exclude a scope completely. Removing a part of its capacity would not work: with the default overprovisioning, a
// zone keeps all traffic until it has lost 29 %. So the shares of the partial exclusions cut the traffic into bands, and each band is
// resolved separately. If zone A loses 20 % and zone B 50 %, the band 0-20 % avoids both, 20-50 % avoids B, and 50-100 % neither.
// Where two scopes overlap, the greater share therefore applies. The first band decides for all which exclusions are ignored.
func resolveSet(in Input, options setOptions) Resolution {
	whole := resolveOnce(in, options)
	if len(whole.partial) == 0 {
		return whole
	}
	return mixBands(in, options, whole)
}

func mixBands(in Input, options setOptions, whole Resolution) Resolution {
	bounds := []uint32{0, Unit}
	for _, o := range whole.partial {
		bounds = lists.AppendNew(bounds, o.Share)
	}
	slices.Sort(bounds)
	options.whole = &whole
	var mixed Resolution
	for end := len(bounds) - 1; end > 0; end-- {
		band := whole
		if end > 1 {
			options.minShare = bounds[end]
			band = resolveOnce(in, options)
		}
		if bounds[end] == Unit { // this band has only the complete exclusions, so it gives the priorities and the omissions
			mixed = band
		} else {
			mixed.blend(&band, uint64(Unit-bounds[end]), uint64(bounds[end]-bounds[end-1]))
		}
	}
	mixed.Ignored, mixed.partial = whole.Ignored, whole.partial
	mixed.setLoads()
	for _, o := range whole.partial {
		mixed.markLeaving(o)
	}
	return mixed
}

// blend adds a band with more exclusions to a resolution that stands for ownWidth of the traffic.
func (r *Resolution) blend(band *Resolution, ownWidth, bandWidth uint64) {
	r.Drill = cmp.Or(r.Drill, band.Drill)
	r.trustsDoubted = r.trustsDoubted || band.trustsDoubted
	const usual = 32 // so many localities need no allocation
	localities := make([]*Locality, 0, usual)
	parts := make([]uint64, 0, usual)
	for i := range r.Priorities {
		for j := range r.Priorities[i].Localities {
			l := &r.Priorities[i].Localities[j]
			localities = append(localities, l)
			parts = append(parts, ownWidth*uint64(l.Weight))
		}
	}
	for _, priority := range band.Priorities {
		var added []Locality // those that serve only because of the exclusions, such as one with weight 0
		for j := range priority.Localities {
			other := &priority.Localities[j]
			i := slices.IndexFunc(localities, func(l *Locality) bool { return l.Locality == other.Locality && l.OwnCluster == other.OwnCluster })
			switch part := bandWidth * uint64(other.Weight); {
			case i < 0:
				added = append(added, *other)
			case part > 0:
				localities[i].blend(other, parts[i], part)
				parts[i] += part
			case parts[i] == 0: // it stands by
				localities[i].blend(other, ownWidth, bandWidth)
			}
		}
		for j := range added {
			localities = append(localities, &added[j])
			parts = append(parts, bandWidth*uint64(added[j].Weight))
		}
		if len(added) > 0 {
			priority.Localities = added
			r.Priorities = append(r.Priorities, priority)
		}
	}
	prorate(Unit, len(parts), func(i int) uint64 { return parts[i] }, func(i int, part uint64) { localities[i].Weight = uint32(part) })
}

// blend mixes the weights of the endpoints by the traffic that the locality gets in two bands. other has some of them, in their order.
func (l *Locality) blend(other *Locality, ownPart, otherPart uint64) {
	l.Serving |= other.Serving
	if slices.EqualFunc(l.Endpoints, other.Endpoints, func(a, b Endpoint) bool { return a.Weight == b.Weight }) {
		return
	}
	ownScale := mulDiv(math.MaxInt32, ownPart, ownPart+otherPart) // weights are relative, and a large scale keeps them precise
	ownSum, otherSum := max(1, sumWeights(l.Endpoints)), max(1, sumWeights(other.Endpoints))
	rest := other.Endpoints
	for i := range l.Endpoints {
		e := &l.Endpoints[i]
		e.Weight = uint32(mulDiv(ownScale, uint64(e.Weight), ownSum))
		if len(rest) == 0 || rest[0].ID != e.ID || rest[0].Cluster != e.Cluster {
			continue
		}
		if e.Weight == 0 {
			e.Health = rest[0].Health // that band may count a doubted endpoint as healthy
		}
		e.Weight += uint32(mulDiv(math.MaxInt32-ownScale, uint64(rest[0].Weight), otherSum))
		rest = rest[1:]
	}
	l.countEndpoints()
}

// markLeaving sets [Endpoint.Leaving] in the scope of a partial exclusion.
func (r *Resolution) markLeaving(o Omission) {
	scope := o.scope()
	for _, priority := range r.Priorities {
		for _, l := range priority.Localities {
			for i := 0; l.Region == o.Region && i < len(l.Endpoints); i++ {
				if e := &l.Endpoints[i]; scope.Contains(l.Region, e.Cluster, l.Zone) {
					e.Leaving = max(e.Leaving, o.Share)
				}
			}
		}
	}
}
