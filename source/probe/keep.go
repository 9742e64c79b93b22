package probe

import (
	"container/heap"
	"context"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
)

// A check finds a dead program only at its next turn. But when a program ends, the kernel closes its connections at once. So the
// connection of an HTTP or gRPC check that has passed stays open until the next check. If the server closes it, the next check runs
// early, on a new connection. The closing is only a hint, because servers close idle connections too.
//
// But a kept connection occupies the only worker of a simple HTTP server, and all of its clients would wait. So the server must first
// answer a second request while the connection is open. It must do so again after it may have been replaced, which a failure or a closed
// connection shows. gRPC needs no such trial, because HTTP/2 servers are concurrent.

const (
	// maxKept limits the connections that stay open.
	maxKept = 500
	// hintDelay lets an ending program close its listening socket too.
	hintDelay = 5 * time.Millisecond
	// trialTime is how long a server with one worker is blocked by a trial, in addition to twice the time of its check.
	trialTime = 200 * time.Millisecond
	// retrialAfter is when a server that has failed a trial gets another, because it may only have been slow.
	retrialAfter = 10 * time.Minute
)

// keptConnection waits until the server closes a connection or ctx ends, and then closes it. It reports whether the server did.
type keptConnection func(ctx context.Context) (closedByServer bool)

// keeperKey is the key of a func(keptConnection) in the context of a probe. If there is one, the probe may leave its connection to it.
type keeperKey struct{}

func keeperOf(ctx context.Context) func(keptConnection) {
	keeper, _ := ctx.Value(keeperKey{}).(func(keptConnection))
	return keeper
}

// probe makes one probe of a target, and passes on the result. It then watches the connection, if the probe has left it open.
func (p *Prober) probe(ctx context.Context, t *probed) {
	var kept keptConnection
	probeCtx := ctx
	failedTrial := t.failedTrial.Load()
	if p.kept.Add(1) <= maxKept && (failedTrial == nil || time.Since(*failedTrial) >= retrialAfter) {
		probeCtx = context.WithValue(ctx, keeperKey{}, func(c keptConnection) { kept = c })
	}
	defer p.kept.Add(-1)
	started := time.Now()
	err := p.opt.Once(probeCtx, t.Target)
	patience := trialTime + 2*time.Since(started)
	p.results <- result{t, started, err, IsInconclusive(err)}
	if kept == nil {
		t.isConcurrent.Store(false)
		return
	}
	var trial sync.WaitGroup
	defer trial.Wait()
	keepCtx, release := context.WithDeadline(ctx, started.Add(t.Check.Interval*11/10)) // the longest interval with jitter
	defer release()
	if t.Check.Asks() == catalog.CheckHTTP && !t.isConcurrent.Load() {
		trial.Go(func() {
			// The request is not cancelled when the patience ends, so the server gets no broken connection.
			defer time.AfterFunc(patience, release).Stop()
			err := p.opt.Once(ctx, t.Target)
			switch {
			case keepCtx.Err() != nil && HasConnected(err):
				t.failedTrial.Store(new(time.Now()))
			case err == nil:
				t.isConcurrent.Store(true)
			default:
				release()
			}
			if err != nil {
				p.hurry(t)
			}
		})
	}
	if kept(keepCtx) && wait.For(keepCtx, hintDelay) {
		t.isConcurrent.Store(false)
		p.hurry(t)
	}
}

// hurry makes a target's next probe due now, at most once in an interval.
func (p *Prober) hurry(t *probed) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now := time.Now(); !t.dead && !t.due.IsZero() && now.Sub(t.hurried) >= t.Check.Interval {
		t.due, t.hurried = now, now
		t.isEarly = true
		heap.Fix(&p.queue, t.index)
		wait.Wake(p.wake)
	}
}
