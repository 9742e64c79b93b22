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
	mu              sync.Mutex
	max, perAddress int
	total           int
	byAddress       map[netip.Addr]int
	// freed is signaled when a slot is released.
	freed chan struct{}
}

func newLimiter(limit, perAddress int) *limiter {
	return &limiter{max: limit, perAddress: perAddress, byAddress: map[netip.Addr]int{}, freed: make(chan struct{}, 1)}
}

// take counts a connection from the address, or reports that the limit is reached.
func (l *limiter) take(a netip.Addr) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.total >= l.max || l.byAddress[a] >= l.perAddress {
		return false
	}
	l.total++
	l.byAddress[a]++
	return true
}

func (l *limiter) release(a netip.Addr) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.total--
	l.byAddress[a]--
	if l.byAddress[a] <= 0 {
		delete(l.byAddress, a)
	}
	wait.Wake(l.freed)
}

func (l *limiter) inUse() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.total
}

func (l *limiter) isAtAddressLimit(a netip.Addr) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.byAddress[a] >= l.perAddress
}

// limitKey returns the IP address under which a client is counted in the per-address limits.
func limitKey(a net.Addr) netip.Addr {
	if tcp, ok := a.(*net.TCPAddr); ok {
		return throttle.Key(tcp.AddrPort().Addr())
	}
	ap, err := netip.ParseAddrPort(a.String())
	if err != nil {
		return netip.Addr{}
	}
	return throttle.Key(ap.Addr())
}
