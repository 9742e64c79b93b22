package catalog

import (
	"maps"
	"slices"
	"sync"

	"github.com/federator/federator/internal/wait"
)

const (
	// maxNoted is how many changed services a watch lists before it reports "all". In a large catalog
	// it lists up to half of the services, so that a reader's work stays in proportion to the change.
	maxNoted = 4096
	// smallMap is the size up to which a map is reused. A map never shrinks, and a loop over it takes
	// time in proportion to its largest size.
	smallMap = 8
)

// Changes says what changed since the watch was last read.
type Changes struct {
	// All is set when too much changed to list.
	All bool
	// Conditions is set when anything besides the services changed.
	Conditions bool
	Services   []ServiceName
}

// Watch accumulates the changes of a [Catalog] until its reader takes them. A slow reader misses nothing and blocks no writer.
type Watch struct {
	c       *Catalog
	ready   chan struct{}
	mu      sync.Mutex
	pending map[ServiceName]struct{}
	all     bool
	cond    bool
}

// Watch returns a new watch that at first reports everything as changed.
func (c *Catalog) Watch() *Watch {
	w := &Watch{c: c, ready: make(chan struct{}, 1), pending: map[ServiceName]struct{}{}, all: true, cond: true}
	w.ready <- struct{}{}
	c.mu.Lock()
	c.watches[w] = struct{}{}
	c.mu.Unlock()
	return w
}

// Changed is readable when there is something to take.
func (w *Watch) Changed() <-chan struct{} { return w.ready }

// Take returns what changed since the last call and forgets it.
func (w *Watch) Take() Changes {
	w.mu.Lock()
	defer w.mu.Unlock()
	ch := Changes{All: w.all, Conditions: w.cond}
	ch.Services = slices.AppendSeq(ch.Services, maps.Keys(w.pending))
	w.all, w.cond = false, false
	w.forgetServices()
	return ch
}

func (w *Watch) forgetServices() {
	if len(w.pending) > smallMap {
		w.pending = map[ServiceName]struct{}{}
	}
	clear(w.pending)
}

// Close ends the watch.
func (w *Watch) Close() {
	w.c.mu.Lock()
	delete(w.c.watches, w)
	w.c.mu.Unlock()
}

// note adds a change and wakes the reader. With more than limit pending services, it drops their names and reports All.
func (w *Watch) note(d *dirty, limit int) {
	w.mu.Lock()
	w.cond = w.cond || d.conditions
	if len(d.services) <= limit {
		maps.Copy(w.pending, d.services)
	}
	if len(d.services) > limit || len(w.pending) > limit {
		w.all = true
		w.forgetServices()
	}
	w.mu.Unlock()
	wait.Wake(w.ready)
}
