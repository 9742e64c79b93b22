package wait

import (
	"context"
	"time"
)

// timeoutSteps is how many timers make up one timeout.
const timeoutSteps = 10

// WithRunningTimeout returns a context that is canceled with a cause once this process has been running for d. It has no deadline.
//
// Use it where a timeout is held against someone else. A process that is throttled or stopped finds an ordinary deadline
// expired before it has read the answer, or even sent the request. Here each timer starts when the process has noticed the
// previous one, so a pause of any length uses up one step at most. A process that runs at all still times out.
func WithRunningTimeout(ctx context.Context, d time.Duration, cause error) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		for range timeoutSteps {
			if !For(ctx, d/timeoutSteps) {
				return
			}
		}
		cancel(cause)
	}()
	return ctx, func() { cancel(nil) }
}
