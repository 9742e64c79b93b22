package probe

import (
	"context"
	"sync"
	"time"

	"github.com/federator/federator/internal/wait"
)

// Round probes all targets at once, and returns their results. Pauses of this process extend the timeout.
func Round[T comparable, R any](ctx context.Context, timeout time.Duration, targets []T, once func(context.Context, T) R) map[T]R {
	if len(targets) == 0 {
		return nil
	}
	ctx, cancel := wait.WithRunningTimeout(ctx, timeout, context.DeadlineExceeded)
	defer cancel()
	results := make(map[T]R, len(targets))
	var mu sync.Mutex
	var probes sync.WaitGroup
	for _, t := range targets {
		probes.Go(func() {
			r := once(ctx, t)
			mu.Lock()
			defer mu.Unlock()
			results[t] = r
		})
	}
	probes.Wait()
	return results
}
