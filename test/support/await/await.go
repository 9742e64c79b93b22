// Package await is how tests wait: it polls a condition until it holds, and reports what was last seen if it never does.
//
// It uses the clock of package time, so it also works in a bubble of testing/synctest.
package await

import (
	"context"
	"errors"
	"testing"
	"time"
)

// Until ends the test unless try succeeds within the limit. what completes "waiting for".
func Until(tb testing.TB, limit time.Duration, what string, try func() error) {
	tb.Helper()
	// Not the test's context, which has ended when a cleanup waits.
	if err := Poll(context.Background(), limit, try); err != nil {
		tb.Fatalf("waiting %v for %s: %v", limit, what, err)
	}
}

var errFalse = errors.New("the condition is false")

// True is [Until] for a condition that has nothing to say about its failure.
func True(tb testing.TB, limit time.Duration, what string, holds func() bool) {
	tb.Helper()
	Until(tb, limit, what, func() error {
		if !holds() {
			return errFalse
		}
		return nil
	})
}

// Poll calls try until it succeeds, the limit has passed or ctx ends, and returns its last error. It may be called from
// any goroutine.
func Poll(ctx context.Context, limit time.Duration, try func() error) error {
	began := time.Now()
	for {
		tried := time.Now()
		err := try()
		waited := time.Since(began)
		if err == nil || waited >= limit {
			return err
		}
		select {
		case <-ctx.Done():
			return errors.Join(err, ctx.Err())
		case <-time.After(min(pause(waited, time.Since(tried)), limit-waited)):
		}
	}
}

// pause returns the time between two tries. It grows with the time waited, so that a short wait ends promptly and a long
// one is cheap. It also grows with the duration of a try: one that runs a command takes 40 ms of a CPU, and a few such
// waits would leave none to the programs under test.
func pause(waited, lastTry time.Duration) time.Duration {
	base := min(max(waited/20, time.Millisecond), 20*time.Millisecond)
	return base + min(6*lastTry, waited, 300*time.Millisecond)
}
