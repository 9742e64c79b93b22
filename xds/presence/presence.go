// Package presence notices the sidecars that have lost their xDS stream, although they still run.
//
// Each replica remembers the latest stream of each of its sidecars. A while after one has ended, it asks the other replicas of
// the region whether they have had a later one. If none has, the sidecar is lost. The replica with the latest stream is thus
// the only one that reports it, and forgets it when it restarts.
package presence

import (
	"cmp"
	"net/netip"
	"slices"
	"sync"
	"time"
)

const (
	// A sidecar tries to connect at least every 3 seconds. One that has closed its stream gets longer, because its pod or its
	// program is probably ending.
	graceIfDropped, graceIfClosed = 10 * time.Second, 30 * time.Second
	// rememberFor is how long other replicas can ask about a stream that has ended. They may be slow to notice the end of theirs.
	rememberFor = 5 * time.Minute
	// forgetAfter ends the report of a sidecar of which nothing shows whether it runs.
	forgetAfter = 24 * time.Hour
	// The limits on the keys of streams that have ended.
	maxEnded, maxEndedPerIdentity = 40_000, 4_000
	// MaxKeys limits one question to another replica.
	MaxKeys = 2_000
)

// Sidecar describes the client of a stream.
type Sidecar struct {
	Identity string
	Address  netip.Addr
	// Name is that of its pod, or of its machine.
	Name  string
	InPod bool
	// Keys identify it across streams and replicas. Two streams with a common key have the same sidecar, or its replacement.
	Keys []string
	// Runs reports whether its pod or its lease still lives. It is nil if it has neither.
	Runs func() bool
}

// Lost is a sidecar that is connected to no replica.
type Lost struct {
	Sidecar
	Since time.Time
	// Dropped is true if the replica has ended the connection, and not the sidecar.
	Dropped bool
}

type stream struct {
	// Since is zero while the stream is open.
	Lost
	began time.Time
	// expected is true while the sidecar should come back, and confirmed if the other replicas do not have it.
	expected, confirmed bool
}

// Table has the streams of one replica. Its zero value is empty.
type Table struct {
	mu     sync.Mutex
	latest map[string]*stream
	ended  map[*stream]bool
	// endedKeys counts the keys of those for each identity, and under "" for all.
	endedKeys map[string]int
}

// Open notes a new stream, and returns what notes its end.
func (t *Table) Open(sidecar Sidecar, now time.Time) (end func(dropped bool, now time.Time)) {
	s := &stream{Lost: Lost{Sidecar: sidecar}, began: now}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.latest == nil {
		t.latest, t.ended, t.endedKeys = map[string]*stream{}, map[*stream]bool{}, map[string]int{}
	}
	for _, key := range s.Keys {
		if earlier := t.latest[key]; earlier != nil {
			t.forget(earlier)
		}
		t.latest[key] = s
	}
	return func(dropped bool, now time.Time) { t.end(s, dropped, now) }
}

func (t *Table) end(s *stream, dropped bool, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.latest[s.Keys[0]] != s || t.endedKeys[""] >= maxEnded || t.endedKeys[s.Identity] >= maxEndedPerIdentity {
		t.forget(s)
		return
	}
	s.Since, s.Dropped = now, dropped
	s.expected = dropped || s.Runs != nil
	t.ended[s] = true
	t.count(s, len(s.Keys))
}

func (t *Table) forget(s *stream) {
	for _, key := range s.Keys {
		if t.latest[key] == s {
			delete(t.latest, key)
		}
	}
	if t.ended[s] {
		delete(t.ended, s)
		t.count(s, -len(s.Keys))
	}
}

func (t *Table) count(s *stream, keys int) {
	for _, owner := range []string{"", s.Identity} {
		if t.endedKeys[owner] += keys; t.endedKeys[owner] == 0 {
			delete(t.endedKeys, owner)
		}
	}
}

// Ages returns how long ago the latest stream of each known key began.
func (t *Table) Ages(keys []string, now time.Time) map[string]time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	ages := map[string]time.Duration{}
	for _, key := range keys {
		if s := t.latest[key]; s != nil {
			ages[key] = now.Sub(s.began)
		}
	}
	return ages
}

// Ask returns the least of the [Table.Ages] of the other replicas. complete is false if too few have answered to call a sidecar lost.
type Ask func(keys []string) (ages map[string]time.Duration, complete bool)

// Review decides which sidecars are lost. It asks only if one is overdue.
func (t *Table) Review(now time.Time, ask Ask) {
	overdue, keys := t.overdue(now)
	if len(overdue) == 0 {
		return
	}
	ages, complete := ask(keys)
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, s := range overdue {
		hasMoved := func(key string) bool {
			age, found := ages[key]
			return found && age < now.Sub(s.began)
		}
		s.expected = !slices.ContainsFunc(s.Keys, hasMoved)
		s.confirmed = complete
	}
}

// overdue returns the streams whose sidecar should be back, and their keys. It forgets those that are no longer needed.
func (t *Table) overdue(now time.Time) (streams []*stream, keys []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for s := range t.ended {
		age := now.Sub(s.Since)
		switch {
		case !s.expected:
			if age >= rememberFor {
				t.forget(s)
			}
		case s.Runs != nil && !s.Runs(), s.Runs == nil && age >= forgetAfter:
			s.expected = false
		case (age >= graceIfClosed || s.Dropped && age >= graceIfDropped) && len(keys)+len(s.Keys) <= MaxKeys:
			streams = append(streams, s)
			keys = append(keys, s.Keys...)
		}
	}
	return streams, keys
}

// Lost returns the result of the last review, the longest lost first.
func (t *Table) Lost() (lost []Lost) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for s := range t.ended {
		if s.expected && s.confirmed {
			lost = append(lost, s.Lost)
		}
	}
	slices.SortFunc(lost, func(a, b Lost) int { return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.Name, b.Name)) })
	return lost
}
