// Package throttle rate-limits requests per client address, in bounded memory.
package throttle

import (
	"net/netip"
	"sync"
	"time"

	"golang.org/x/time/rate"
)

// Table holds a token bucket for each of the most recently seen addresses, up to a fixed
// number. An evicted address starts again with a full bucket.
type Table struct {
	rate           rate.Limit
	burst          int
	generationSize int
	now            func() time.Time

	mu       sync.Mutex
	new, old map[netip.Addr]*rate.Limiter
}

// New returns a table for at most size addresses (at least 2). Each bucket holds burst tokens, and refills at perSecond. now
// returns the current time.
func New(perSecond float64, burst, size int, now func() time.Time) *Table {
	return &Table{
		rate: rate.Limit(perSecond), burst: burst, generationSize: max(size/2, 1), now: now,
		new: map[netip.Addr]*rate.Limiter{},
	}
}

// Allow takes a token from the address's bucket. It returns false if the bucket is empty.
func (t *Table) Allow(a netip.Addr) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.bucket(a).AllowN(t.now(), 1)
}

// bucket finds the address's bucket. The table is kept as two generations: when
// the new one is full it becomes the old one, and the old one is forgotten.
func (t *Table) bucket(a netip.Addr) *rate.Limiter {
	if b, ok := t.new[a]; ok {
		return b
	}
	b, ok := t.old[a]
	if !ok {
		b = rate.NewLimiter(t.rate, t.burst)
	}
	if len(t.new) >= t.generationSize {
		t.new, t.old = map[netip.Addr]*rate.Limiter{}, t.new
	}
	t.new[a] = b
	return b
}

// Key returns the rate-limiting key of an address: an IPv4 address itself, or the /64 of an
// IPv6 address, because one host often has a whole /64.
func Key(a netip.Addr) netip.Addr {
	a = a.Unmap().WithZone("")
	if !a.Is6() {
		return a
	}
	return netip.PrefixFrom(a, 64).Masked().Addr()
}
