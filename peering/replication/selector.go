package replication

import (
	"math"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
)

// upstream is a source of a region's state: a replica of that region, or a local replica that relays it.
type upstream struct {
	catalog.Replica
	relays bool
}

func (u upstream) id() string { return u.Region + "/" + u.Name + "@" + u.PeerAddress }

// upstreamSelector tracks the failures of upstreams and selects the next one. Time and randomness are passed in.
type upstreamSelector struct {
	entries map[string]*upstreamStats
	base    time.Duration // the first delay after a failure
	limit   time.Duration // the longest delay
}

type upstreamStats struct {
	failures int
	delay    time.Duration // after the last failure, without its jitter
	retryAt  time.Time
	tried    time.Time
	rank     float64 // random, so that replicas spread over upstreams
}

// preference selects which upstreams a link tries.
type preference uint8

const (
	directFirst preference = iota // relays only while no replica of the region is reachable
	relaysFirst                   // to fill an empty or old cache
	directOnly                    // to leave a relay
)

func newUpstreamSelector(base, limit time.Duration) *upstreamSelector {
	return &upstreamSelector{entries: map[string]*upstreamStats{}, base: base, limit: limit}
}

// pick chooses a candidate that is not in backoff. If all are, wait is the time until the first becomes ready. It is 0 if
// there are no candidates.
func (s *upstreamSelector) pick(now time.Time, candidates []upstream, p preference,
	random func() float64) (best upstream, wait time.Duration, ok bool) {
	s.syncEntries(candidates, random)
	if p == directFirst && s.relaysAreDue(candidates) {
		p = relaysFirst
	}
	wait = math.MaxInt64
	for _, c := range candidates {
		if p == directOnly && c.relays {
			continue
		}
		if d := s.entries[c.id()].retryAt.Sub(now); d > 0 {
			wait = min(wait, d)
			continue
		}
		if !ok || s.better(c, best, p) {
			best, ok = c, true
		}
	}
	if wait == math.MaxInt64 {
		wait = 0
	}
	return best, wait, ok
}

// relaysAreDue reports whether every replica of the region has been tried and has failed since a relay was last tried.
// The backoff alone does not give relays a turn: attempts that time out take so long that one of those replicas is
// always ready again.
func (s *upstreamSelector) relaysAreDue(candidates []upstream) bool {
	var lastRelay time.Time
	for _, c := range candidates {
		if tried := s.entries[c.id()].tried; c.relays && tried.After(lastRelay) {
			lastRelay = tried
		}
	}
	for _, c := range candidates {
		stats := s.entries[c.id()]
		failedSinceRelay := stats.failures > 0 && stats.tried.After(lastRelay)
		if !c.relays && !failedSinceRelay {
			return false
		}
	}
	return true
}

// syncEntries adds an entry for each new candidate, and drops those of upstreams that are no longer candidates.
func (s *upstreamSelector) syncEntries(candidates []upstream, random func() float64) {
	next := make(map[string]*upstreamStats, len(candidates))
	for _, c := range candidates {
		a := s.entries[c.id()]
		if a == nil {
			a = &upstreamStats{rank: random()}
		}
		next[c.id()] = a
	}
	s.entries = next
}

// better reports whether a ranks before b: by the preferred kind, then fewest failures, then least recently tried, then at
// random.
func (s *upstreamSelector) better(a, b upstream, p preference) bool {
	if a.relays != b.relays {
		return a.relays == (p == relaysFirst)
	}
	x, y := s.entries[a.id()], s.entries[b.id()]
	switch {
	case x.failures != y.failures:
		return x.failures < y.failures
	case !x.tried.Equal(y.tried):
		return x.tried.Before(y.tried)
	}
	return x.rank < y.rank
}

func (s *upstreamSelector) hasUnfailedRelay(candidates []upstream) bool {
	for _, c := range candidates {
		if a := s.entries[c.id()]; c.relays && (a == nil || a.failures == 0) {
			return true
		}
	}
	return false
}

func (s *upstreamSelector) tried(u upstream, now time.Time) {
	if a := s.entries[u.id()]; a != nil {
		a.tried = now
	}
}

// worked resets the backoff of an upstream with which the link has caught up.
func (s *upstreamSelector) worked(u upstream) {
	if a := s.entries[u.id()]; a != nil {
		a.failures = 0
		a.delay = 0
		a.retryAt = time.Time{}
	}
}

// failed records a failure. The upstream's backoff doubles each time, with a jitter of 50 %.
func (s *upstreamSelector) failed(u upstream, now time.Time, random float64) {
	a := s.entries[u.id()]
	if a == nil {
		return
	}
	a.delay = wait.Backoff(a.delay, s.base, s.limit)
	a.failures++
	a.retryAt = now.Add(a.delay/2 + time.Duration(random*float64(a.delay)))
}
