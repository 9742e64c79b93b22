package wait

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// IdleStep is the step with which a replica always watches its clock, so a further watcher with this step costs nothing.
	IdleStep = 200 * time.Millisecond
	// slack is how late the clock's timer may fire on a machine that is not starved.
	slack = 10 * time.Millisecond
)

// Clock measures the time in which this process runs. Use it for every silence or timeout that is held against someone else.
//
// A process that is stopped, throttled or swapped out finds an ordinary deadline expired before it has read the answer, or even sent
// the request. So the clock keeps one timer, and does not advance while that timer is overdue. Whoever measures calls
// [Clock.Watch] with the most that a pause may cost, and the timer fires at the shortest such step. A pause of any length then
// counts as one step at most, while a process that runs at all still reaches every timeout. A clock that is not watched has no timer.
//
// A replica has one Clock, which its contexts carry. The zero value is ready to use, and safe for concurrent use.
type Clock struct {
	// Source replaces time.Now. A test makes it jump or stand still to simulate a pause.
	Source func() time.Time

	// origin is the instant from which the timer and [Poll] count their intervals, so that they wake up together.
	origin atomic.Pointer[time.Time]

	mu        sync.Mutex
	start     time.Time
	paused    time.Duration
	watchers  map[time.Duration]int // by step
	step      time.Duration         // the shortest one, or 0
	timer     *time.Timer
	due       time.Time
	listeners []func(time.Duration)
}

type clockKey struct{}

// In returns a context that carries the clock.
func (c *Clock) In(ctx context.Context) context.Context {
	c.origin.CompareAndSwap(nil, new(time.Now()))
	return context.WithValue(ctx, clockKey{}, c)
}

// ClockOf returns the context's clock, or a new one if it has none.
func ClockOf(ctx context.Context) *Clock {
	if c, ok := ctx.Value(clockKey{}).(*Clock); ok {
		return c
	}
	return new(Clock)
}

// Now returns how long the process has run since the clock's first use.
func (c *Clock) Now() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.read().Sub(c.start) - c.paused
}

// Paused returns for how long the process has been paused in total.
func (c *Clock) Paused() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.read()
	return c.paused
}

// OnPause has the clock call f with the length of each pause when it ends. f must not block, or use the clock.
func (c *Clock) OnPause(f func(length time.Duration)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.listeners = append(c.listeners, f)
}

// Watch limits what a pause counts to step, until stop is called. A divisor or a multiple of 100 ms shares its wake-ups with [Poll].
func (c *Clock) Watch(step time.Duration) (stop func()) {
	step = max(step, slack)
	c.addWatcher(step, 1)
	return func() { c.addWatcher(step, -1) }
}

func (c *Clock) addWatcher(step time.Duration, n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.read()
	c.watchers[step] += n
	if c.watchers[step] == 0 {
		delete(c.watchers, step)
	}
	var shortest time.Duration
	for s := range c.watchers {
		if shortest == 0 || s < shortest {
			shortest = s
		}
	}
	if shortest != c.step {
		c.step = shortest
		c.setTimer(now)
	}
}

// read returns the real time, after it has accounted for a timer that is due. The caller holds the lock.
func (c *Clock) read() time.Time {
	now := time.Now()
	if c.Source != nil {
		now = c.Source()
	}
	if c.start.IsZero() {
		c.start = now
		c.watchers = map[time.Duration]int{}
	}
	if c.step == 0 || now.Before(c.due) {
		return now
	}
	if late := now.Sub(c.due); late > slack {
		c.paused += late
		for _, f := range c.listeners {
			f(late)
		}
	}
	c.setTimer(now)
	return now
}

func (c *Clock) setTimer(now time.Time) {
	if c.timer != nil {
		c.timer.Stop()
	}
	if c.step > 0 {
		next := c.UntilPoll(c.step)
		c.due = now.Add(next)
		c.timer = time.AfterFunc(next, func() { c.Now() })
	}
}

// WithRunningTimeout returns a context that is canceled with a cause once the context's [Clock] has advanced by d. It has no
// deadline. A pause uses up a tenth of d at most.
func WithRunningTimeout(ctx context.Context, d time.Duration, cause error) (context.Context, context.CancelFunc) {
	clock := ClockOf(ctx)
	stop := sync.OnceFunc(clock.Watch(d / 10))
	end := clock.Now() + d
	ctx, cancel := context.WithCancelCause(ctx)
	var timer *time.Timer
	timer = time.AfterFunc(math.MaxInt64, func() { // it is set below, when the variable has its value
		if left := end - clock.Now(); left > 0 && ctx.Err() == nil {
			timer.Reset(left)
			return
		}
		cancel(cause)
		stop()
	})
	timer.Reset(d)
	return ctx, func() {
		cancel(nil)
		timer.Stop()
		stop()
	}
}
