//go:build e2e

package lab_test

import (
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/lab"
	"github.com/federator/federator/test/lab/wrongclock"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/suite"
)

func TestMain(m *testing.M) { world.Main(m) }

// play plays scenarios one after the other on one world. Another world is played beside
// it if the machine has room for it, and else after it.
func play(t *testing.T, program string, o lab.Options, scenarios []lab.Scenario) {
	t.Helper()
	first.Lock()
	free := sync.OnceFunc(first.Unlock)
	defer free()
	o.Seed = lab.Seed()
	t.Logf("%s=%d", lab.SeedVariable, o.Seed)
	w := lab.NewWorld(t, program, o)
	w.Settle(60 * time.Second)
	defer room(t, free)()
	whole := true
	for _, sc := range scenarios {
		t.Run(sc.Name, func(t *testing.T) {
			if !whole {
				t.Skip("not played: the world was not whole after a scenario before")
			}
			defer func() { whole = !t.Failed() || w.Whole(20*time.Second) == nil }()
			w.Play(t, sc)
		})
	}
	w.End()
}

func TestFederatorKeepsItsPromisesOnABadNetworkAndWhenReplicasAndRegionsDie(t *testing.T) {
	t.Parallel()
	play(t, fleet.Program(t), lab.Wide(), selected(lab.WideScenarios()))
}

func TestTheSeedIsThatOfTheEnvironment(t *testing.T) {
	t.Setenv(lab.SeedVariable, strconv.Itoa(77))
	if lab.Seed() != 77 {
		t.Errorf("expected 77, found %d", lab.Seed())
	}
	t.Setenv(lab.SeedVariable, "")
	if lab.Seed() != lab.DefaultSeed {
		t.Errorf("expected the default, found %d", lab.Seed())
	}
}

func TestFederatorKeepsItsPromisesWhenDisksFailAndMembersComeAndGo(t *testing.T) {
	t.Parallel()
	play(t, fleet.Program(t), lab.Deep(), selected(lab.DeepScenarios()))
}

func TestAScheduledDrillBeginsOnceWhateverHappensToLeaders(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	play(t, fleet.Program(t), lab.Wide(), lab.SlowScenarios())
}

// TestWrongClocks runs agents and commands whose wall clock the test sets.
//
// Three regions with seven replicas run under the usual checkers, on linux/amd64. When the clock of a leader or of its whole
// region is two hours ahead, maintenances, an evacuation and a drill must last as long as planned, even those started on that
// machine. When it is two hours behind, every DNS answer must follow an earlier maintenance and evacuation. check must name the
// clock in both cases. After the clocks are set, another region must be able to stop an evacuation, also one that was dated ahead
// while no majority agreed on the time.
//
// TLS uses the machine's own clock, so a replica whose clock is before the start of the certificates loses its connections. It
// keeps answering lookups, but its writes reach no other replica until the clock is set.
func TestWrongClocks(t *testing.T) {
	suite.Full.Require(t)
	play(t, wrongclock.Program(t, "../.."), lab.Clocks(), lab.ClockScenarios())
}
