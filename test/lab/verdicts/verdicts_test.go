//go:build e2e

package verdicts_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/federator/federator/test/lab"
	"github.com/federator/federator/test/lab/mutant"
	"github.com/federator/federator/test/lab/verdicts"
	"github.com/federator/federator/test/performance/result"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/suite"
)

// root is the module's.
const root = "../../.."

// peersPerRegion makes 51 members of memberlist in three regions.
const peersPerRegion = 17

// TestRegionsLiveWithLossAndJitterWithoutAFalseVerdictAndSeeEveryRealLoss measures failure detection.
//
// It runs two federations, of which one drops packets and the other delays them. About every five minutes a region is cut off, or
// its agents and endpoints are killed. A report is a false alarm unless the reporting or the reported region had failed at that
// time, or had recovered less than 5 s earlier.
//
// The baselines are two clusters of plain memberlist with 17 members in each region, which fail with the region. Their reports
// are not counted while a region reconnects after a partition. The simulated WAN runs in the test's process, so it stalls when
// that process is short of CPU. A run cannot show rare false alarms, so the tests of package verdict simulate 30 days of loss.
func TestRegionsLiveWithLossAndJitterWithoutAFalseVerdictAndSeeEveryRealLoss(t *testing.T) {
	suite.Full.Require(t)
	length, long, err := verdicts.Length()
	if err != nil {
		t.Fatal(err)
	}
	t.Parallel()
	binary := fleet.Program(t)
	results := make([]verdicts.Result, len(verdicts.Worlds()))
	var mu sync.Mutex
	t.Run("worlds", func(t *testing.T) {
		for i, w := range verdicts.Worlds() {
			t.Run(w.Name, func(t *testing.T) {
				t.Parallel()
				o := verdicts.Options{Binary: binary, World: w, Seed: lab.Seed() + uint64(i), Length: length, Keep: lab.Results()}
				if long {
					o.PeersPerRegion = peersPerRegion
				}
				r := verdicts.Run(t, o)
				if !long && r.Elapsed > 0 {
					t.Logf("%.0f echoes, load %.1f", r.Counts.Sent, r.LoadMean)
				}
				mu.Lock()
				results[i] = r
				mu.Unlock()
				expect(t, r)
			})
		}
	})
	if long {
		publish(t, results)
	}
}

// The nine agents share a quota of CPU time that is below what they need at rest, so all of them are paused again and again.
func TestRegionsLiveWithStarvedAgents(t *testing.T) {
	suite.Full.Require(t)
	length, _, err := verdicts.Length()
	if err != nil {
		t.Fatal(err)
	}
	t.Parallel()
	perfect := verdicts.World{Name: "starved"}
	r := verdicts.Run(t, verdicts.Options{Binary: fleet.Program(t), World: perfect, Seed: lab.Seed(), Length: length, MilliCPU: 100})
	periods := int(length / (100 * time.Millisecond))
	t.Logf("throttled in %d of %d periods", r.Throttled, periods)
	if len(r.False) > 0 || r.Throttled < periods/2 {
		t.Errorf("expected agents that are throttled most of the time, and no false alarm, found %v", r.False)
	}
}

// control runs a federator that is broken on purpose.
func control(t *testing.T, m mutant.Mutant, o verdicts.Options) verdicts.Result {
	t.Helper()
	suite.Full.Require(t)
	if _, long, err := verdicts.Length(); long || err != nil {
		t.Skipf("a control of the short run: %v", err)
	}
	binary, err := mutant.Build(t.Context(), root, t.TempDir(), m)
	if err != nil {
		t.Fatal(err)
	}
	o.Binary, o.World, o.Seed, o.Length, o.Patience = binary, verdicts.Worlds()[0], lab.Seed(), 30*time.Second, 15*time.Second
	return verdicts.Run(t, o)
}

func TestAFederatorThatJudgesHastilyIsCaught(t *testing.T) {
	r := control(t, mutant.JudgesHastily(), verdicts.Options{UntilFalse: true})
	t.Logf("%d false verdicts", len(r.False))
	if len(r.False) == 0 {
		t.Error("expected false verdicts of a federator that takes four lost echoes for silence, found none")
	}
}

func TestAFederatorThatJudgesThreeSecondsLateIsCaught(t *testing.T) {
	for _, l := range control(t, mutant.JudgesLate(), verdicts.Options{UntilLoss: true}).Losses {
		if late, judged := l.Late(); !late && judged {
			t.Errorf("expected a loss that is seen late, found %s", l)
		}
	}
}

// expect fails for everything that a result must not say.
func expect(t *testing.T, r verdicts.Result) {
	t.Helper()
	for _, e := range r.False {
		t.Errorf("a false alarm: %s", e)
	}
	count := 0
	for _, l := range r.Losses {
		late, judged := l.Late()
		if late || l.Back == 0 {
			t.Errorf("expected every agent to say within %v that the region is out, and that it is back: %s", verdicts.Bound, l)
		}
		if !judged {
			t.Logf("NOT JUDGED, another one was made instead: %s", l)
			continue
		}
		count++
	}
	if count == 0 {
		t.Error("expected a real loss that can be judged, found none")
	}
	if r.Detours == 0 {
		t.Error("expected a detour around a lost region, found none, so false ones would not have shown either")
	}
	if r.Counts.Answered == 0 {
		t.Error("expected answered echoes, found none")
	}
}

// publish writes the table into the docs, and all that is known to where the lab's
// results go.
func publish(t *testing.T, results []verdicts.Result) {
	t.Helper()
	for _, r := range results {
		if r.Elapsed == 0 {
			t.Fatalf("a world did not come to its end; the table stays what it was")
		}
	}
	b, err := json.MarshalIndent(results, "", "  ")
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%s", b)
	if dir := lab.Results(); dir != "" {
		if err := os.WriteFile(filepath.Join(dir, "verdicts.json"), b, 0o644); err != nil {
			t.Error(err)
		}
	}
	table := verdicts.Table(results)
	fmt.Println(table)
	fmt.Println(verdicts.Conditions(results))
	origin, err := result.Origin()
	if err != nil {
		t.Fatal(err)
	}
	table += "\nAll rows: " + origin + ".\n"
	if err := verdicts.WriteInto(filepath.Join(root, "docs", "reference", "measurements.md"), "# Measurements\n", table); err != nil {
		t.Error(err)
	}
}
