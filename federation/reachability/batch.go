package reachability

import (
	"cmp"
	"hash/maphash"
	"math"
	"net/netip"
	"slices"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/source/probe"
)

// candidate is an endpoint that a sweep can probe.
type candidate struct {
	set   *catalog.EndpointSet
	index int
	// wasAvailable is what its own cluster last reported.
	wasAvailable bool
	// isNew is true if it has no result yet.
	isNew bool
	// turn orders the candidates, and shuffle those with the same turn.
	turn    int
	shuffle uint64
}

func (c *candidate) endpoint() *catalog.Endpoint { return &c.set.Endpoints[c.index] }
func (c *candidate) key() probe.Key              { return probe.Key{Set: c.set.SetKey, Endpoint: c.endpoint().ID} }

// queue decides which endpoints of a cluster the next sweep probes: those that have waited longest, in a random order. Any fixed
// stride would match the layout of some cluster, and sample only one zone. Failures come in groups, so one that is new moves its
// host and its zone up.
type queue struct {
	sweeps int
	// probed, hostFailed and zoneFailed hold numbers of sweeps.
	probed     map[probe.Key]int
	hostFailed map[netip.Addr]int
	zoneFailed map[string]int
	seed       maphash.Seed
}

func newQueue() queue {
	return queue{probed: map[probe.Key]int{}, hostFailed: map[netip.Addr]int{}, zoneFailed: map[string]int{}, seed: maphash.MakeSeed()}
}

// next returns the endpoints for the next sweep, and how many available ones each zone has. It leaves out those that their source has
// closed.
func (q *queue) next(backends []catalog.Backend, size int) (batch []candidate, zoneSizes map[string]int) {
	zoneSizes = map[string]int{}
	for _, b := range backends {
		for i := 0; b.Set.HasTCPPort() && i < len(b.Set.Endpoints); i++ {
			if b.Closed(i) {
				continue
			}
			c := candidate{set: b.Set, index: i, wasAvailable: b.Reported(i).Available()}
			batch = append(batch, c)
			if c.wasAvailable {
				zoneSizes[c.endpoint().Zone]++
			}
		}
	}
	round := 1 + len(batch)/sweepLimit // the number of sweeps that cover the cluster
	for i := range batch {
		c := &batch[i]
		c.turn, c.shuffle = q.probed[c.key()], maphash.Comparable(q.seed, c.key())
		if q.hostFailed[c.endpoint().Address] > c.turn {
			c.turn -= round
		} else if q.zoneFailed[c.endpoint().Zone] > c.turn {
			c.turn -= round / 2
		}
	}
	slices.SortFunc(batch, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.turn, b.turn), cmp.Compare(a.shuffle, b.shuffle))
	})
	q.sweeps++
	batch = batch[:min(len(batch), size)]
	for i := range batch {
		q.probed[batch[i].key()] = q.sweeps
	}
	return batch, zoneSizes
}

// noteFailure moves up the host and the zone of an endpoint that can no longer be reached.
func (q *queue) noteFailure(e *catalog.Endpoint) {
	q.hostFailed[e.Address], q.zoneFailed[e.Zone] = q.sweeps, q.sweeps
}

// probeNext moves an endpoint to the front.
func (q *queue) probeNext(endpoint probe.Key) { q.probed[endpoint] = math.MinInt32 / 2 }
