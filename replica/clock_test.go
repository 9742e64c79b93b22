package replica

import (
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/federator/federator/federation/ca/rotation"
	"github.com/federator/federator/federation/state"
	"github.com/federator/federator/identity"
	"github.com/federator/federator/internal/api/pb"
	"github.com/federator/federator/internal/brief"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

// wrongClock is a wall clock that a test can set.
type wrongClock struct{ offset atomic.Int64 }

func (c *wrongClock) set(offset time.Duration) { c.offset.Store(int64(offset)) }
func (c *wrongClock) now() time.Time           { return time.Now().Round(0).Add(time.Duration(c.offset.Load())) }

func (c *wrongClock) start(t *testbed, p Place) *agent {
	return startWith(t, p, Config{}, func(l *launch) { l.wallClock = c.now })
}

// awaitValidCertificate checks that a workload gets a certificate that its bundle accepts now.
func (a *agent) awaitValidCertificate(t *testbed) {
	t.Helper()
	await.Until(t, 2*waitTimeout, "a valid certificate", func() error {
		return errors.Join(checkMutualTrust(a), verifyWithBundle(t, a, a.svid(t, "checkout").GetChain()))
	})
}

// The clock of west jumps 15 days ahead, and the heartbeats of two other regions contradict it. west must not act on that
// time: it creates no CA, dates no command in the future, and deletes no token as expired.
func TestClockAheadCausesNoIrreversibleChange(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testbed) {
		p := newPlace(t, "west", "a")
		clock := &wrongClock{}
		must.Get(Init(InitOptions{Place: p, TrustDomain: "test.example"}))
		west := clock.start(t, p)
		awaitRotationsDone(t, west)
		east, south := west.admit(t, "east", "a", noServices), west.admit(t, "south", "a", noServices)
		awaitRotationsDone(t, west, east, south)
		await.True(t, waitTimeout, "heartbeats of both regions", func() bool { return len(west.gossip.Skew()) == 2 })
		earlierToken := west.joinToken(t)

		// Rotations are due by this clock, and the token has long expired.
		clock.set(15 * brief.Day)
		west.joinToken(t) // creating a token also deletes long-expired ones
		west.awaitValidCertificate(t)
		west.rotate(t, "intermediate")
		west.awaitProblemText(t, "do not confirm the clock")
		if history := west.certs.Plan().Region("west"); len(history.Keys) != 1 {
			t.Errorf("expected no new CA while the clock is contradicted, found %v", history.Keys)
		}
		west.region.Read(func(s *state.State) {
			for _, entry := range s.Audit(0) {
				if time.Until(entry.Time) > identity.Backdate {
					t.Errorf("a command is dated in the future: %v", entry)
				}
			}
		})

		// With the clock corrected, the requested rotation proceeds, which makes the first CA Old. The token still works.
		clock.set(0)
		await.True(t, waitTimeout, "the rotation continues", func() bool { return len(west.certs.Plan().Region("west").In(rotation.Old)) == 1 })
		west.awaitValidCertificate(t)
		joiner := newPlace(t, "north", "a")
		await.Until(t, 2*waitTimeout, "a join by the earlier token", func() error {
			_, err := Join(t.Context(), JoinOptions{Place: joiner, Token: earlierToken})
			return err
		})
	})
}

// A CA that was created while the clock was ahead is not valid yet once the clock is right. The replica must repair that by
// itself.
func TestCAsThatAreNotValidYetAreRepaired(t *testing.T) {
	t.Parallel()
	awaitRepair := func(t *testbed, a *agent) {
		t.Helper()
		await.Until(t, 2*waitTimeout, "all keys to be valid and due in time", func() error {
			for _, history := range a.certs.Plan().Histories() {
				for _, k := range history.In(rotation.Active) {
					if k.NotValidYet(time.Now()) || time.Until(k.Since) > identity.Backdate {
						return fmt.Errorf("the %s is active since %s", history.Level, k.Since)
					}
				}
			}
			return nil
		})
		a.awaitValidCertificate(t)
	}
	t.Run("after init with a clock that was ahead", func(t *testing.T) {
		t.Parallel()
		inVirtualTime(t, func(t *testbed) {
			west, _ := initAt(t, time.Now().Add(2*time.Hour))
			awaitRepair(t, west)
			awaitRotationsDone(t, west, west.admit(t, "east", "a", noServices))
		})
	})
	t.Run("after a rotation by a clock that no other replica could contradict", func(t *testing.T) {
		t.Parallel()
		inVirtualTime(t, func(t *testbed) {
			p := newPlace(t, "west", "a")
			clock := &wrongClock{}
			must.Get(Init(InitOptions{Place: p, TrustDomain: "test.example"}))
			clock.set(15 * brief.Day)
			west := clock.start(t, p)
			west.changeCA(t, &pb.ChangeCARequest{Action: "rotate", Level: "root", WithoutWorkloads: true})
			await.True(t, 2*waitTimeout, "a root and a CA from the future", func() bool {
				ca, ok := west.certs.Signer()
				return ok && time.Now().Before(ca.Certificate.NotBefore) && time.Now().Before(ca.Root.NotBefore)
			})
			clock.set(0) // the clock is corrected
			awaitRepair(t, west)
		})
	})
}
