package dns

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/locality"
)

// A call to a region that has just died fails, and a plain client does not retry it. A lookup that is late does not fail. So an
// answer that names a region in doubt waits until the region has answered, or its traffic has taken a detour.
//
// No answer waits that has only the client's own region or the replica's, or for which no other region has an endpoint.
// Nor does one wait that is unlikely to change meanwhile.

const (
	// maxWait is below the 2 s after which CoreDNS gives up on a query.
	maxWait = 1500 * time.Millisecond
	// maxWaiting limits the queries that wait. Further ones get their answer at once.
	maxWaiting = 10_000
)

// Region is the watch of another region. Both methods are called for each query whose answer names the region.
type Region interface {
	// Use notes that a client is sent to a service's endpoints there.
	Use(catalog.ServiceName)
	// Doubt returns nil unless the region is in doubt and the service may soon leave it, and otherwise a channel that is closed when
	// the doubt ends.
	Doubt(service catalog.ServiceName, takesDetours bool) <-chan struct{}
}

// watchedRegion is a region that an answer may have to wait for.
type watchedRegion struct {
	name string
	Region
	takesDetours bool
}

func watchedRegions(watch func(string) Region, res *locality.Resolution) (watched []watchedRegion) {
	if watch == nil {
		return nil
	}
	for _, name := range res.RemoteRegions() {
		watched = append(watched, watchedRegion{name, watch(name), res.TakesDetours()})
	}
	return watched
}

// waiting holds the queries that wait.
type waiting struct {
	count    atomic.Int32
	routines sync.WaitGroup
	// changed holds a channel that is closed when the prepared answers next change.
	changed atomic.Pointer[chan struct{}]
}

// wakeAll lets the waiting queries try again.
func (q *waiting) wakeAll() {
	if old := q.changed.Swap(new(make(chan struct{}))); old != nil {
		close(*old)
	}
}

// mustWait tells the watches which regions the picked addresses are in, and sets w.doubt if the answer has to wait for one.
func (w *worker) mustWait(service catalog.ServiceName, t *table) bool {
	for _, region := range t.watched {
		isThere := func(source *localityRecords) bool { return source.at.Region == region.name }
		if !slices.ContainsFunc(w.picks.sources[:w.picks.sourceCount], isThere) {
			continue
		}
		region.Use(service)
		if doubt := region.Doubt(service, region.takesDetours); doubt != nil && !w.impatient && w.s.waiting.count.Load() < maxWaiting {
			w.doubt = doubt
		}
	}
	return w.doubt != nil
}

// await calls answer with a worker of its own until the answer no longer has to wait, and returns that. It returns nil if ctx ends.
func (s *Server) await(ctx context.Context, answer func(*worker) []byte) []byte {
	deadline := time.NewTimer(maxWait)
	defer deadline.Stop()
	w := s.newWorker(s.sharedStats)
	for {
		changed := *s.waiting.changed.Load()
		response := answer(w)
		if w.doubt == nil {
			return response
		}
		select {
		case <-ctx.Done():
		case <-w.doubt:
		case <-changed:
		case <-deadline.C:
			w.impatient = true
		}
		if ctx.Err() != nil {
			return nil
		}
	}
}

// answerLater answers a packet for which [worker.answer] has set w.doubt, in a goroutine of routines. The query counts as waiting until
// it is sent, so that maxWaiting also limits those of a client that does not read.
func (s *Server) answerLater(ctx context.Context, routines *sync.WaitGroup, packet []byte, p peer, send func(response []byte)) {
	packet = slices.Clone(packet)
	s.waiting.count.Add(1)
	routines.Go(func() {
		defer s.waiting.count.Add(-1)
		if response := s.await(ctx, func(w *worker) []byte { return w.answer(packet, p, nil) }); len(response) > 0 {
			send(response)
		}
	})
}
