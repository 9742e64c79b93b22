package dns

import (
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/locality"
	"github.com/federator/federator/locality/follow/completeness"
)

// This file keeps the server from claiming more than the replica knows; see Config.Completeness.

// completenessEvery is how often the server calls Config.Completeness.
const completenessEvery = 200 * time.Millisecond

// refresh applies the pending changes, and then what Config.Completeness said before them. In the other order, the server
// would consider data complete that it has not indexed yet.
func (s *Server) refresh(watch *catalog.Watch) {
	var known completeness.State
	if s.cfg.Completeness != nil {
		known = s.cfg.Completeness()
	}
	s.apply(watch.Take(), s.clock())
	if s.cfg.VIPs != nil {
		s.applyVIPs(s.clock())
	}
	if current := s.snapshot.Load(); !known.SameGaps(current.known) {
		next := s.newSnapshot(current.latest.Load())
		next.known = known
		s.snapshot.Store(next)
		wait.Wake(s.gapsChanged)
	}
	if !known.StaleFrom.IsZero() {
		s.staleFrom.Store(&known.StaleFrom)
	}
}

// listenUnlessObsolete keeps the sockets open while the replica is not obsolete. A closed port sends every resolver to its next
// server. REFUSED does not: CoreDNS passes it on to its client, and keeps using this server.
func (s *Server) listenUnlessObsolete(ctx context.Context) error {
	for s.awaitObsolete(ctx, false) {
		open, closeSockets := context.WithCancel(ctx)
		g, open := errgroup.WithContext(open)
		g.Go(func() error { return s.listen(open, g) })
		if s.awaitObsolete(open, true) {
			s.log.Warn("closing the DNS port, because this replica gets no more changes; federator check says why", "zone", s.cfg.Zone)
		}
		closeSockets()
		if err := g.Wait(); err != nil {
			return err
		}
	}
	return nil
}

// awaitObsolete waits until [completeness.State.Obsolete] has a value. It returns false if ctx ends first.
func (s *Server) awaitObsolete(ctx context.Context, want bool) bool {
	for ctx.Err() == nil && s.snapshot.Load().known.Obsolete != want {
		select {
		case <-ctx.Done():
		case <-s.gapsChanged:
		}
	}
	return ctx.Err() == nil
}

// checkAge finds out whether the copy of the local region is too old. It reads the clock, so a worker calls it once for each
// batch of queries.
func (w *worker) checkAge() {
	staleFrom := w.s.staleFrom.Load()
	w.outdated = staleFrom != nil && time.Until(*staleFrom) <= 0
}

// qualify withdraws or marks a finished answer, if the replica's data does not fully support it.
func (w *worker) qualify(known *completeness.State) {
	switch {
	case w.flags&flagAA == 0: // refused, or above the rate limit
	case w.rcode == rcodeName && known.Missing && (w.provisional || w.s.public != nil):
		w.refuse()
	case w.rcode == rcodeName:
		w.ede = edeStaleNX
	case w.outdated || known.Missing || w.isEmpty():
		w.ede = edeStale
	}
}

// refuse replaces the answer with REFUSED. Unlike an empty answer, that is not cached, and does not displace a resolver's last
// good answer.
func (w *worker) refuse() {
	w.out = w.out[:w.base+headerLen+len(w.q.question)]
	w.an, w.ns, w.ar = 0, 0, 0
	w.flags, w.scope = 0, 0
	w.rcode, w.ede = rcodeRefused, edeNotReady
}

// markUnconfirmed marks the localities of some regions as stale.
func markUnconfirmed(res *locality.Resolution, regions []string) {
	for i := range res.Priorities {
		for j := range res.Priorities[i].Localities {
			if l := &res.Priorities[i].Localities[j]; slices.Contains(regions, l.Region) {
				l.Stale = true
				res.Stale = res.Stale || l.Weight > 0
			}
		}
	}
}
