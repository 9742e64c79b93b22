package port

import (
	"net/netip"
	"sync"
)

// reserveAddresses is the minimum number of recent addresses that a reserve remembers.
const reserveAddresses = 4096

// reserve holds extra handshake slots for the addresses of replicas and operators, so that thousands of machines that
// connect at once cannot lock them out.
type reserve struct {
	slots *limiter

	mu           sync.Mutex
	newer, older map[netip.Addr]bool // the allowed addresses; when newer is full, it replaces older
}

func newReserve(slots int) *reserve {
	return &reserve{slots: newLimiter(slots, max(slots/8, 1)), newer: map[netip.Addr]bool{}} // one address may use an eighth
}

// allow remembers an address from which a client has shown a valid certificate.
func (r *reserve) allow(a netip.Addr) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.newer) >= reserveAddresses {
		r.older, r.newer = r.newer, map[netip.Addr]bool{}
	}
	r.newer[a] = true
}

func (r *reserve) allows(a netip.Addr) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.newer[a] || r.older[a]
}

// take is like [limiter.take], but refuses an address that was never allowed.
func (r *reserve) take(a netip.Addr) bool { return r.allows(a) && r.slots.take(a) }
