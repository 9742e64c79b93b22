package loadreport

import (
	"context"
	"sync"
	"time"
)

// While a source has no reports, a replica asks it with a long deadline. The source then holds the
// request until reports arrive, so an idle federation exchanges few messages and still learns of
// the first report at once.
const (
	holdFor     = 25 * time.Second
	holdTimeout = holdFor + requestTimeout
)

// arrivals wakes the requests that wait for reports. The zero value is ready to use.
type arrivals struct {
	mu      sync.Mutex
	waiting chan struct{}
}

// next returns a channel that closes when the next report arrives.
func (a *arrivals) next() <-chan struct{} {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.waiting == nil {
		a.waiting = make(chan struct{})
	}
	return a.waiting
}

func (a *arrivals) announce() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.waiting != nil {
		close(a.waiting)
		a.waiting = nil
	}
}

// mayHold reports whether a request's deadline allows holding it.
func mayHold(ctx context.Context) bool {
	deadline, limited := ctx.Deadline()
	return limited && time.Until(deadline) > holdFor
}

// hold waits for an arrival, but at most for holdFor, and never delays a shutdown.
func (x *Service) hold(ctx context.Context, arrived <-chan struct{}) {
	select {
	case <-arrived:
	case <-time.After(holdFor):
	case <-x.stopped:
	case <-ctx.Done():
	}
}
