package ratelimit

import (
	"sync"
	"time"

	"github.com/federator/federator/internal/api/ratelimitpb"
)

const (
	// maxCounters limits the counters of a replica, at about 100 bytes each.
	maxCounters = 250_000
	// maxEvicted is how many counters are evicted at once, so that the search for them is rare.
	maxEvicted = 1024
)

type counterKey [16]byte

// counter has the requests of one window, which starts with the first of them.
type counter struct {
	key  counterKey
	used uint32
	end  time.Time
	next *counter
}

// queue has the counters of one limit. They have the same period, and so expire in order.
type queue struct {
	first, last *counter
	size        int
}

// tenant has the counters of one namespace, by their limit.
type tenant struct {
	queues map[string]*queue
	size   int
}

// counters are those that one replica owns. When there are too many, the namespace with the most loses the oldest
// of its largest limit. Clients that invent values therefore reset only the counters of the limit that they attack.
type counters struct {
	capacity int

	mu      sync.Mutex
	all     map[counterKey]*counter
	tenants map[string]*tenant
	evicted int
}

func newCounters(capacity int) *counters {
	return &counters{capacity: capacity, all: map[counterKey]*counter{}, tenants: map[string]*tenant{}}
}

// charge counts a request against all limits. If any is used up, it counts nothing, and returns how long that lasts.
// The charges are valid.
func (c *counters) charge(now time.Time, namespace string, charges []*ratelimitpb.Charge) (retryAfter time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, charge := range charges {
		c.expireLimit(now, namespace, charge.GetLimit())
		if found := c.all[counterKey(charge.GetCounter())]; found != nil && found.used >= charge.GetRequests() {
			retryAfter = max(retryAfter, found.end.Sub(now))
		}
	}
	if retryAfter > 0 {
		return retryAfter
	}
	for _, charge := range charges {
		found := c.all[counterKey(charge.GetCounter())]
		if found == nil {
			found = c.add(now, namespace, charge)
		}
		found.used++
	}
	return 0
}

func (c *counters) refund(charges []*ratelimitpb.Charge) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, charge := range charges {
		if found := c.all[counterKey(charge.GetCounter())]; found != nil && found.used > 0 {
			found.used--
		}
	}
}

func (c *counters) add(now time.Time, namespace string, charge *ratelimitpb.Charge) *counter {
	if len(c.all) >= c.capacity {
		c.evict()
	}
	t := c.tenants[namespace]
	if t == nil {
		t = &tenant{queues: map[string]*queue{}}
		c.tenants[namespace] = t
	}
	added := &counter{key: counterKey(charge.GetCounter()), end: now.Add(time.Duration(charge.GetPeriodSeconds()) * time.Second)}
	q := t.queues[charge.GetLimit()]
	if q == nil {
		q = &queue{first: added}
		t.queues[charge.GetLimit()] = q
	} else {
		q.last.next = added
	}
	q.last = added
	q.size++
	t.size++
	c.all[added.key] = added
	return added
}

// dropFirst removes the oldest counter of a limit.
func (c *counters) dropFirst(namespace, limit string) {
	t := c.tenants[namespace]
	q := t.queues[limit]
	delete(c.all, q.first.key)
	q.first = q.first.next
	q.size--
	t.size--
	if q.size == 0 {
		delete(t.queues, limit)
	}
	if t.size == 0 {
		delete(c.tenants, namespace)
	}
}

func (c *counters) expireLimit(now time.Time, namespace, limit string) {
	t := c.tenants[namespace]
	if t == nil {
		return
	}
	for q := t.queues[limit]; q != nil && q.size > 0 && !now.Before(q.first.end); {
		c.dropFirst(namespace, limit)
	}
}

// expire removes the counters whose windows have ended.
func (c *counters) expire(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for namespace, t := range c.tenants {
		for limit := range t.queues {
			c.expireLimit(now, namespace, limit)
		}
	}
}

func (c *counters) evict() {
	namespace, t := largest(c.tenants, func(t *tenant) int { return t.size })
	limit, q := largest(t.queues, func(q *queue) int { return q.size })
	n := min(maxEvicted, 1+q.size/16)
	for range n {
		c.dropFirst(namespace, limit)
	}
	c.evicted += n
}

func largest[T any](all map[string]T, size func(T) int) (name string, value T) {
	most := 0
	for key, candidate := range all {
		if n := size(candidate); n > most {
			name = key
			value = candidate
			most = n
		}
	}
	return name, value
}

// statistics returns the number of counters, and how many were evicted so far.
func (c *counters) statistics() (size, evicted int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.all), c.evicted
}
