package sockets

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/federator/federator/internal/wait"
)

// StatsPath is the page of Envoy's admin interface that [Sidecar.Stats] reads.
const StatsPath = `/stats?type=Gauges&usedonly&filter=http2.pending_send_bytes$`

const (
	firstPause, lastPause = 50 * time.Millisecond, 250 * time.Millisecond
	// linger is the wait for a connection that only the program has closed, but in which no data is visible.
	linger = 2 * time.Second
	// connectPatience is the wait for a destination that Envoy has not reached.
	connectPatience = 5 * time.Second
	// maxProbe is the most bytes of a request that the program may have given up on; see [ErrNotConnected].
	maxProbe = 16 << 10
	// maxControl is the most bytes that pings, TLS alerts and reports to a replica leave in a send queue.
	maxControl = 1 << 10
	// maxRetries is how often a peer may fail to answer before it counts as gone, which takes three seconds or more.
	maxRetries = 3
)

// ErrNotConnected means that a little data waits for a destination that Envoy has not reached. That need not be a loss:
// the program's connect succeeds at once, so a program that tries an address and times out leaves the same behind.
var ErrNotConnected = errors.New("the program has sent data to an address that does not answer")

// Sidecar is a sidecar whose program has ended.
type Sidecar struct {
	// Sockets returns Envoy's sockets, including the closed ones.
	Sockets func() ([]TCP, error)
	// Stats returns the page [StatsPath].
	Stats func(context.Context) (string, error)
}

// Wait returns nil when the peers have acknowledged all data. It waits as long as data moves, and fails when none has
// moved for the patience, or when ctx ends.
func (s Sidecar) Wait(ctx context.Context, patience time.Duration) error {
	last, err := s.look(ctx)
	if err != nil {
		wait.For(ctx, linger)
		return fmt.Errorf("%w: %w", errors.ErrUnsupported, err)
	}
	if len(last.sockets) == 0 {
		return nil
	}
	progressed := time.Now()
	least := last.held()
	for pause := firstPause; wait.For(ctx, pause); pause = min(pause+10*time.Millisecond, lastPause) {
		now, err := s.look(ctx)
		if err != nil {
			return err
		}
		if now.held() < least || now.movedSince(last) {
			progressed = time.Now()
		}
		least = min(least, now.held())
		// Data can be between two queues during one look, so two must agree.
		if done, err := now.verdict(time.Since(progressed), patience); done && now.phase() == last.phase() {
			return err
		}
		last = now
	}
	if last.held() == 0 {
		return nil
	}
	return fmt.Errorf("the wait was interrupted with at least %d bytes left", last.held())
}

// sample is what a sidecar holds at one moment.
type sample struct {
	sockets map[ID]TCP
	// blocked is the bytes that wait for a peer to accept them, and unread those that wait for Envoy.
	blocked, unread uint64
	// halfClosed is set if a connection has ended in one direction.
	halfClosed bool
}

func (s Sidecar) look(ctx context.Context) (sample, error) {
	all, err := s.Sockets()
	found := sample{sockets: map[ID]TCP{}}
	for _, c := range all {
		if c.State == Listen {
			continue
		}
		found.sockets[c.ID] = c
		found.unread += c.Unread
		found.halfClosed = found.halfClosed || c.State == CloseWait
		// If a peer is gone, Envoy's pings stay in the queue, and so does what it wrote before it gave up.
		if abandoned := c.Retries > maxRetries && (!c.Open || c.Unsent <= maxControl); !abandoned {
			found.blocked += c.Unsent
		}
	}
	if len(found.sockets) == 0 {
		return found, err
	}
	stats, _ := s.Stats(ctx) // if Envoy hangs, the data stays in its sockets
	for line := range strings.Lines(stats) {
		_, value, _ := strings.Cut(strings.TrimSpace(line), "pending_send_bytes: ")
		bytes, _ := strconv.ParseUint(value, 10, 64) // other lines count as zero
		found.blocked += bytes
	}
	return found, nil
}

func (s sample) held() uint64 { return s.blocked + s.unread }

// movedSince ignores connections with short queues, because pings and health checks never end.
func (s sample) movedSince(last sample) bool {
	for id, before := range last.sockets {
		if before.Unread+before.Unsent > maxControl && s.sockets[id].Moved > before.Moved {
			return true
		}
	}
	return false
}

// phase is what a sidecar waits for.
type phase int

const (
	idle phase = iota
	closing
	connecting
	sending
)

func (s sample) phase() phase {
	switch {
	case s.blocked > 0 || s.unread > maxProbe:
		return sending
	case s.unread > 0:
		return connecting
	case s.halfClosed:
		return closing
	}
	return idle
}

// verdict reports whether the wait is over after a time without progress, and how it has ended.
func (s sample) verdict(stalled, patience time.Duration) (done bool, err error) {
	switch s.phase() {
	case sending:
		return stalled >= patience, fmt.Errorf("at least %d bytes were left, and the receiver accepted none for %s", s.held(), patience)
	case connecting:
		return stalled >= min(connectPatience, patience), ErrNotConnected
	case closing:
		return stalled >= min(linger, patience), nil
	}
	return true, nil
}
