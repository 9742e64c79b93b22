package demo

import (
	"context"
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/federator/federator/internal/wait"
)

// extraWait is how long the scenario keeps waiting after a deadline, to measure the delay.
const extraWait = 30 * time.Second

// outside selects the replicas of the other regions.
func (s *Story) outside(region string) func(*Replica) bool {
	return func(r *Replica) bool { return r.Region != region }
}

// lookupsWithVictim are the lookups by replicas since t whose answer shows the victim.
func (s *Story) lookupsWithVictim(t time.Time, by func(*Replica) bool) []lookup {
	network := networkOf(victimK)
	return s.watch.since(t, func(l *lookup) bool { return by(l.replica) && l.has(network) })
}

// measureRemoval records how long after start the last answer by replicas showed an
// address of the victim.
func (s *Story) measureRemoval(ctx context.Context, what string, start time.Time, bound time.Duration, by func(*Replica) bool) error {
	for {
		if !wait.For(ctx, 50*time.Millisecond) {
			return ctx.Err()
		}
		last := start
		for _, l := range s.lookupsWithVictim(start, by) {
			if l.answered.After(last) {
				last = l.answered
			}
		}
		f := measurement{what: what, since: start, took: last.Sub(start), bound: bound}
		if time.Since(last) < quiet && time.Since(start) < bound+extraWait {
			continue
		}
		if time.Since(last) < quiet {
			f.err = tooLate(fmt.Sprintf("still there after %v", time.Since(start).Round(time.Second)))
		}
		s.record(f)
		return nil
	}
}

// measureReturn records how long after start every replica's answers for a service showed
// the victim.
func (s *Story) measureReturn(ctx context.Context, what string, start time.Time, bound time.Duration, service string, by func(*Replica) bool) error {
	wanted := name(service, s.Lab)
	for {
		if !wait.For(ctx, 50*time.Millisecond) {
			return ctx.Err()
		}
		first := map[string]time.Time{}
		for _, l := range s.lookupsWithVictim(start, by) {
			if l.name == wanted {
				first[l.replica.Name] = l.answered // the lookups are ordered newest first, so the oldest one wins
			}
		}
		f := measurement{what: what, since: start, bound: bound}
		var missing []string
		for _, r := range s.Replicas {
			at, ok := first[r.Name]
			switch {
			case !by(r):
			case !ok:
				missing = append(missing, r.Name)
			default:
				f.took = max(f.took, at.Sub(start))
			}
		}
		if len(missing) > 0 && time.Since(start) < bound+extraWait {
			continue
		}
		if len(missing) > 0 {
			f = f.until(time.Now())
			f.err = tooLate(fmt.Sprintf("not at %v after %v", missing, f.took.Round(time.Second)))
		}
		s.record(f)
		return nil
	}
}

// stillSeen checks that, since t, all answers of the other replicas for shop/catalog contain the victim.
func (s *Story) stillSeen(t time.Time, what string) measurement {
	network, wanted, outside := networkOf(victimK), name("catalog", s.Lab), s.outside(victim)
	asked := s.watch.since(t, func(l *lookup) bool { return outside(l.replica) && l.name == wanted })
	var without []lookup
	for _, l := range asked {
		if !l.has(network) {
			without = append(without, l)
		}
	}
	f := measurement{what: what, note: fmt.Sprintf("in all of %d answers", len(asked))}
	switch {
	case len(asked) == 0:
		f.err, f.since = errNoLookups, t
		f = f.until(time.Now())
	case len(without) > 0:
		f.err = fmt.Errorf("%d of %d answers were without them", len(without), len(asked))
		if l := worst(without); slow(l.err) {
			f.err, f.since = fmt.Errorf("%w, the worst on %s: %w", f.err, l.replica.Name, l.err), l.asked
			f = f.until(l.answered)
		}
	}
	return f
}

// recordNoFailedLookups records that no lookup has failed since t.
func (s *Story) recordNoFailedLookups(t time.Time, what string) {
	all := s.watch.since(t, func(*lookup) bool { return true })
	f := measurement{what: what, note: fmt.Sprintf("all %d were answered", len(all))}
	if failed := s.watch.failed(t); len(failed) > 0 {
		l := worst(failed)
		f.err, f.since = fmt.Errorf("%d of %d failed, the worst on %s: %w", len(failed), len(all), l.replica.Name, l.err), l.asked
		f = f.until(l.answered)
	}
	if len(all) == 0 {
		f.err, f.since = errNoLookups, t
		f = f.until(time.Now())
	}
	s.record(f)
}

// worst returns the newest lookup that failed for another reason than a timeout, or else the newest one. The lookups must be
// ordered newest first.
func worst(lookups []lookup) *lookup {
	return &lookups[max(0, slices.IndexFunc(lookups, func(l lookup) bool { return !slow(l.err) }))]
}

// everywhere waits until every replica gives the expected answer for a name, and returns the time from start until the last
// one did.
func (s *Story) everywhere(ctx context.Context, start time.Time, name string, right func(*Replica, []string) bool) (time.Duration, error) {
	ctx, cancel := within(ctx, extraWait)
	defer cancel()
	for _, r := range s.Replicas {
		err := s.await(ctx, r.Name+" to answer "+name+" otherwise", func() error {
			addresses, err := ask(ctx, r.DNS, name)
			if err == nil && !right(r, addresses) {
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

// kill sends SIGKILL to replicas, and to their region's endpoints if asked, all at once, and returns the time.
func (s *Story) kill(replicas []*Replica, endpoints bool) time.Time {
	var targets []*process
	for _, r := range replicas {
		s.expect(r.Name, false)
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

// restart runs the same commands again.
func (s *Story) restart(replicas []*Replica, endpoints bool) error {
	if endpoints {
		if err := s.startEndpoints(replicas[0].Region); err != nil {
			return err
		}
	}
	for _, r := range replicas {
		if err := s.startAgent(r, true); err != nil {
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
	waiting, cancel := within(ctx, healWithin)
	defer cancel()
	err := s.settled(waiting)
	if err == nil {
		for _, r := range s.Replicas {
			s.expect(r.Name, true)
		}
		// An answer may come from the last known state, so check the reachability too.
		err = s.awaitAllReachable(waiting)
	}
	if err != nil && ctx.Err() == nil {
		s.record(measurement{what: "the federation has recovered", since: start, took: time.Since(start), bound: healWithin, err: s.explain(ctx, err)})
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
