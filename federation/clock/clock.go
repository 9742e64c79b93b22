// Package clock checks the wall clock of this machine against those of the other replicas.
//
// A clock that is wrong for a few seconds can do lasting damage: it rotates a CA to one that is dated
// in the future, expires tokens, and deletes what it takes for old. So code that signs, stamps or
// deletes reads the time from a [Clock], and takes no irreversible step while [Clock.Err] reports a doubt.
package clock

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/internal/wait"
)

const (
	// tolerance is how far clocks may differ and still agree. Certificates are backdated by as much.
	tolerance = identity.Backdate
	// startGrace is how long a starting replica waits for a first heartbeat before it trusts its clock.
	startGrace = 5 * time.Second
	// jumpGrace is how long a forward jump has to last when no other replica can confirm it.
	jumpGrace = 30 * time.Second
	// reuseFor is how long a comparison is reused, so that signing does not walk all replicas each time.
	reuseFor = 100 * time.Millisecond
	noJump   = -1
)

// earliest is a date before the first release. A clock that shows less has not been set.
var earliest = time.Date(2025, 1, 1, 0, 0, 0, 0, time.UTC)

// Peer is what the clock of another replica shows now.
type Peer struct {
	Region string
	// Time is zero if the replica has not answered recently.
	Time time.Time
}

// Clock is the wall clock of one replica. It is safe for concurrent use.
type Clock struct {
	region string
	wall   func() time.Time
	peers  func() []Peer
	start  time.Time // read from the monotonic clock

	mu sync.Mutex
	// wallAtStart is the wall time at start, derived from the last trusted reading. Adding the uptime gives the expected time.
	wallAtStart time.Time
	// jumpSeenAt is the uptime at which an unconfirmed forward jump was first seen, or noJump.
	jumpSeenAt time.Duration
	last       reading
}

// reading is the result of one comparison.
type reading struct {
	uptime     time.Duration
	wall       time.Time
	correction time.Duration
	err        error
}

// New returns the clock of a replica of a region. wall reads the machine's clock.
func New(region string, wall func() time.Time, peers func() []Peer) *Clock {
	return &Clock{region: region, wall: wall, peers: peers, start: time.Now(), wallAtStart: wall().Round(0), jumpSeenAt: noJump}
}

// Now returns the machine's time, or the time of the majority if that contradicts it.
func (c *Clock) Now() time.Time {
	now, r := c.read()
	if r.correction == 0 {
		return now
	}
	return now.Round(0).Add(r.correction)
}

// Err returns why the machine's clock cannot be trusted now, or nil if it can.
func (c *Clock) Err() error {
	_, r := c.read()
	return r.err
}

// Guard returns a task that does nothing while the clock cannot be trusted.
func (c *Clock) Guard(task func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		if c.Err() != nil {
			return nil
		}
		return task(ctx)
	}
}

func (c *Clock) read() (time.Time, reading) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now, uptime := c.wall(), time.Since(c.start)
	age := uptime - c.last.uptime
	stepped := (now.Round(0).Sub(c.last.wall) - age).Abs() > time.Second // Round(0) drops the monotonic reading
	if age > reuseFor || stepped {
		c.last = reading{uptime: uptime, wall: now.Round(0)}
		c.last.correction, c.last.err = c.compare(c.last.wall, uptime)
	}
	return now, c.last
}

// compare returns what must be added to the wall clock, and why that clock is in doubt. If peers answer, their majority decides.
// Otherwise it can only detect a clock that was never set, or that has jumped ahead of the monotonic clock.
func (c *Clock) compare(wall time.Time, uptime time.Duration) (time.Duration, error) {
	peers := c.peers()
	if offsets := offsetsByRegion(peers, wall); len(offsets) > 0 {
		correction, err := vote(c.region, offsets)
		if err == nil {
			c.wallAtStart, c.jumpSeenAt = wall.Add(-uptime), noJump
		}
		return correction, err
	}
	if wall.Before(earliest) {
		return 0, fmt.Errorf("the clock is not set: it shows %s", wall.UTC().Format(time.RFC3339))
	}
	wasSet := !c.wallAtStart.Before(earliest) // setting the clock for the first time is not a jump
	if jump := wall.Sub(c.wallAtStart.Add(uptime)); jump > tolerance && wasSet {
		if c.jumpSeenAt == noJump {
			c.jumpSeenAt = uptime
		}
		if uptime-c.jumpSeenAt < jumpGrace {
			return -jump, fmt.Errorf("the clock has just jumped %s ahead", brief.About(jump))
		}
	}
	c.wallAtStart, c.jumpSeenAt = wall.Add(-uptime), noJump // this also accepts a jump that has lasted for jumpGrace
	if len(peers) > 0 && uptime < startGrace {
		return 0, errUnconfirmed
	}
	return 0, nil
}

// Report logs when the clock has been in doubt for a while, and when it is trusted again.
func (c *Clock) Report(ctx context.Context, log *slog.Logger) error {
	const warnAfter = 8 // seconds; longer than a starting replica waits for the others
	secondsInDoubt := 0
	for wait.Poll(ctx, time.Second) {
		err := c.Err()
		if err == nil {
			if secondsInDoubt >= warnAfter {
				log.Info("the clock is trusted again")
			}
			secondsInDoubt = 0
			continue
		}
		secondsInDoubt++
		if secondsInDoubt == warnAfter {
			log.Warn("the clock of this machine may be wrong; while this replica is the leader, key rotations and scheduled drills wait; check NTP on all replicas", "reason", err)
		}
	}
	return nil
}
