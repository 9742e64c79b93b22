package catalog

import (
	"encoding/json"
	"maps"
	"time"
)

// KindDistances is the kind of object that holds a region's round-trip times to the others.
// Its Spec is a [Distances], and it is named after the region that measured them.
const KindDistances ObjectKind = "distances"

// Distances are the round-trip times from one region to the other regions. Each region publishes its measurements, so that all
// replicas rank the regions in the same order for a given client.
type Distances struct {
	RTT map[string]Duration `json:"rtt"`
}

// maxDistance is the largest valid round-trip time. It is longer than that of any real network.
const maxDistance = time.Minute

// DistancesFrom returns the round-trip times that rank the regions for clients in a region,
// and the region that measured them. That is the clients' region, or this replica's region if
// nothing was published about the clients' region.
func (c *Conditions) DistancesFrom(region string) (rtt map[string]time.Duration, measuredIn string) {
	if known := c.Distances[region]; len(known) > 0 {
		return known, region
	}
	return c.RTT, c.Region
}

// published returns the published round-trip times as result[from][to], and caches them. If A has published
// no time to B, because A is new or runs an older release, the time from B to A is used.
func (cache *objects) published() map[string]map[string]time.Duration {
	if cache.distances != nil {
		return cache.distances
	}
	out := map[string]map[string]time.Duration{}
	decoded := map[*Object]map[string]time.Duration{} // lets the next call skip the objects that have not changed
	for _, o := range cache.ofKind(KindDistances) {
		d, known := cache.decodedDistances[o]
		if !known {
			d = o.Distances()
		}
		decoded[o] = d
		if len(d) > 0 {
			out[o.Name] = d
		}
	}
	cache.decodedDistances = decoded
	reversed := map[string]map[string]time.Duration{} // the times that are known only for the opposite direction
	for from, roundTrips := range out {
		for to, rtt := range roundTrips {
			if _, known := out[to][from]; !known {
				if reversed[to] == nil {
					reversed[to] = map[string]time.Duration{}
				}
				reversed[to][from] = rtt
			}
		}
	}
	for from, roundTrips := range reversed {
		maps.Copy(roundTrips, out[from]) // out[from] is cached and must not be modified
		out[from] = roundTrips
	}
	cache.distances = out
	return out
}

// Distances decodes an object of [KindDistances]. It returns nil unless the region in the object's name wrote it.
func (o *Object) Distances() map[string]time.Duration {
	if o.Kind != KindDistances || o.Deleted || o.Version.Region != o.Name {
		return nil
	}
	var d Distances
	if json.Unmarshal(o.Spec, &d) != nil {
		return nil
	}
	out := make(map[string]time.Duration, len(d.RTT))
	for region, rtt := range d.RTT {
		if region != o.Name && rtt > 0 && time.Duration(rtt) <= maxDistance {
			out[region] = time.Duration(rtt)
		}
	}
	return out
}

// withRoundTrips returns the conditions with the round-trip times that were measured last.
func (c *Catalog) withRoundTrips(cond *Conditions) *Conditions {
	next := *cond
	next.RTT, next.Distances = maps.Clone(c.reach.RTT), c.distances()
	return &next
}

// distances returns the distances of all regions. This replica's own measurements fill in
// those that its region has not published yet.
func (c *Catalog) distances() map[string]map[string]time.Duration {
	published := c.objects.published()
	own := maps.Clone(c.reach.RTT)
	if own == nil {
		own = map[string]time.Duration{}
	}
	maps.Copy(own, published[c.region])
	if len(own) == 0 {
		return published
	}
	out := maps.Clone(published)
	out[c.region] = own
	return out
}
