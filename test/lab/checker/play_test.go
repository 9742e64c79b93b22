//go:build e2e

package checker_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/federator/federator/test/lab/checker"
	"github.com/federator/federator/test/lab/mutant"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/suite"
)

// root is the module's.
const root = "../../.."

// patience is how long a scenario waits for what has to be before anything is judged.
const patience = 90 * time.Second

// scenario runs on a fleet without replicas and returns what the checker found.
type scenario func(t *testing.T, f *fleet.Fleet) checker.Report

// caught is a mutant, and words that one of the violations must have: a checker
// that fails for another reason has not caught it.
type caught struct {
	mutant.Mutant
	words string
}

// by reports whether any of the violations has the words.
func (c caught) by(all []checker.Violation) bool {
	return slices.ContainsFunc(all, func(v checker.Violation) bool { return strings.Contains(v.String(), c.words) })
}

// turns are how many scenarios are played at a time.
var turns = make(chan struct{}, 5)

// turn waits for one of them, and returns what gives it back.
func turn() (over func()) {
	turns <- struct{}{}
	return func() { <-turns }
}

// control runs a scenario on the true build, which must pass, and on the mutants,
// each of which must be caught. The mutants of all controls are built before anything
// is played: a compiler beside them would take the time that agents have.
func control(t *testing.T, play scenario, mutants ...caught) {
	t.Helper()
	suite.Full.Require(t)
	binaries := map[string]string{}
	for _, m := range mutants {
		binaries[m.Name] = m.build(t)
	}
	t.Parallel()
	t.Run("the true build passes", func(t *testing.T) {
		t.Parallel()
		defer turn()()
		passes(t, play)
	})
	for _, m := range mutants {
		t.Run(m.Name+" is caught", func(t *testing.T) {
			t.Parallel()
			defer turn()()
			m.catch(t, binaries[m.Name], play)
		})
	}
}

// passes plays a scenario on the true build.
func passes(t *testing.T, play scenario) {
	t.Helper()
	if report := plays(t, fleet.Program(t), play, func(r checker.Report) bool { return len(r.NotJudged) == 0 }); !report.OK() && !t.Failed() {
		t.Errorf("expected no violation, and something checked, found %v", report)
	}
}

// build returns the path of the mutant.
func (c caught) build(t *testing.T) string {
	t.Helper()
	binary, err := mutant.Build(t.Context(), root, t.TempDir(), c.Mutant)
	if err != nil {
		t.Fatal(err)
	}
	return binary
}

// catch plays a scenario on the mutant.
func (c caught) catch(t *testing.T, binary string, play scenario) {
	t.Helper()
	report := plays(t, binary, play, func(r checker.Report) bool { return c.by(r.Violations) || !c.by(r.NotJudged) })
	if !c.by(report.Violations) && !c.by(report.NotJudged) && !t.Failed() {
		t.Errorf("expected the checker to catch it (%s) and to say %q, found %v", c.Why, c.words, report)
	}
}

// maxPlays is how often a scenario is played at most.
const maxPlays = 3

// plays plays a scenario on a build and returns what its checker found, judged by
// measure. Where agents waited too long for a CPU to judge what counts, it is played again.
func plays(t *testing.T, binary string, play scenario, decides func(checker.Report) bool) checker.Report {
	t.Helper()
	for n := 1; ; n++ {
		var report checker.Report
		t.Run(fmt.Sprintf("play %d", n), func(t *testing.T) {
			f := fleet.New(t, binary)
			record := f.Record()
			report = play(t, f).Judged(record.Longest)
		})
		t.Log(report)
		if t.Failed() || decides(report) || n == maxPlays {
			return report
		}
		t.Log("NOT JUDGED: once more")
	}
}

// targets are replicas as checkers know them.
func targets(all []*fleet.Replica) []checker.Target {
	var out []checker.Target
	for _, r := range all {
		out = append(out, checker.Target{Region: r.Region, Name: r.Name, Socket: r.Sock, Peer: r.Peer, DNS: r.DNS, HTTP: r.HTTP})
	}
	return out
}

// during runs a checker beside what a scenario does, and returns its report.
func during(t *testing.T, c checker.Checker, do func()) checker.Report {
	stop := checker.Together(t.Context(), c)
	do()
	return stop()[0]
}
