package feature

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// maxRecent limits a [Recent]. It ignores further keys.
const maxRecent = 1000

// Recent remembers the subjects of events, such as reports of clients, for as long as check lists them.
// The zero value is empty, and safe for concurrent use.
type Recent[Key comparable] struct {
	mu    sync.Mutex
	until map[Key]time.Time
}

// Note lists a key for some time from now on.
func (r *Recent[Key]) Note(key Key, now time.Time, listFor time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.until == nil {
		r.until = map[Key]time.Time{}
	}
	_, isListed := r.until[key]
	if !isListed {
		r.dropExpired(now)
	}
	if isListed || len(r.until) < maxRecent {
		r.until[key] = now.Add(listFor)
	}
}

// Current returns the listed keys, in any order.
func (r *Recent[Key]) Current(now time.Time) []Key {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.dropExpired(now)
	return slices.Collect(maps.Keys(r.until))
}

func (r *Recent[Key]) dropExpired(now time.Time) {
	maps.DeleteFunc(r.until, func(_ Key, until time.Time) bool { return now.After(until) })
}
