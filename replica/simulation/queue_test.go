package simulation

import (
	"io"
	"os"
	"sync"
	"time"
)

// queue is the link of the simulated network. It delivers each value to one reader after its delay. Sending never blocks.
type queue[T any] struct {
	mu     sync.Mutex
	lanes  []*lane[T]
	closed bool
	wake   chan struct{}
	timer  *time.Timer
}

// lane holds the values of one delay, which therefore arrive in the order in which they were sent.
type lane[T any] struct {
	delay  time.Duration
	values []arrival[T]
}

type arrival[T any] struct {
	at    time.Time
	value T
}

func newQueue[T any]() *queue[T] { return &queue[T]{wake: make(chan struct{}, 1)} }

// send reports false if the queue is closed.
func (q *queue[T]) send(value T, delay time.Duration) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		return false
	}
	l := q.lane(delay)
	l.values = append(l.values, arrival[T]{time.Now().Add(delay), value})
	if len(l.values) == 1 { // otherwise the reader already waits for an earlier value of this lane
		q.signal()
	}
	return true
}

func (q *queue[T]) lane(delay time.Duration) *lane[T] {
	for _, l := range q.lanes {
		if l.delay == delay {
			return l
		}
	}
	q.lanes = append(q.lanes, &lane[T]{delay: delay})
	return q.lanes[len(q.lanes)-1]
}

func (q *queue[T]) signal() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// close lets the reader receive what was sent, and then io.EOF.
func (q *queue[T]) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	q.signal()
}

// receive waits for the next value. A zero deadline and a nil canceled never end the wait.
func (q *queue[T]) receive(deadline time.Time, canceled <-chan struct{}) (value T, err error) {
	for {
		value, next, err := q.poll()
		if err != errEmpty {
			return value, err
		}
		if !deadline.IsZero() && !time.Now().Before(deadline) {
			return value, os.ErrDeadlineExceeded
		}
		if next.IsZero() || !deadline.IsZero() && deadline.Before(next) {
			next = deadline
		}
		select {
		case <-q.wake:
		case <-q.after(next):
		case <-canceled:
			return value, io.ErrClosedPipe
		}
	}
}

var errEmpty = io.ErrNoProgress

// poll returns a value that has arrived, or errEmpty and the time of the next arrival, if any.
func (q *queue[T]) poll() (value T, next time.Time, err error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	for _, l := range q.lanes {
		if len(l.values) == 0 {
			continue
		}
		first := l.values[0]
		if !first.at.After(now) {
			l.values[0] = arrival[T]{}
			l.values = l.values[1:]
			return first.value, time.Time{}, nil
		}
		if next.IsZero() || first.at.Before(next) {
			next = first.at
		}
	}
	if q.closed && next.IsZero() {
		return value, next, io.EOF
	}
	return value, next, errEmpty
}

func (q *queue[T]) after(at time.Time) <-chan time.Time {
	switch {
	case at.IsZero():
		return nil
	case q.timer == nil:
		q.timer = time.NewTimer(time.Until(at))
	default:
		q.timer.Reset(time.Until(at))
	}
	return q.timer.C
}
