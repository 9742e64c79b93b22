package clock

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/internal/brief"
)

const wrong = 15 * brief.Day

// trueTime is the time of a synctest bubble, moved past the earliest date that a clock may show.
func trueTime() time.Time { return time.Now().Round(0).AddDate(30, 0, 0) }

// machine has a wall clock that a test can set.
type machine struct {
	offset time.Duration
	// peers are the errors of the other replicas' clocks, by region. silent replicas do not answer.
	peers  map[string][]time.Duration
	silent int
}

func (m *machine) clock() *Clock {
	return New("west", func() time.Time { return trueTime().Add(m.offset) }, func() []Peer {
		peers := make([]Peer, m.silent)
		for region, offsets := range m.peers {
			for _, offset := range offsets {
				peers = append(peers, Peer{Region: region, Time: trueTime().Add(offset)})
			}
		}
		return peers
	})
}

func expect(t *testing.T, c *Clock, offset time.Duration, trusted bool) {
	t.Helper()
	if found, err := c.Now().Sub(trueTime()), c.Err(); found != offset || (err == nil) != trusted {
		t.Errorf("expected a time that is off by %s and trusted=%t, found %s and %v", offset, trusted, found, err)
	}
}

func TestClockFollowsMajorityOfRegions(t *testing.T) {
	type regions = map[string][]time.Duration
	for name, c := range map[string]struct {
		own     time.Duration
		peers   regions
		offset  time.Duration
		trusted bool
	}{
		"all agree":                               {0, regions{"west": {0, 0}, "east": {0}}, 0, true},
		"small differences are not corrected":     {time.Minute, regions{"west": {0, 0}}, time.Minute, true},
		"ahead of the own region":                 {wrong, regions{"west": {0, 0}}, 0, false},
		"behind the own region":                   {-wrong, regions{"west": {0, 0}}, 0, false},
		"another replica is wrong":                {0, regions{"west": {wrong, 0}}, 0, true},
		"two replicas disagree":                   {0, regions{"west": {wrong}}, 0, false},
		"another region settles that":             {0, regions{"west": {wrong}, "east": {0}}, 0, true},
		"the whole region is wrong":               {wrong, regions{"west": {wrong, wrong}, "east": {0}, "south": {0}}, 0, false},
		"one large region cannot move the time":   {0, regions{"east": {wrong, wrong, wrong, wrong, wrong}}, 0, false},
		"and is outvoted by two small ones":       {0, regions{"east": {wrong, wrong, wrong}, "south": {0}}, 0, true},
		"a region that is split has no vote":      {0, regions{"east": {wrong, 0}}, 0, true},
		"the own region decides if regions split": {wrong, regions{"west": {0, 0}, "east": {-wrong}}, 0, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				expect(t, (&machine{offset: c.own, peers: c.peers}).clock(), c.offset, c.trusted)
			})
		})
	}
}

func TestClockDetectsJump(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &machine{peers: map[string][]time.Duration{"west": {0, 0}}}
		c, errRan := m.clock(), errors.New("the task ran")
		task := c.Guard(func(context.Context) error { return errRan })
		expect(t, c, 0, true)
		m.offset = wrong
		expect(t, c, 0, false)
		if err := task(t.Context()); err != nil {
			t.Errorf("with a wrong clock: %v", err)
		}
		m.offset = 0
		if task(t.Context()) == nil {
			t.Error("expected the task to run once the clock is right")
		}
	})
}

func TestClockOfSingleReplicaAcceptsJumpAfterGrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &machine{}
		c := m.clock()
		expect(t, c, 0, true)
		m.offset = wrong
		expect(t, c, 0, false)
		time.Sleep(10 * time.Second)
		expect(t, c, 0, false)
		m.offset = 0
		expect(t, c, 0, true)

		m.offset = wrong // as after a long suspension
		expect(t, c, 0, false)
		time.Sleep(jumpGrace)
		expect(t, c, wrong, true)
	})
}

func TestClockIsUntrustedUntilSet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &machine{offset: time.Unix(0, 0).Sub(trueTime())}
		c := m.clock()
		expect(t, c, m.offset, false)
		m.offset = 0
		expect(t, c, 0, true)
	})
}

func TestClockWaitsForPeersAtStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := (&machine{silent: 2}).clock()
		expect(t, c, 0, false)
		time.Sleep(startGrace)
		expect(t, c, 0, true)
	})
}
