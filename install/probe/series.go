package probe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/federator/federator/internal/wait"
)

// One success proves little, because each connection and each query may take another gateway, node or DNS pod. So the first
// success of an action is followed by a series of attempts, all of which must succeed. A path that loses a tenth of its
// connections passes one series in 68.
const (
	seriesLength, seriesConcurrency = 40, 8
	// settleTime is the pause before the second and last series. The first may fail because not every gateway, node or DNS
	// pod knows the new Service yet.
	settleTime = 5 * time.Second
)

// series makes all attempts, and counts those that fail. If they fail by timing out, it ends early, within the time of a step.
func series(attempt func() error) error {
	var (
		mu           sync.Mutex
		made, failed int
		first        error
		all          errgroup.Group
	)
	all.SetLimit(seriesConcurrency)
	began := time.Now()
	for range seriesLength {
		all.Go(func() error {
			mu.Lock()
			enough := failed > 0 && time.Since(began) > attemptTimeout
			mu.Unlock()
			if enough {
				return nil
			}
			err := attempt()
			mu.Lock()
			defer mu.Unlock()
			made++
			if err != nil {
				failed++
			}
			first = cmp.Or(first, err)
			return nil
		})
	}
	_ = all.Wait() // the attempts return no error
	if first != nil {
		return fmt.Errorf("%d of %d attempts failed, although an earlier one succeeded: %w", failed, made, first)
	}
	return nil
}

// verify waits until a pod succeeds with an action, and then requires a series of it to succeed. ask runs [Try] in that pod.
func verify(ctx context.Context, action string, ask func(action string) error) error {
	if err := retry(ctx, func() error { return ask(action) }); err != nil {
		return err
	}
	first := ask(action + repeatedly)
	if _, final := errors.AsType[permanent](first); first == nil || final || !wait.For(ctx, settleTime) {
		return first
	}
	second := ask(action + repeatedly)
	if second != nil && ctx.Err() != nil { // it was cut short
		return first
	}
	return second
}
