package state

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/federator/federator/internal/wait"
)

// The leader's disk hangs, with or without a pending write (busy). Another of the three voters must commit within ten seconds.
// When the disk resumes, the old leader must catch up without causing an election. Time is virtual.
func TestHungDiskOfTheLeaderMakesTheOthersTakeOver(t *testing.T) {
	for _, busy := range []bool{true, false} {
		t.Run(fmt.Sprint("busy=", busy), func(t *testing.T) {
			withMemRegion(t, 3, keepDefaultOptions, func(r *memRegion) {
				old := r.members[0]
				time.Sleep(time.Second + 10*time.Millisecond) // the disk was just probed
				resume := old.hang()
				defer resume()
				deadline := time.Now().Add(10 * time.Second)
				if busy {
					// Barrier writes a log entry. The leader cannot know whether that entry will still be committed.
					if _, err := old.Barrier(r.Context()); !errors.Is(err, ErrUncertain) {
						r.Errorf("a write on the hung disk: got %v, want ErrUncertain", err)
					}
				}
				leader := r.awaitCommit(time.Until(deadline), r.members[1:]...)
				if _, known := old.Leader(); known || old.IsLeader() || !old.reports("disk-hung") {
					r.Errorf("the old leader knows a leader: %v, leads: %v, reports: %v; want false, false and disk-hung",
						known, old.IsLeader(), old.Health())
				}
				if _, err := old.Barrier(r.Context()); !errors.Is(err, ErrNotLeader) || !strings.Contains(err.Error(), old.dir) {
					r.Errorf("the refusal does not name the disk: %v", err)
				}

				term, goroutines := leader.Stats().Term, runtime.NumGoroutine()
				time.Sleep(2 * time.Minute)
				if grown := runtime.NumGoroutine() - goroutines; grown > 10 {
					r.Errorf("%d goroutines have piled up behind the disk", grown)
				}
				resume()
				time.Sleep(30 * time.Second)
				if got, want := old.AppliedIndex(), leader.AppliedIndex(); got != want || old.reports("disk-hung") || old.reports("disk-slow") {
					r.Errorf("after the hang, it has applied %d of %d entries, and reports %v; want all entries and no disk problem",
						got, want, old.Health())
				}
				if now := leader.Stats().Term; now != term {
					r.Errorf("the term went from %d to %d, want no election", term, now)
				}
			})
		})
	}
}

// Nothing is written, so only the periodic probe can find the hung disk. The problem must be reported within ten seconds, and
// end without an election.
func TestHungDiskIsReportedByAnIdleFollowerOrSoleReplica(t *testing.T) {
	for _, voters := range []int{1, 3} {
		withMemRegion(t, voters, keepDefaultOptions, func(r *memRegion) {
			last := r.members[voters-1]
			term := last.Stats().Term
			resume := last.hang()
			defer resume()
			time.Sleep(10 * time.Second)
			if !last.reports("disk-hung") {
				r.Errorf("one of %d voters reports %v, want disk-hung", voters, last.Health())
			}
			resume()
			synctest.Wait() // for the write that was pending
			r.awaitCommit(time.Second, r.members[0])
			if now := r.members[0].Stats().Term; now != term || last.reports("disk-hung") {
				r.Errorf("with %d voters, the term went from %d to %d, and it reports %v", voters, term, now, last.Health())
			}
		})
	}
}

// Each case lists the write latencies of three voters, the leader's first. Disks from one second up are reported as slow. When
// the leader stops, the other two must elect a stable leader within 20 terms.
func TestSlowDisksCauseNoEndlessElections(t *testing.T) {
	const ms = time.Millisecond
	for _, latencies := range [][3]time.Duration{
		{300 * ms, 300 * ms, 300 * ms},
		{2000 * ms, 2000 * ms, 2000 * ms},
		{6000 * ms, 6000 * ms, 6000 * ms},
		{6000 * ms, 0, 0},
		{0, 0, 2000 * ms},
	} {
		t.Run(fmt.Sprint(latencies), func(t *testing.T) {
			withMemRegion(t, 3, keepDefaultOptions, func(r *memRegion) {
				for i, m := range r.members {
					m.latency.Store(int64(latencies[i]))
				}
				time.Sleep(time.Minute)
				for i, m := range r.members {
					if slow := latencies[i] >= time.Second; m.reports("disk-slow") != slow {
						r.Errorf("with a latency of %s, it reports %v", latencies[i], m.Health())
					}
				}
				// The others must be able to elect a leader too.
				first := r.awaitCommit(10*time.Minute, r.members...)
				_ = first.Shutdown()
				leader := r.awaitCommit(15*time.Minute, r.members...)
				term := leader.Stats().Term
				for range 5 {
					r.awaitCommit(time.Minute, leader)
					time.Sleep(5 * time.Second)
				}
				if now := leader.Stats().Term; now != term || term > 20 {
					r.Errorf("a leader was elected in term %d, and the term is now %d; want the same term, at most 20", term, now)
				}
			})
		})
	}
}

// Voters with slow disks need longer elections. The timeout is at least base, and at least the time of eight writes to the local
// disk. It also doubles with each term without a leader after the first two, up to maxElectionTimeout.
func TestElectionTimeout(t *testing.T) {
	const base = 300 * time.Millisecond
	for _, tt := range []struct {
		name    string
		latency time.Duration
		terms   uint64 // how many have passed without a leader
		want    time.Duration
	}{
		{name: "a fast disk", latency: 5 * time.Millisecond, terms: 0, want: base},
		{name: "split votes", latency: 5 * time.Millisecond, terms: 2, want: base},
		// The third, fourth and fifth term each double the timeout.
		{name: "the voters do not answer in time", latency: 5 * time.Millisecond, terms: 5, want: 8 * base},
		// Eight writes take a second each.
		{name: "a slow disk", latency: time.Second, terms: 0, want: 8 * time.Second},
		{name: "the limit", latency: time.Hour, terms: 1000, want: maxElectionTimeout},
	} {
		if got := electionTimeout(base, tt.latency, tt.terms); got != tt.want {
			t.Errorf("%s: expected %s, found %s", tt.name, tt.want, got)
		}
	}
}

// Only the first measurement returns. The later reads time out, and must repeat its result.
func TestSpaceMeterAnswersWhileTheFileSystemHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answers := make(chan space, 1)
		defer close(answers)
		m := spaceMeter{measure: func(string) (space, error) { return <-answers, nil }}
		want := space{free: 7, size: 9}
		answers <- want
		for range 3 {
			if got, err := m.read(); got != want || err != nil {
				t.Errorf("expected %v, found %v, %v", want, got, err)
			}
		}
	})
}

// keepDefaultOptions is nil, so withMemRegion changes no option.
var keepDefaultOptions func(*Options)

// The clock jumps while a write is pending, as it does for a process that gets no CPU.
func TestDiskWatchIgnoresPausesOfTheProcess(t *testing.T) {
	for _, tt := range []struct {
		name        string
		pause, disk time.Duration
		slow, hung  bool
	}{
		{name: "a paused process", pause: 20 * time.Second, disk: 300 * time.Millisecond},
		{name: "a pause until the write has ended", pause: 20 * time.Second},
		{name: "a slow disk as well", pause: 20 * time.Second, disk: 2 * time.Second, slow: true},
		{name: "a hung disk as well", pause: 20 * time.Second, disk: 6 * time.Second, slow: true, hung: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var paused atomic.Int64
				var hung atomic.Bool
				clock := &wait.Clock{Source: func() time.Time { return time.Now().Add(time.Duration(paused.Load())) }}
				w := newDiskWatch(clock, func(time.Duration) {}, func(bool) { hung.Store(true) })
				for range 2 {
					_ = w.measure(func() error {
						paused.Add(int64(tt.pause))
						time.Sleep(tt.disk)
						return nil
					})
				}
				if slow := w.latency() >= slowWrite; slow != tt.slow || hung.Load() != tt.hung {
					t.Errorf("the disk counts as slow: %v, as hung: %v; want %v and %v", slow, hung.Load(), tt.slow, tt.hung)
				}
			})
		})
	}
}
