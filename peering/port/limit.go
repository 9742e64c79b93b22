package port

import (
	"net"
	"net/netip"
	"sync"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/peering/throttle"
)

// limiter limits the number of open connections, in total and for each remote address.
type limiter struct {
	mu        sync.Mutex
	max, each int
	total     int
	by        map[netip.Addr]int
	// freed is signaled when a slot is released.
	freed chan struct{}
}

func newLimiter(limit, each int) *limiter {
	return &limiter{max: limit, each: each, by: map[netip.Addr]int{}, freed: make(chan struct{}, 1)}
}

// take counts a connection from the address, or reports that the limit is reached.
func (l *limiter) take(a netip.Addr) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.total >= l.max || l.by[a] >= l.each {
		return false
	}
	l.total++
	l.by[a]++
	return true
}

func (l *limiter) give(a netip.Addr) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.total--
	if l.by[a]--; l.by[a] <= 0 {
		delete(l.by, a)
	}
	wait.Wake(l.freed)
}

// isUsedUpBy reports whether an address has reached its own limit.
func (l *limiter) isUsedUpBy(a netip.Addr) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.by[a] >= l.each
}

// remote returns the address by which limits are counted.
func remote(a net.Addr) netip.Addr {
	ap, err := netip.ParseAddrPort(a.String())
	if err != nil {
		return netip.Addr{}
	}
	return throttle.Key(ap.Addr())
}
