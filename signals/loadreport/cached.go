package loadreport

import (
	"sync"
	"time"
)

// cached lets all readers of a moment share one computed value. The zero value is ready to use.
type cached[T any] struct {
	mu    sync.Mutex
	value T
	at    time.Time
}

func (c *cached[T]) get(reuseFor time.Duration, compute func() T) T {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.at) > reuseFor {
		c.at = time.Now()
		c.value = compute()
	}
	return c.value
}
