package imports

import (
	"cmp"
	"container/heap"
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
)

const (
	// unplanned is the urgency of a service that has not been planned since it changed. Planning is
	// cheap and determines the real urgency, so these services come first.
	unplanned Urgency = -1
	// firstRetry and lastRetry bound the exponential backoff after a failed write.
	firstRetry = 50 * time.Millisecond
	lastRetry  = 30 * time.Second
)

// queue holds the services that the Writer must plan, ordered by urgency and then by age. Only one worker
// holds a service at a time.
//
// client-go's workqueue does not fit. A worker must be able to ask whether a more urgent
// service is waiting, and to put its service back with a new urgency. And a change must not end
// the backoff while the API server is down or throttling, whereas workqueue's Add always makes
// an item ready.
type queue struct {
	wake chan struct{}

	mu             sync.Mutex
	seq            uint64
	items          map[catalog.ServiceName]*item
	ready          itemHeap
	later          itemHeap      // the delayed items
	plannedCount   [Rest + 1]int // the number of ready items of each urgency
	unplannedCount int           // the number of ready items that are not planned yet
}

// item is one service in a queue. It is ready, delayed, or held by a worker.
type item struct {
	name        catalog.ServiceName
	urgency     Urgency
	seq         uint64
	due         time.Time // zero unless the item is delayed
	heap        *itemHeap // the heap that holds the item; nil while a worker has it
	index       int       // the item's index in that heap
	changed     bool      // the service changed while a worker had the item
	failures    int
	backoff     time.Duration // the last pause, without its jitter
	keepBackoff bool          // a change of the service does not end the backoff
}

// itemHeap is a heap of items, by due time, urgency and age.
type itemHeap []*item

func (h itemHeap) Len() int { return len(h) }
func (h itemHeap) Less(i, j int) bool {
	a, b := h[i], h[j]
	return cmp.Or(a.due.Compare(b.due), cmp.Compare(a.urgency, b.urgency), cmp.Compare(a.seq, b.seq)) < 0
}
func (h itemHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

func (h *itemHeap) Push(x any) {
	it := x.(*item)
	it.index = len(*h)
	*h = append(*h, it)
}

func (h *itemHeap) Pop() any {
	last := len(*h) - 1
	it := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return it
}

func newQueue() *queue {
	return &queue{wake: make(chan struct{}, 1), items: map[catalog.ServiceName]*item{}}
}

// add marks a service as changed. It ends the backoff after a rejected write, which may no
// longer be needed, but not the backoff after an outage.
func (q *queue) add(name catalog.ServiceName) {
	q.mu.Lock()
	defer q.mu.Unlock()
	it := q.items[name]
	switch {
	case it == nil:
		it = &item{name: name}
		q.items[name] = it
	case it.heap == nil: // a worker has it
		it.changed = true
		return
	case it.heap == &q.later && it.keepBackoff:
		return
	case it.heap == &q.ready && it.urgency == unplanned:
		return
	}
	q.move(it, unplanned, time.Time{})
}

// retryAll ends all backoffs. It is called when the API server recovers.
func (q *queue) retryAll() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, it := range q.items {
		it.failures, it.keepBackoff = 0, false
		if it.heap == &q.later {
			q.move(it, unplanned, time.Time{})
		}
	}
}

// move makes an item ready with an urgency, or delays it until due.
func (q *queue) move(it *item, u Urgency, due time.Time) {
	if it.heap != nil {
		heap.Remove(it.heap, it.index)
		q.count(it, -1)
	}
	q.seq++
	it.urgency, it.seq, it.due, it.heap = u, q.seq, due, &q.ready
	if !due.IsZero() {
		it.heap = &q.later
	}
	heap.Push(it.heap, it)
	q.count(it, 1)
	wait.Wake(q.wake)
}

// count adds n to the counter for a ready item.
func (q *queue) count(it *item, n int) {
	switch {
	case it.heap != &q.ready:
	case it.urgency == unplanned:
		q.unplannedCount += n
	default:
		q.plannedCount[it.urgency] += n
	}
}

// hasMoreUrgent reports whether a service that is more urgent than u is waiting. The urgency of an unplanned service is not known yet,
// so it interrupts only the least urgent work, which is Rest.
func (q *queue) hasMoreUrgent(u Urgency) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if u == Rest && q.unplannedCount > 0 {
		return true
	}
	for more := range u { // lower values are more urgent
		if q.plannedCount[more] > 0 {
			return true
		}
	}
	return false
}

// next waits for a service and hands it out, until the context ends.
func (q *queue) next(ctx context.Context) (catalog.ServiceName, Urgency, bool) {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for ctx.Err() == nil {
		name, urgency, pause, ok := q.take()
		if ok {
			return name, urgency, true
		}
		timer.Reset(pause)
		select {
		case <-ctx.Done():
		case <-q.wake:
		case <-timer.C:
		}
	}
	return catalog.ServiceName{}, 0, false
}

// take returns the next ready service, or how long to wait for one.
func (q *queue) take() (name catalog.ServiceName, u Urgency, pause time.Duration, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	for len(q.later) > 0 && !now.Before(q.later[0].due) {
		q.move(q.later[0], unplanned, time.Time{})
	}
	if len(q.ready) == 0 {
		pause = time.Hour
		if len(q.later) > 0 {
			pause = q.later[0].due.Sub(now)
		}
		return name, 0, pause, false
	}
	it := heap.Pop(&q.ready).(*item)
	q.count(it, -1)
	it.heap, it.changed = nil, false
	if len(q.ready) > 0 {
		wait.Wake(q.wake) // for the next worker
	}
	return it.name, it.urgency, 0, true
}

// finish returns a service after successful processing. If due is not zero, the service is
// planned again then.
func (q *queue) finish(name catalog.ServiceName, due time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	it := q.items[name]
	it.failures, it.keepBackoff = 0, false
	switch {
	case it.changed:
		q.move(it, unplanned, time.Time{})
	case !due.IsZero():
		q.move(it, unplanned, due)
	default:
		delete(q.items, name)
	}
}

// requeue returns a service to the queue with its known urgency.
func (q *queue) requeue(name catalog.ServiceName, u Urgency) {
	q.mu.Lock()
	defer q.mu.Unlock()
	it := q.items[name]
	if it.changed {
		u = unplanned
	}
	q.move(it, u, time.Time{})
}

// retry returns a service after a failed write, with a backoff. A change ends the backoff
// unless keepBackoff is true. It returns the number of consecutive failures.
func (q *queue) retry(name catalog.ServiceName, keepBackoff bool) int {
	q.mu.Lock()
	defer q.mu.Unlock()
	it := q.items[name]
	if it.failures == 0 {
		it.backoff = 0
	}
	it.backoff = wait.Backoff(it.backoff, firstRetry, lastRetry)
	pause := it.backoff*3/4 + rand.N(it.backoff/2) // the jitter spreads out the retries of services that failed together
	it.failures++
	it.keepBackoff = keepBackoff
	due := time.Time{}
	if keepBackoff || !it.changed {
		due = time.Now().Add(pause)
	}
	q.move(it, unplanned, due)
	return it.failures
}

// depth counts the waiting services whose urgency is known, by urgency.
func (q *queue) depth() [Rest + 1]int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.plannedCount
}
