package locality

import (
	"math/bits"

	"github.com/federator/federator/catalog"
)

// MaxApportion limits how many endpoints [Apportion] picks.
const MaxApportion = 1024

// Apportion picks up to n endpoints that together represent the effective weights, for a DNS answer that a
// caching resolver gives to many clients.
//
// The number of endpoints for each locality follows the largest remainder method. If a locality has
// too few endpoints for its share, the result is made smaller to keep the proportions. Every
// locality with a share of at least 1/n gets at least one endpoint.
//
// Within a locality, endpoints are sampled by weight without replacement, and the result is
// shuffled. Equal seeds give equal results, so vary the seed to spread the load.
func Apportion(res Resolution, n int, seed uint64) []Endpoint {
	return ApportionFunc(res, n, seed, nil)
}

// ApportionFunc is [Apportion] over the endpoints for which keep is true, such as those of one address family. Localities
// without such an endpoint are skipped.
func ApportionFunc(res Resolution, n int, seed uint64, keep func(*catalog.Endpoint) bool) []Endpoint {
	if n <= 0 {
		return nil
	}
	n = min(n, MaxApportion)
	bins := binsOf(res, keep)
	slots(bins, n)
	out := make([]Endpoint, 0, n)
	random := splitmix(seed)
	for i := range bins {
		out = bins[i].draw(out, keep, &random)
	}
	for i := len(out) - 1; i > 0; i-- {
		j := random.below(uint64(i + 1))
		out[i], out[j] = out[j], out[i]
	}
	return out
}

// bin is one locality in an apportionment.
type bin struct {
	locality *Locality
	serving  int    // the number of endpoints that can be picked
	total    uint64 // sum of the weights of the serving endpoints
	slots    int    // the number of endpoints to pick
}

func binsOf(res Resolution, keep func(*catalog.Endpoint) bool) []bin {
	var bins []bin
	for i := range res.Priorities {
		for j := range res.Priorities[i].Localities {
			b := bin{locality: &res.Priorities[i].Localities[j]}
			if b.locality.Weight == 0 {
				continue
			}
			for k := range b.locality.Endpoints {
				if b.locality.Endpoints[k].eligible(keep) {
					b.serving++
					b.total += uint64(b.locality.Endpoints[k].Weight)
				}
			}
			if b.serving > 0 {
				bins = append(bins, b)
			}
		}
	}
	return bins
}

func (e *Endpoint) eligible(keep func(*catalog.Endpoint) bool) bool {
	return e.Weight > 0 && (keep == nil || keep(e.Endpoint))
}

// slots sets the number of endpoints of every bin, for the largest total up to n that fits. A total of 1 always fits.
func slots(bins []bin, n int) {
	var all uint64
	for i := range bins {
		all += uint64(bins[i].locality.Weight)
	}
	for size := n; size > 0; size-- {
		prorate(uint64(size), len(bins), func(i int) uint64 { return uint64(bins[i].locality.Weight) },
			func(i int, part uint64) { bins[i].slots = int(part) })
		if fits(bins, n, all) {
			return
		}
	}
}

// fits gives one slot to each bin that has none and a share of at least 1/n. It reports whether all
// slots can be filled and add up to at most n.
func fits(bins []bin, n int, totalWeight uint64) bool {
	total, lacksEndpoints := 0, false
	for i := range bins {
		b := &bins[i]
		if b.slots == 0 && uint64(b.locality.Weight)*uint64(n) >= totalWeight {
			b.slots = 1
		}
		total += b.slots
		lacksEndpoints = lacksEndpoints || b.slots > b.serving
	}
	return !lacksEndpoints && total <= n
}

// draw appends the bin's endpoints to out, by weight without replacement.
func (b *bin) draw(out []Endpoint, keep func(*catalog.Endpoint) bool, random *splitmix) []Endpoint {
	first := len(out)
	weightLeft := b.total
	for range b.slots {
		offset := random.below(weightLeft)
		for i := range b.locality.Endpoints {
			e := &b.locality.Endpoints[i]
			if !e.eligible(keep) || contains(out[first:], e.Endpoint) {
				continue
			}
			if offset < uint64(e.Weight) {
				out = append(out, *e)
				weightLeft -= uint64(e.Weight)
				break
			}
			offset -= uint64(e.Weight)
		}
	}
	return out
}

func contains(drawn []Endpoint, e *catalog.Endpoint) bool {
	for i := range drawn {
		if drawn[i].Endpoint == e {
			return true
		}
	}
	return false
}

// splitmix is the SplitMix64 generator (Steele, Lea and Flood, 2014). It accepts any seed, and is the same on every platform.
type splitmix uint64

func (s *splitmix) next() uint64 {
	*s += 0x9e3779b97f4a7c15
	z := uint64(*s)
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// below returns a number in [0, n); n must not be 0.
func (s *splitmix) below(n uint64) uint64 {
	hi, _ := bits.Mul64(s.next(), n)
	return hi
}
