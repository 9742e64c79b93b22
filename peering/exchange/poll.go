package exchange

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"sync"

	"google.golang.org/grpc"

	"github.com/federator/federator/catalog"
)

// Members lists the replicas of the federation, as [membership.Members] does.
type Members interface {
	Siblings() []catalog.Replica
	Others() []string
	Of(region string) []catalog.Replica
}

// Dial opens a dedicated connection, as [membership.Peers.Dial] does. Polling a replica that is down would keep the shared
// connection in backoff, and so delay other calls after the replica returns.
type Dial func(context.Context, catalog.Replica) (grpc.ClientConnInterface, io.Closer, error)

// Poll connects to each of some replicas in turn, beginning with a random one. poll keeps asking on that connection until a
// request fails. failed gets each error, and one if there is no replica.
func Poll(ctx context.Context, dial Dial, replicas []catalog.Replica, poll func(grpc.ClientConnInterface) error, failed func(error)) {
	if len(replicas) == 0 {
		failed(errors.New("no address is known"))
		return
	}
	first := rand.IntN(len(replicas))
	for _, replica := range slices.Concat(replicas[first:], replicas[:first]) {
		if ctx.Err() != nil {
			return
		}
		conn, closer, err := dial(ctx, replica)
		if err == nil {
			err = poll(conn)
			_ = closer.Close() // it has failed already
		}
		failed(err)
	}
}

// Pollers runs one goroutine for each source. The zero value has none.
type Pollers struct {
	stops   map[Source]context.CancelFunc
	running sync.WaitGroup
}

// Keep stops the goroutines of all other sources, and starts poll for each of these that has none.
func (p *Pollers) Keep(ctx context.Context, sources []Source, poll func(context.Context, Source)) {
	if p.stops == nil {
		p.stops = map[Source]context.CancelFunc{}
	}
	for source, stop := range p.stops {
		if !slices.Contains(sources, source) {
			stop()
			delete(p.stops, source)
		}
	}
	for _, source := range sources {
		if p.stops[source] == nil {
			polling, stop := context.WithCancel(ctx)
			p.stops[source] = stop
			p.running.Go(func() { poll(polling, source) })
		}
	}
}

// Wait returns when all goroutines have ended, which they do when the context of [Pollers.Keep] ends.
func (p *Pollers) Wait() { p.running.Wait() }
