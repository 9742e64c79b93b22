//go:build e2e && linux

package clusters

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/test/controlplane"
	"github.com/federator/federator/test/support/must"
)

// steadyClient has a pod call a URL at a fixed rate, with a lookup and a new connection each time, and without retries.
type steadyClient struct {
	name, address, url string
	interval           time.Duration // 0 means 200 ms
	stop               func()

	mu    sync.Mutex
	calls []*steadyCall // in the order in which they have begun
}

type steadyCall struct {
	began time.Time
	ended bool
	err   error
}

func (c *steadyClient) start(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	c.stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(c.stop)
	running.Go(func() {
		for wait.For(ctx, cmp.Or(c.interval, 2*callInterval)) {
			call := &steadyCall{began: time.Now()}
			c.mu.Lock()
			c.calls = append(c.calls, call)
			c.mu.Unlock()
			running.Go(func() {
				_, err := controlplane.Fetch(context.WithoutCancel(ctx), c.address, c.url)
				c.mu.Lock()
				defer c.mu.Unlock()
				call.ended = true
				call.err = err
			})
		}
	})
}

// expectAnswers makes a call of its own, and returns an error unless a pod whose name has the prefix answers.
func (c *steadyClient) expectAnswers(ctx context.Context, prefix string) error {
	pod, err := controlplane.Fetch(ctx, c.address, c.url)
	if err == nil && !strings.HasPrefix(pod, prefix) {
		err = fmt.Errorf("%s has answered", pod)
	}
	return err
}

// calledUntil returns an error until the calls up to a time have ended, and a later one too.
func (c *steadyClient) calledUntil(end time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, call := range c.calls {
		if !call.ended {
			break
		}
		if call.began.After(end) {
			return nil
		}
	}
	return errors.New("calls are still in progress")
}

func (c *steadyClient) awaitCalls(t *testing.T, until time.Time) {
	t.Helper()
	must.OK(t, controlplane.Until(t.Context(), time.Minute, "calls", func(context.Context) error { return c.calledUntil(until) }))
}

// take forgets the calls before the oldest one in progress, and returns their number and the failed ones.
func (c *steadyClient) take() (count int, failed []*steadyCall) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for ; count < len(c.calls) && c.calls[count].ended; count++ {
		if c.calls[count].err != nil {
			failed = append(failed, c.calls[count])
		}
	}
	c.calls = c.calls[count:]
	return count, failed
}

// expectNoFailures takes the calls up to a time, and reports those that have failed. during says what has happened meanwhile.
func (c *steadyClient) expectNoFailures(t *testing.T, until time.Time, during string) {
	t.Helper()
	c.awaitCalls(t, until)
	calls, failed := c.take()
	t.Logf("%s: %d of %d calls of the %s failed", during, len(failed), calls, c.name)
	if len(failed) > 0 {
		t.Errorf("%s: calls of the %s failed from %s to %s; the first: %v", during, c.name,
			failed[0].began.Format(time.TimeOnly), failed[len(failed)-1].began.Format(time.TimeOnly), failed[0].err)
	}
}
