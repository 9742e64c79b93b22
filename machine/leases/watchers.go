package leases

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/machine/lease"
)

const (
	// maxWatchers leaves most connections of the port to the machines that register.
	maxWatchers = 10_000
	// maxWatch is how long a machine may watch before it must authenticate again.
	maxWatch = time.Hour
)

// watchers are the machines that register nothing, and only ask for replicas and lost endpoints; see [lease.Watch].
type watchers struct {
	mu       sync.Mutex
	sessions map[*session]bool
	// replicas were last sent to all sessions, at told.
	replicas []string
	told     time.Time
	// arrived wakes [Keeper.tellWatchers].
	arrived chan struct{}
}

// serveWatcher returns when the connection of an authenticated machine has ended.
func (k *Keeper) serveWatcher(ctx context.Context, s *session) {
	if report, hasLeft := k.farewell(); hasLeft {
		s.send(report)
		return
	}
	w := &k.watchers
	w.mu.Lock()
	if len(w.sessions) >= maxWatchers {
		s.send(goodbye(fmt.Sprintf("%d machines watch replica %s already", maxWatchers, k.Self.Name)))
		w.mu.Unlock()
		return
	}
	if len(w.sessions) == 0 {
		w.replicas = k.addresses(k.Self.Cluster)
	}
	w.sessions[s] = true
	s.send(lease.Report{Replicas: w.replicas})
	w.mu.Unlock()
	wait.Wake(w.arrived)
	_ = s.conn.SetReadDeadline(time.Now().Add(maxWatch)) // the read fails too
	for ctx.Err() == nil {
		var update lease.Update
		if _, err := s.frames.Read(&update, lease.MaxFrame); err != nil || len(update.Dialed) == 0 { // a watcher sends nothing else
			break
		}
		s.send(k.strandedOf(update.Dialed))
		wait.For(ctx, time.Second/framesPerSecond)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.sessions, s)
}

// tellWatchers runs until ctx ends. It does no work while there is no watcher.
func (k *Keeper) tellWatchers(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-k.watchers.arrived:
		}
		for wait.Poll(ctx, sweepEvery) && k.reportToWatchers(time.Now()) {
		}
	}
}

// reportToWatchers sends what is due, and reports whether there are watchers.
func (k *Keeper) reportToWatchers(now time.Time) bool {
	w := &k.watchers
	w.mu.Lock()
	defer w.mu.Unlock()
	report, hasLeft := k.farewell()
	switch replicas := k.addresses(k.Self.Cluster); {
	case hasLeft:
	case !slices.Equal(replicas, w.replicas):
		w.replicas, report.Replicas = replicas, replicas
	case now.Sub(w.told) < lease.ReportEvery:
		return len(w.sessions) > 0
	}
	w.told = now
	for s := range w.sessions {
		s.send(report)
	}
	return len(w.sessions) > 0
}

// farewell returns the last report for machines if this replica has left its region. It sends them to another replica.
func (k *Keeper) farewell() (report lease.Report, hasLeft bool) {
	replicas := k.replicas(k.Self.Cluster)
	if len(replicas) == 0 || slices.ContainsFunc(replicas, func(r *catalog.Replica) bool { return r.Name == k.Self.Name }) {
		return report, false
	}
	report = goodbye(fmt.Sprintf("replica %s has left its region", k.Self.Name))
	report.Replicas = k.addresses(k.Self.Cluster)
	report.Owner = replicas[rand.N(len(replicas))].PeerAddress
	return report, true
}
