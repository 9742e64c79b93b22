package demo

import (
	"context"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/federator/federator/internal/lists"
	"github.com/federator/federator/internal/wait"
)

// This file has the measurements of "dev --story", which breaks one region, the victim, while a [Watch] records DNS answers.

// extraWait is how long the scenario keeps waiting after a deadline, to measure the delay.
const extraWait = 30 * time.Second

func (s *Story) outside(region string) func(*Replica) bool {
	return func(r *Replica) bool { return r.Region != region }
}

// lookupsWithVictim returns the included replicas' answers since t that contain an address of the broken region, [victim].
func (s *Story) lookupsWithVictim(t time.Time, include func(*Replica) bool) []lookup {
	network := networkOf(victimNumber)
	return s.watch.since(t, func(l *lookup) bool { return include(l.replica) && l.has(network) })
}

// measureRemoval waits until no answer has contained the victim for [goneAfter], and records the time from start to the last that did.
func (s *Story) measureRemoval(ctx context.Context, what string, start time.Time, limit time.Duration, include func(*Replica) bool) error {
	for {
		if !wait.For(ctx, 50*time.Millisecond) {
			return ctx.Err()
		}
		last := start
		for _, l := range s.lookupsWithVictim(start, include) {
			last = wait.Latest(last, l.answered)
		}
		m := measurement{what: what, since: start, took: last.Sub(start), limit: limit}
		stillAnswered := time.Since(last) < goneAfter
		if stillAnswered && time.Since(start) < limit+extraWait {
			continue
		}
		if stillAnswered {
			m.err = tooLate(fmt.Sprintf("still there after %v", time.Since(start).Round(time.Second)))
		}
		s.record(m)
		return nil
	}
}

// measureReturn records the time from start until every included replica has answered a lookup of service with the victim.
func (s *Story) measureReturn(ctx context.Context, what string, start time.Time, limit time.Duration, service string,
	include func(*Replica) bool) error {
	wanted := dnsName(service, s.Lab)
	for {
		if !wait.For(ctx, 50*time.Millisecond) {
			return ctx.Err()
		}
		first := map[string]time.Time{}
		for _, l := range s.lookupsWithVictim(start, include) {
			if l.name == wanted {
				first[l.replica.Name] = l.answered // the lookups are ordered newest first, so the oldest one wins
			}
		}
		m := measurement{what: what, since: start, limit: limit}
		var missing []string
		for _, r := range s.Replicas {
			at, ok := first[r.Name]
			switch {
			case !include(r):
			case !ok:
				missing = append(missing, r.Name)
			default:
				m.took = max(m.took, at.Sub(start))
			}
		}
		if len(missing) > 0 && time.Since(start) < limit+extraWait {
			continue
		}
		if len(missing) > 0 {
			m = m.until(time.Now())
			m.err = tooLate(fmt.Sprintf("not at %v after %v", missing, m.took.Round(time.Second)))
		}
		s.record(m)
		return nil
	}
}

// checkVictimStillServed checks that, since t, all answers of the other replicas for shop/catalog contain the victim.
// An earlier step has applied [catalogPolicy], which sends half of that service's traffic to the victim.
func (s *Story) checkVictimStillServed(t time.Time, what string) measurement {
	network := networkOf(victimNumber)
	wanted := dnsName("catalog", s.Lab)
	outside := s.outside(victim)
	asked := s.watch.since(t, func(l *lookup) bool { return outside(l.replica) && l.name == wanted })
	without := lists.Filter(asked, func(l lookup) bool { return !l.has(network) })
	m := measurement{what: what, note: fmt.Sprintf("in all of %d answers", len(asked))}
	switch {
	case len(asked) == 0:
		m.err, m.since = errNoLookups, t
		m = m.until(time.Now())
	case len(without) > 0:
		m.err = fmt.Errorf("%d of %d answers were without them", len(without), len(asked))
		// If all of them only timed out, record that with its period, so that a busy machine can excuse the failure.
		if l := worst(without); onlyLate(l.err) {
			m.err, m.since = fmt.Errorf("%w, the worst on %s: %w", m.err, l.replica.Name, l.err), l.asked
			m = m.until(l.answered)
		}
	}
	return m
}

func (s *Story) recordNoFailedLookups(t time.Time, what string) {
	all := s.watch.since(t, func(*lookup) bool { return true })
	m := measurement{what: what, note: fmt.Sprintf("all %d were answered", len(all))}
	if failed := s.watch.failed(t); len(failed) > 0 {
		l := worst(failed)
		m.err, m.since = fmt.Errorf("%d of %d failed, the worst on %s: %w", len(failed), len(all), l.replica.Name, l.err), l.asked
		m = m.until(l.answered)
	}
	if len(all) == 0 {
		m.err, m.since = errNoLookups, t
		m = m.until(time.Now())
	}
	s.record(m)
}

// worst returns the newest failed lookup that was not a timeout, or else the newest. lookups must be ordered newest first.
func worst(lookups []lookup) *lookup {
	if i := slices.IndexFunc(lookups, func(l lookup) bool { return !onlyLate(l.err) }); i >= 0 {
		return &lookups[i]
	}
	return &lookups[0]
}

// awaitAnswerEverywhere waits until every replica gives the expected answer for a name, and returns the time since start.
func (s *Story) awaitAnswerEverywhere(ctx context.Context, start time.Time, name string,
	isExpected func(*Replica, []string) bool) (time.Duration, error) {
	ctx, cancel := withTimeLimit(ctx, extraWait)
	defer cancel()
	for _, r := range s.Replicas {
		err := s.await(ctx, r.Name+" to answer "+name+" otherwise", func() error {
			addresses, err := lookupA(ctx, r.DNS, name)
			if err == nil && !isExpected(r, addresses) {
				err = fmt.Errorf("it answers %v", addresses)
			}
			return err
		})
		if err != nil {
			return time.Since(start), err
		}
	}
	return time.Since(start), nil
}

// The values for the parameter endpoints of kill and restart.
const withEndpoints, replicasOnly = true, false

// kill sends SIGKILL to replicas, and to their region's endpoints if asked, all at once, and returns the time.
func (s *Story) kill(replicas []*Replica, endpoints bool) time.Time {
	var targets []*process
	for _, r := range replicas {
		s.expectServing(r.Name, false)
		targets = append(targets, s.process(r.Name))
	}
	if endpoints {
		targets = append(targets, s.process(replicas[0].Region))
	}
	for _, p := range targets {
		s.Say("$ kill -KILL %d   # %s", p.pid(), p.name)
	}
	start := time.Now()
	for _, p := range targets {
		_ = p.Cmd.Process.Signal(syscall.SIGKILL)
	}
	for _, p := range targets {
		<-p.Gone
	}
	return start
}

// restart starts the processes that kill has ended.
func (s *Story) restart(replicas []*Replica, endpoints bool) error {
	if endpoints {
		if err := s.startEndpoints(replicas[0].Region); err != nil {
			return err
		}
	}
	for _, r := range replicas {
		if err := s.startAgent(r); err != nil {
			return err
		}
	}
	return s.writeManifest()
}

// healWithin limits the wait for full recovery between steps. It is not a product guarantee.
const healWithin = 90 * time.Second

// awaitRecovery waits until every replica is ready, answers for every region, and sees all other regions as reachable. It
// records a failure after a timeout.
func (s *Story) awaitRecovery(ctx context.Context) bool {
	start := time.Now()
	waiting, cancel := withTimeLimit(ctx, healWithin)
	defer cancel()
	err := s.awaitAllAnswers(waiting)
	if err == nil {
		for _, r := range s.Replicas {
			s.expectServing(r.Name, true)
		}
		// An answer may come from the last known state, so check the reachability too.
		err = s.awaitAllReachable(waiting)
	}
	if err != nil && ctx.Err() == nil {
		s.record(measurement{what: "the federation has recovered", since: start, took: time.Since(start), limit: healWithin,
			err: s.withExitLogs(ctx, err)})
	}
	return err == nil
}

// awaitAllReachable waits until every replica sees every other region reachable and fresh.
func (s *Story) awaitAllReachable(ctx context.Context) error {
	for _, r := range s.Replicas {
		err := s.await(ctx, r.Name+" to see every region", func() error {
			status, err := s.status(ctx, r)
			if err != nil {
				return err
			}
			if found := len(status.GetRegions()); found != len(sites()) {
				return fmt.Errorf("expected %d regions, found %d", len(sites()), found)
			}
			for _, region := range status.GetRegions() {
				if !region.GetOwn() && (region.GetReach() != "reachable" || region.GetFreshness() != "fresh") {
					return fmt.Errorf("found reach %q and freshness %q of %s", region.GetReach(), region.GetFreshness(), region.GetName())
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}
