package clock

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/internal/brief"
)

// wrong is the error of a faulty clock, far beyond the tolerance.
const wrong = 15 * brief.Day

const isTrusted, inDoubt = true, false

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

// expect checks how far the clock's corrected time is from the true time, and whether the machine's clock is trusted.
func expect(t *testing.T, c *Clock, offset time.Duration, trusted bool) {
	t.Helper()
	if found, err := c.Now().Sub(trueTime()), c.Err(); found != offset || (err == nil) != trusted {
		t.Errorf("expected a time that is off by %s and trusted=%t, found %s and %v", offset, trusted, found, err)
	}
}

// Each region has one vote on the time, that of most of its replicas. The local clock is trusted if most regions agree with it, and is
// corrected if they agree on another time. In a tie it is not trusted. An error of 0 is a correct clock, and wrong is 15 days.
func TestClockFollowsMajorityOfRegions(t *testing.T) {
	type regions = map[string][]time.Duration
	for name, c := range map[string]struct {
		own     time.Duration // the error of the local clock, in region west
		peers   regions       // the errors of the other replicas' clocks
		offset  time.Duration // the expected error after the correction
		trusted bool
	}{
		"all agree": {own: 0, peers: regions{"west": {0, 0}, "east": {0}}, offset: 0, trusted: true},
		"small differences are not corrected": {
			own:     time.Minute,
			peers:   regions{"west": {0, 0}},
			offset:  time.Minute,
			trusted: true,
		},
		"ahead of the own region":     {own: wrong, peers: regions{"west": {0, 0}}, offset: 0, trusted: false},
		"behind the own region":       {own: -wrong, peers: regions{"west": {0, 0}}, offset: 0, trusted: false},
		"another replica is wrong":    {own: 0, peers: regions{"west": {wrong, 0}}, offset: 0, trusted: true},
		"two replicas disagree":       {own: 0, peers: regions{"west": {wrong}}, offset: 0, trusted: false},
		"another region breaks a tie": {own: 0, peers: regions{"west": {wrong}, "east": {0}}, offset: 0, trusted: true},
		"the whole region is wrong": {
			own:     wrong,
			peers:   regions{"west": {wrong, wrong}, "east": {0}, "south": {0}},
			offset:  0,
			trusted: false,
		},
		"one large region cannot move the time": {
			own:     0,
			peers:   regions{"east": {wrong, wrong, wrong, wrong, wrong}},
			offset:  0,
			trusted: false,
		},
		"two small regions outvote a large one": {
			own:     0,
			peers:   regions{"east": {wrong, wrong, wrong}, "south": {0}},
			offset:  0,
			trusted: true,
		},
		"a region that is split has no vote": {own: 0, peers: regions{"east": {wrong, 0}}, offset: 0, trusted: true},
		// west and east disagree, so the local clock is corrected to the majority within west.
		"the own region decides if regions split": {
			own:     wrong,
			peers:   regions{"west": {0, 0}, "east": {-wrong}},
			offset:  0,
			trusted: false,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				expect(t, (&machine{offset: c.own, peers: c.peers}).clock(), c.offset, c.trusted)
			})
		})
	}
}

// The machine's clock jumps 15 days ahead while two peers stay correct. Now keeps returning the true time, and
// a guarded task is skipped until the machine's clock is right again.
func TestClockDetectsJump(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &machine{peers: map[string][]time.Duration{"west": {0, 0}}} // the errors of the peers' clocks
		c, errRan := m.clock(), errors.New("the task ran")
		task := c.Guard(func(context.Context) error { return errRan })
		expect(t, c, showsTrueTime, isTrusted)
		m.offset = wrong // 15 days ahead
		expect(t, c, showsTrueTime, inDoubt)
		if err := task(t.Context()); err != nil {
			t.Errorf("with a wrong clock: %v", err)
		}
		m.offset = 0
		if task(t.Context()) == nil {
			t.Error("expected the task to run once the clock is right")
		}
	})
}

// Without peers, a forward jump is ignored until it has lasted for jumpGrace.
func TestClockOfSingleReplicaAcceptsJumpAfterGrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &machine{}
		c := m.clock()
		expect(t, c, showsTrueTime, isTrusted)
		m.offset = wrong // the machine's clock jumps 15 days ahead
		expect(t, c, showsTrueTime, inDoubt)
		time.Sleep(10 * time.Second)
		expect(t, c, showsTrueTime, inDoubt)
		m.offset = 0
		expect(t, c, showsTrueTime, isTrusted)

		m.offset = wrong // as after a long suspension
		expect(t, c, showsTrueTime, inDoubt)
		time.Sleep(jumpGrace)
		expect(t, c, wrong, isTrusted) // Now follows the jump
	})
}

// showsTrueTime is the offset of a Clock whose Now is correct.
const showsTrueTime time.Duration = 0

// A machine without peers boots with its clock at 1970. Setting the clock makes it trusted at once, and is not taken for a jump.
func TestClockIsUntrustedUntilSet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &machine{offset: time.Unix(0, 0).Sub(trueTime())}
		c := m.clock()
		expect(t, c, m.offset, inDoubt) // Now is as wrong as the machine, because no peer can correct it
		m.offset = 0
		expect(t, c, showsTrueTime, isTrusted)
	})
}

// A starting replica has two peers that do not answer. It trusts its own clock only after waiting startGrace for them.
func TestClockWaitsForPeersAtStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := (&machine{silent: 2}).clock()
		expect(t, c, showsTrueTime, inDoubt)
		time.Sleep(startGrace)
		expect(t, c, showsTrueTime, isTrusted)
	})
}
