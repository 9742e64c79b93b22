package publicdns

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/ingress"
	"github.com/federator/federator/internal/wait"
)

const lookupInterval, lookupTimeout = 10 * time.Second, 2 * time.Second

// balancers has the addresses of the load balancers that have a host name, as those of AWS do.
type balancers struct {
	lookup func(ctx context.Context, host string) ([]netip.Addr, error)

	mu        sync.Mutex
	addresses map[string][]netip.Addr // replaced, and never changed
}

// run looks the names up until ctx ends. It has its own goroutine, so that a slow resolver delays no health check.
func (b *balancers) run(ctx context.Context, directory ingress.Directory) {
	var names []string
	var last time.Time
	for wait.Poll(ctx, time.Second) {
		next := balancerNames(directory.Gateways())
		if !slices.Equal(names, next) || time.Since(last) >= lookupInterval {
			names = next
			last = time.Now()
			b.refresh(ctx, names)
		}
	}
}

func balancerNames(gateways []*ingress.Gateway) (names []string) {
	for _, g := range gateways {
		for _, address := range g.Addresses {
			if _, err := netip.ParseAddr(address); err != nil {
				names = append(names, address)
			}
		}
	}
	return names
}

// refresh looks up each name. One that fails keeps its last addresses.
func (b *balancers) refresh(ctx context.Context, names []string) {
	before := b.current()
	next := map[string][]netip.Addr{}
	for _, name := range names {
		limited, cancel := context.WithTimeout(ctx, lookupTimeout)
		addresses, err := b.lookup(limited, name)
		cancel()
		next[name] = before[name]
		if err == nil && len(addresses) > 0 {
			next[name] = slices.SortedFunc(slices.Values(addresses), netip.Addr.Compare)
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.addresses = next
}

func (b *balancers) current() map[string][]netip.Addr {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.addresses
}

func sameAddresses(a, b map[string][]netip.Addr) bool {
	return maps.EqualFunc(a, b, slices.Equal[[]netip.Addr])
}
