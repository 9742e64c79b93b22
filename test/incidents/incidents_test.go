//go:build e2e

package incidents

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/federator/federator/test/internal/load"
	"github.com/federator/federator/test/internal/world"
	"github.com/federator/federator/test/support/suite"
)

// namedWithin is how long after the first failed call check may still be silent.
const namedWithin = 30 * time.Second

// incident is a row of the table.
type incident struct {
	// name is that of the row's service in the namespace shop, and of its other objects.
	name string
	// sample is true for the rows that run without FULL=1.
	sample bool
	// build starts a healthy service. It returns the call of its client, and what will break it.
	build func(*fixture) (load.Call, fault)
	// cause is a pattern for what check must have found. subject is what it must name, by default the service.
	cause, subject string
	// counted says how the failed calls are counted. It is zero if they pass nothing that reports traffic.
	counted counting
	// vanishes is true if the name of the service stops resolving. Concurrent calls share a lookup, which counts once.
	vanishes bool
	// mayMiss is the number of failed calls that may be in no report.
	mayMiss int
	// foreseen is true if check must also warn before the first call fails.
	foreseen bool
}

func TestEveryOutageIsNamed(t *testing.T) {
	t.Parallel()
	playIncidents(t, incidents, sampleOfCallerFaults(), world.Region{Name: "west"})
}

func TestAnOutageBetweenNetworksIsNamed(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	playIncidents(t, acrossNetworks, nil, world.Region{Name: "west", Network: "west", Gateways: 1}, world.Region{Name: "east", Network: "east"})
}

func playIncidents(t *testing.T, table []incident, ofCallers []callerFault, regions ...world.Region) {
	rows := slices.DeleteFunc(slices.Clone(table), func(row incident) bool { return !row.sample && !suite.Full.Selected() })
	var names []string
	for _, row := range rows {
		names = append(names, row.name)
	}
	shared := newTestbed(t, regions...)
	var beside sync.WaitGroup
	defer beside.Wait()
	beside.Go(func() { shared.playCallerFaults(t, ofCallers) })
	shared.playAll(t, names, func(i int, s *fixture) { rows[i].play(s) })
}

func (row incident) play(s *fixture) {
	if row.counted == atTheGateway {
		s.countingEdge.Lock()
		defer s.countingEdge.Unlock()
	}
	about := mentioning(cmp.Or(row.subject, s.service))
	call, breakIt := row.build(s)
	everything := about
	if s.chain != nil {
		everything = s.chain.mentions()
	}
	s.AwaitAnswer(call.Within(callTimeout), "ok")
	calls := s.startCalls(call)
	calls.AwaitAnswers(8, "ok")
	before := s.awaitQuiet(everything, row.counted)

	broken := time.Now()
	repair := breakIt()
	failed := s.awaitFirstFailure(calls, broken)
	s.awaitCause(row, about, broken, failed)
	if s.chain != nil {
		s.awaitCulprit(failed)
	}
	s.Await("an alert", func() error {
		names, err := s.prometheus.firing(about)
		if err == nil && len(names) == 0 {
			return errors.New("none fires")
		}
		s.Logf("alerts: %v", names)
		return err
	})

	repair()
	repaired := time.Now()
	calls.AwaitAnswers(20, "ok")
	s.awaitQuiet(everything, uncounted)
	s.Logf("cleared %.0f s after the repair", time.Since(repaired).Seconds())
	s.compareCounts(row, before, calls.Stop().Since(before.at))
}

// awaitFirstFailure returns when the first call failed. A call that hangs counts from when it began.
func (s *fixture) awaitFirstFailure(calls *load.Load, since time.Time) (at time.Time) {
	s.Helper()
	s.Await("a call to fail", func() error {
		failures := calls.Outcomes().Since(since.Add(-callInterval)).Failures()
		if len(failures) == 0 {
			return errors.New("none has")
		}
		s.Log(failures[0])
		at = failures[0].Began
		return nil
	})
	return at
}

// awaitCause expects check to name the cause in time, with a next step.
func (s *fixture) awaitCause(row incident, about *regexp.Regexp, broken, failed time.Time) {
	s.Helper()
	cause := regexp.MustCompile("(?is)" + row.cause)
	var results []checkResult
	named := -1
	s.Await("a result of check", func() error {
		results = s.checks.since(failed, about)
		for i, r := range results {
			for _, p := range r.problems {
				// The name of a row must not pass for its cause.
				if cause.MatchString(p.GetFound()) && !cause.MatchString(s.service) && p.GetAction() != "" {
					s.Logf("%.0f s after the first failure, check says\n%s", r.began.Sub(failed).Seconds(), describe(p))
					// The rows share a world, and none may be blamed for another.
					if blamed := p.GetCausedBy(); blamed != "" && !strings.Contains(blamed, cmp.Or(row.subject, s.service)) {
						s.Errorf("check blames %s", blamed)
					}
					named = i
					return nil
				}
			}
			if r.began.Sub(failed) > namedWithin {
				return nil
			}
		}
		return fmt.Errorf("%d checks have not named the cause", len(results))
	})
	if named < 0 {
		s.Errorf("after %v, check has not named the cause %q", namedWithin, row.cause)
		for _, p := range results[len(results)-1].problems {
			s.Logf("it says\n%s", describe(p))
		}
	}
	warned := func(r checkResult) bool { return len(r.problems) > 0 && r.began.Before(failed.Add(-10*time.Second)) }
	if row.foreseen && !slices.ContainsFunc(s.checks.since(broken, about), warned) {
		s.Error("check gave no warning before the calls failed")
	}
}

// awaitQuiet waits until no problem and no alert is about a subject, and returns the failures that are counted by then.
func (s *fixture) awaitQuiet(about *regexp.Regexp, counted counting) tally {
	s.Helper()
	began := time.Now()
	s.Await("check and the alerts to be quiet", func() error {
		names, err := s.prometheus.firing(about)
		if len(names) > 0 {
			err = fmt.Errorf("these alerts fire: %v", names)
		}
		return errors.Join(err, s.checks.quiet(began, about))
	})
	return s.startCounting(counted)
}
