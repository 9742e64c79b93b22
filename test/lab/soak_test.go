//go:build e2e

package lab_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/federator/federator/test/lab"
	"github.com/federator/federator/test/support/fleet"
)

// The environment variables with the duration of a soak, and with the number of its first
// round: what a round does depends on that and the seed alone.
const (
	soakVariable  = "SOAK"
	roundVariable = "SOAK_ROUND"
)

// TestSoak plays rounds of random faults in three regions of three replicas.
//
// The faults include paths that lose only TCP, only UDP or only large packets, a frozen file system, and a replica that is put
// back to a copy of its data directory. During each round, an operator takes over the authority and rotates the gossip key,
// writes conflicting evacuations, or restores, recovers, removes or revokes in a fourth region. After a failed round, the test
// continues if the federation recovers. Without SOAK it runs for ten minutes, in which an agent's memory still grows by itself.
func TestSoak(t *testing.T) {
	if os.Getenv(soakVariable) == "" {
		t.Skipf("set %s to a duration such as 10m (make soak)", soakVariable)
	}
	last, err := time.ParseDuration(os.Getenv(soakVariable))
	if err != nil {
		t.Fatalf("%s: %v", soakVariable, err)
	}
	first := 0
	if number := os.Getenv(roundVariable); number != "" {
		if first, err = strconv.Atoi(number); err != nil {
			t.Fatalf("%s: %v", roundVariable, err)
		}
	}
	o := lab.Soak()
	o.Seed = lab.Seed()
	t.Logf("%s=%d", lab.SeedVariable, o.Seed)
	w := lab.NewWorld(t, fleet.Program(t), o)
	w.Settle(60 * time.Second)
	began := time.Now()
	for n := first; time.Since(began) < last; n++ {
		round := lab.Round(n)
		// One round that fails does not cost the hours after it, if the world is whole again.
		if !t.Run(round.Name, func(t *testing.T) { w.Play(t, round) }) && w.Whole(time.Minute) != nil {
			break
		}
		w.Tidy()
	}
	w.End()
}

// roster is one without processes.
func roster() lab.Roster {
	who := lab.Roster{Regions: []string{"west", "east", "south"}}
	for _, region := range who.Regions {
		for i := range 3 {
			who.Replicas = append(who.Replicas, &fleet.Replica{Region: region, Name: fmt.Sprintf("%s-%d", region, i)})
			who.Workloads = append(who.Workloads, &lab.Workload{Endpoint: &fleet.Endpoint{Address: fmt.Sprintf("10.0.0.%d", len(who.Workloads))}, Region: region})
		}
	}
	who.Lasting = []*fleet.Replica{who.Replicas[1], who.Replicas[5]}
	who.Freezable = who.Replicas[6:]
	return who
}

func TestThoseThatAreToLastNeverDie(t *testing.T) {
	who := roster()
	lost := map[string]bool{}
	for seed := range uint64(200) {
		for _, turn := range lab.Compose(rand.New(rand.NewPCG(seed, 3)), who, 2*time.Minute) {
			var dead []*fleet.Replica
			switch f := turn.Fault.(type) {
			case lab.Killed:
				dead = f.Replicas
			case lab.Stopped:
				dead = f.Replicas
			case lab.RegionLost:
				lost[f.Region] = true
			}
			for _, r := range dead {
				if slices.Contains(who.Lasting, r) {
					t.Fatalf("seed %d: expected %s to live, found %v", seed, r, turn)
				}
			}
		}
	}
	if len(lost) != 1 || !lost["south"] {
		t.Errorf("expected only south to be lost as a whole, where none has to last, found %v", lost)
	}
}

func plan(seed uint64) []string {
	var words []string
	for _, turn := range lab.Compose(rand.New(rand.NewPCG(seed, 1)), roster(), time.Minute) {
		words = append(words, turn.String())
	}
	return words
}

func TestTheSameSeedGivesTheSameScheduleAndAnotherOneAnother(t *testing.T) {
	if one, two := plan(1), plan(1); !slices.Equal(one, two) || len(one) < 5 {
		t.Errorf("expected the same five turns or more, found\n%q\n%q", one, two)
	}
	if slices.Equal(plan(1), plan(2)) {
		t.Errorf("expected another schedule, found %q twice", plan(1))
	}
}

func TestComposedFaultsNeverTouchTheSameAndAreThreeAtMost(t *testing.T) {
	for seed := range uint64(200) {
		turns := lab.Compose(rand.New(rand.NewPCG(seed, 2)), roster(), 2*time.Minute)
		for i, a := range turns {
			together := 1
			for _, b := range turns[:i] {
				if b.To <= a.From {
					continue
				}
				together++
				for _, x := range a.Fault.Touches() {
					if slices.Contains(b.Fault.Touches(), x) {
						t.Errorf("seed %d: %v and %v both touch %s", seed, a, b, x)
					}
				}
			}
			if together > 3 || a.To <= a.From || a.To > 2*time.Minute {
				t.Errorf("seed %d: expected at most three at once, each to end in time, found %d with %v", seed, together, a)
			}
		}
	}
}
