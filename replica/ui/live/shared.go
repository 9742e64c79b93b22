package live

import (
	"sync"
	"time"
)

// A shared value is kept for sharedFactor times as long as it took to build, within these bounds.
const (
	sharedFactor               = 100
	minSharedAge, maxSharedAge = 900 * time.Millisecond, 10 * time.Second
)

// shared is an expensive part of a view, which is built once for all streams. The zero value is ready to use.
type shared[T any] struct {
	mu      sync.Mutex
	value   T
	expires time.Time
}

// get returns the value, which the caller must not change.
func (s *shared[T]) get(build func() T) T {
	s.mu.Lock()
	defer s.mu.Unlock()
	if began := time.Now(); !began.Before(s.expires) {
		s.value = build()
		s.expires = began.Add(min(max(sharedFactor*time.Since(began), minSharedAge), maxSharedAge))
	}
	return s.value
}
