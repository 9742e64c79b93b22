package gossip

import (
	"context"
	"math"
	"sync"
	"time"

	"github.com/federator/federator/internal/wait"
)

const (
	joinPeriod  = 500 * time.Millisecond
	joinBackoff = time.Second
	maxBackoff  = 30 * time.Second
	// joinAtOnce bounds the attempts of one round.
	joinAtOnce = 3
)

// attempt tracks the attempts to join one replica.
type attempt struct {
	tried, due time.Time
	backoff    time.Duration
}

// isDue reports whether to try joining again now. After many failures the backoff is long, so
// a reply to a heartbeat cuts it short.
func (a attempt) isDue(now time.Time, answersHeartbeats bool) bool {
	return !now.Before(a.due) || answersHeartbeats && now.Sub(a.tried) >= joinBackoff
}

// join keeps joining replicas that the directory knows and memberlist does not, until ctx is done.
func (g *Gossip) join(ctx context.Context) {
	attempts := map[NodeName]attempt{}
	for wait.Poll(ctx, joinPeriod) {
		var round sync.WaitGroup
		for _, t := range g.dueJoins(attempts) {
			round.Go(func() { g.joinOne(t) })
		}
		round.Wait()
	}
}

// dueJoins returns the replicas to join now, and records in attempts when to try each of them again.
func (g *Gossip) dueJoins(attempts map[NodeName]attempt) []target {
	now := g.cfg.Clock()
	var due []target
	for _, t := range g.replicasToJoin(attempts) {
		a := attempts[t.NodeName]
		answersHeartbeats := g.observer.answers(t.NodeName, g.since(now))
		if len(due) == joinAtOnce || !a.isDue(now, answersHeartbeats) {
			continue
		}
		a.backoff = wait.Backoff(a.backoff, joinBackoff, maxBackoff)
		if answersHeartbeats {
			a.backoff = joinBackoff
		}
		a.tried = now
		a.due = now.Add(a.backoff/2 + time.Duration(g.cfg.Rand()%uint64(a.backoff))) // the backoff with ±50% jitter
		attempts[t.NodeName] = a
		due = append(due, t)
	}
	return due
}

// replicasToJoin returns the replicas to join, and forgets the attempts for all other replicas.
func (g *Gossip) replicasToJoin(attempts map[NodeName]attempt) []target {
	var list []target
	known := map[NodeName]bool{}
	for _, t := range g.choose(math.MaxInt) { // all peers, in random order
		if !g.directory.member(t.NodeName) && t.TCP != "" {
			list = append(list, t)
			known[t.NodeName] = true
		}
	}
	for n := range attempts {
		if !known[n] {
			delete(attempts, n)
		}
	}
	return list
}

func (g *Gossip) joinOne(t target) {
	if _, err := g.list.Load().Join([]string{t.joinAddress()}); err != nil {
		g.log.Debug("gossip join failed", "peer", t.NodeName.String(), "error", err)
	}
}
