package selfcheck

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/tap"
)

const (
	// callsPerTurn is how many calls start before all other work has had a turn.
	callsPerTurn = 4
	// maxArriving is how many admitted calls may wait for their goroutines to run, before the readers of connections yield.
	maxArriving = 32
	// As many calls may wait as have started in the last pacePeriod, and at least minWaiting.
	pacePeriod = time.Second
	minWaiting = 64
	// Before the first period has ended, the pace is estimated once calls have waited for firstEstimate. That is too short to tell
	// an overload from a pause, so the minimum is higher.
	firstEstimate     = 200 * time.Millisecond
	minWaitingAtFirst = 256
	maxWait           = 3 * time.Second
)

var errOverloaded = status.Error(codes.Unavailable, "the replica is overloaded; try again later, or try another replica")

// CallQueue keeps a flood of expensive gRPC calls from delaying a replica's other work, such as its heartbeats.
//
// Go has no priorities, so a heartbeat would wait behind every call that has arrived. Each call therefore lets the other goroutines
// run before it starts, and only a few do so at a time. That takes no time while there is spare CPU. The queue does not limit the
// calls in progress, because those may be waiting for Raft or Kubernetes, or be streams that never end.
type CallQueue struct {
	methods []string
	turns   chan struct{}
	// arriving estimates the calls that were admitted, but whose goroutines have not run yet. Some end without entering the queue,
	// so each period resets it.
	arriving atomic.Int32

	mu      sync.Mutex
	waiting int
	// started counts the calls since periodStart. The queue has not been empty in that time.
	started     int
	periodStart time.Time
	// limit is how many calls may wait. It is 0 until calls have been waiting for a whole period.
	limit       int
	lastRefusal time.Time
}

// NewCallQueue returns a queue for the calls of some methods, which are given by their full names.
func NewCallQueue(methods ...string) *CallQueue {
	return &CallQueue{methods: methods, turns: make(chan struct{}, callsPerTurn)}
}

// ServerOptions returns the options that make a server's calls pass through the queue.
func (q *CallQueue) ServerOptions() []grpc.ServerOption {
	unary := func(ctx context.Context, request any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
		if err := q.awaitTurn(ctx, info.FullMethod); err != nil {
			return nil, err
		}
		return handle(ctx, request)
	}
	stream := func(server any, s grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
		if err := q.awaitTurn(s.Context(), info.FullMethod); err != nil {
			return err
		}
		return handle(server, s)
	}
	return []grpc.ServerOption{grpc.InTapHandle(q.refuseIfFull), grpc.ChainUnaryInterceptor(unary), grpc.ChainStreamInterceptor(stream)}
}

// Overloaded reports whether the queue has refused a call within some time.
func (q *CallQueue) Overloaded(within time.Duration) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return time.Since(q.lastRefusal) < within
}

// refuseIfFull runs before gRPC starts a goroutine or decodes the request, which makes a refusal cheap.
func (q *CallQueue) refuseIfFull(ctx context.Context, call *tap.Info) (context.Context, error) {
	if !slices.Contains(q.methods, call.FullMethodName) {
		return ctx, nil
	}
	if q.isFull() {
		return ctx, q.refuse()
	}
	// A connection's reader would otherwise admit its whole backlog before any of those calls has entered the queue.
	if q.arriving.Add(1) > maxArriving {
		runtime.Gosched()
	}
	return ctx, nil
}

func (q *CallQueue) isFull() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.waiting == 0 {
		return false
	}
	elapsed := time.Since(q.periodStart)
	if elapsed >= pacePeriod {
		q.startPeriod(max(q.pace(elapsed), minWaiting))
	}
	if q.limit == 0 {
		// Admitting a call costs more than refusing it. A whole period of that could take all CPU, and stop the heartbeats.
		return elapsed >= firstEstimate && q.waiting >= max(q.pace(elapsed), minWaitingAtFirst)
	}
	return q.waiting >= q.limit
}

// pace returns how many calls start in a pacePeriod. It requires the lock.
func (q *CallQueue) pace(elapsed time.Duration) int {
	return int(time.Duration(q.started) * pacePeriod / elapsed)
}

// startPeriod requires the lock.
func (q *CallQueue) startPeriod(limit int) {
	q.limit = limit
	q.started = 0
	q.arriving.Store(0)
	q.periodStart = time.Now()
}

func (q *CallQueue) refuse() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.lastRefusal = time.Now()
	return errOverloaded
}

// awaitTurn waits until a call may start.
func (q *CallQueue) awaitTurn(ctx context.Context, method string) error {
	if !slices.Contains(q.methods, method) {
		return nil
	}
	q.enter()
	defer q.leave()
	select {
	case q.turns <- struct{}{}:
		runtime.Gosched()
		<-q.turns
		q.countStart()
		return nil
	case <-time.After(maxWait):
		return q.refuse()
	case <-ctx.Done():
		return status.FromContextError(ctx.Err()).Err()
	}
}

func (q *CallQueue) countStart() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.started++
}

func (q *CallQueue) enter() {
	if q.arriving.Add(-1) < 0 { // the call was admitted in an earlier period
		q.arriving.Store(0)
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.waiting == 0 {
		q.startPeriod(0)
	}
	q.waiting++
}

func (q *CallQueue) leave() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting--
}
