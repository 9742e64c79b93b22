package demo

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// simulatedStory returns a Story without processes, whose lookups the test provides.
func simulatedStory(t *testing.T) *Story {
	l := &Lab{Plan: testPlan(), dir: t.TempDir(), out: io.Discard, began: time.Now(),
		processes: map[string]*process{}, expectedDown: map[string]bool{}}
	return &Story{Lab: l, watch: newWatch(l, time.Second), waits: func(time.Time, time.Time, ...string) time.Duration { return 0 }}
}

// answer records a lookup of a service, with the given result, at every replica that match selects.
func (s *Story) answer(service string, match func(*Replica) bool, err error, addresses ...string) {
	s.watch.mu.Lock()
	defer s.watch.mu.Unlock()
	for _, r := range s.Replicas {
		if match(r) {
			s.watch.lookups = append(s.watch.lookups, lookup{
				asked: time.Now(), answered: time.Now(), replica: r, name: dnsName(service, s.Lab), addresses: addresses, err: err,
			})
		}
	}
}

func only(names ...string) func(*Replica) bool {
	return func(r *Replica) bool { return slices.Contains(names, r.Name) }
}

func all(*Replica) bool { return true }

// 127.10.1.x are the addresses of the victim, us-west. The last answer with one of them outside of that region comes after two
// seconds. The later answer of us-west-0 does not count.
func TestMeasureRemovalUsesLastAnswerWithVictim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := simulatedStory(t)
		start := time.Now()
		s.answer("catalog", all, nil, "127.10.1.11")
		time.AfterFunc(2*time.Second, func() { s.answer("catalog", only("asia-east-0"), nil, "127.10.1.11", "127.10.2.11") })
		time.AfterFunc(3*time.Second, func() { s.answer("catalog", all, nil, "127.10.2.11") })
		time.AfterFunc(4*time.Second, func() { s.answer("catalog", only("us-west-0"), nil, "127.10.1.11") })
		// An address counts as gone after 1.5 s without it (goneAfter). This answer keeps the measurement from ending before two
		// seconds.
		time.AfterFunc(time.Second, func() { s.answer("catalog", only("eu-central-1"), nil, "127.10.1.12") })
		if err := s.measureRemoval(t.Context(), "x", start, 5*time.Second, s.outside(victim)); err != nil {
			t.Fatal(err)
		}
		if m := s.measurements[0]; m.took != 2*time.Second || !m.ok() {
			t.Errorf("got %+v, want 2s", m)
		}
	})
}

// If DNS keeps returning an address of the broken region (the victim, 127.10.1.x), measureRemoval gives up and records a
// failure.
func TestMeasureRemovalTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := simulatedStory(t)
		// The victim's address stays in the answers for longer than the limit and extraWait together.
		for i := range 100 {
			time.AfterFunc(time.Duration(i)*time.Second, func() { s.answer("catalog", all, nil, "127.10.1.11") })
		}
		if err := s.measureRemoval(t.Context(), "x", time.Now(), 5*time.Second, s.outside(victim)); err != nil {
			t.Fatal(err)
		}
		if err := failures(s.measurements); err == nil || !strings.Contains(err.Error(), "still there") {
			t.Errorf("got %v, want a failure that says that the address is still there", err)
		}
		time.Sleep(100 * time.Second) // let the remaining timers fire
	})
}

// measureReturn measures how long it takes until all replicas outside the recovered region (the victim, 127.10.1.x) answer with its
// addresses again. For the service catalog that is one second. The earlier answers are for another service, or from one replica.
func TestMeasureReturnWaitsForLastReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := simulatedStory(t)
		start := time.Now()
		time.AfterFunc(time.Second, func() { s.answer("catalog", all, nil, "127.10.1.11") })
		time.AfterFunc(500*time.Millisecond, func() { s.answer("checkout", all, nil, "127.10.1.1") })
		time.AfterFunc(250*time.Millisecond, func() { s.answer("catalog", only("asia-east-2"), nil, "127.10.1.11") })
		if err := s.measureReturn(t.Context(), "x", start, 5*time.Second, "catalog", s.outside(victim)); err != nil {
			t.Fatal(err)
		}
		if m := s.measurements[0]; m.took != time.Second || !m.ok() {
			t.Errorf("got %+v, want 1s", m)
		}
	})
}

// Every replica but asia-east-2 returns an address of the recovered region (the victim, 127.10.1.x) again. measureReturn times
// out, and names that replica.
func TestMeasureReturnNamesReplicaWithoutVictim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := simulatedStory(t)
		s.answer("catalog", func(r *Replica) bool { return r.Name != "asia-east-2" }, nil, "127.10.1.11")
		if err := s.measureReturn(t.Context(), "x", time.Now(), 5*time.Second, "catalog", s.outside(victim)); err != nil {
			t.Fatal(err)
		}
		if err := failures(s.measurements); err == nil || !strings.Contains(err.Error(), "asia-east-2") ||
			strings.Contains(err.Error(), "asia-east-1") {
			t.Errorf("got %v, want a failure that names only asia-east-2", err)
		}
	})
}

// checkVictimStillServed passes only if there were lookups, and every answer had an address of us-west (the victim, 127.10.1.x).
func TestStillSeenFailsOnOneAnswerWithoutVictim(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := simulatedStory(t)
		start := time.Now()
		if m := s.checkVictimStillServed(start, "x"); m.ok() {
			t.Error("the check passed without any lookup")
		}
		s.answer("catalog", all, nil, "127.10.1.11")
		if m := s.checkVictimStillServed(start, "x"); !m.ok() {
			t.Errorf("got %+v, want the check to pass", m)
		}
		// The six replicas outside us-west have answered with its address. This seventh answer has none.
		s.answer("catalog", only("eu-central-0"), nil, "127.10.2.11")
		if m := s.checkVictimStillServed(start, "x"); m.ok() || !strings.Contains(m.found(), "1 of 7") {
			t.Errorf("got %s, want a failure for 1 of 7 answers", m.found())
		}
	})
}

// recordNoFailedLookups passes only if there were lookups since start, and none failed. s.answer records one simulated lookup at
// each selected replica, of nine in all.
func TestFailedLookupFailsTheMeasurement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := simulatedStory(t)
		s.answer("catalog", only("us-west-0"), errors.New("before"))
		time.Sleep(time.Second)
		start := time.Now()
		s.recordNoFailedLookups(start, "nothing asked")
		s.answer("catalog", all, nil, "127.10.2.11")
		s.recordNoFailedLookups(start, "all answered")
		s.answer("catalog", only("asia-east-0"), errors.New("timeout"))
		s.recordNoFailedLookups(start, "one failed")
		for i, want := range []string{"nothing was looked up", "all 9 were answered", "1 of 10 failed, the worst on asia-east-0: timeout"} {
			wantOK := i == 1 // the failure before start does not count, and all nine replicas have answered
			if got := s.measurements[i].found(); got != want || s.measurements[i].ok() != wantOK {
				t.Errorf("got %q, want %q", got, want)
			}
		}
	})
}
