package cpuwait

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/federator/federator/internal/wait"
)

// How often a [Record] looks at threads, and sees how late it is itself.
const (
	lookEvery = 200 * time.Millisecond
	wakeEvery = 20 * time.Millisecond
)

// Record tracks how long the threads of some processes waited for a CPU. It is safe for concurrent
// use.
//
// The time by which this process wakes up late counts as a wait for all groups, because it delays
// every measurement.
type Record struct {
	groups func() map[int]string
	end    func()
	clock  wait.Clock

	mu      sync.Mutex
	looks   []time.Time
	threads map[thread]*threadWaits
}

// thread is one of a process.
type thread struct{ process, id int }

// threadWaits is how long a thread has waited: at the look numbered first, and at each after
// it until the thread ended.
type threadWaits struct {
	group  string
	first  int
	waited []time.Duration
	raw    time.Duration // as the kernel said last
}

// own is the group of this process.
const own = ""

// wakes stands for the time by which this process woke up late.
var wakes = thread{}

// Keep starts recording until [Record.End]. groups returns the other processes to watch, by PID,
// with the name of their group. It is called repeatedly, and must omit processes that have exited,
// because PIDs are reused. It may be nil.
func Keep(groups func() map[int]string) *Record {
	r := &Record{groups: groups, threads: map[thread]*threadWaits{}}
	stopWatching := r.clock.Watch(wakeEvery)
	r.look()
	ctx, cancel := context.WithCancel(context.Background())
	var looking sync.WaitGroup
	looking.Go(func() {
		defer stopWatching()
		for wait.For(ctx, lookEvery) {
			r.look()
		}
	})
	r.end = func() {
		cancel()
		looking.Wait()
	}
	return r
}

// look reads how long all threads have waited.
func (r *Record) look() {
	var groups map[int]string
	if r.groups != nil {
		groups = r.groups()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	n := len(r.looks)
	r.looks = append(r.looks, time.Now())
	r.note(n, wakes, own, r.clock.Paused())
	r.lookAt(n, os.Getpid(), own)
	for process, group := range groups {
		r.lookAt(n, process, group)
	}
}

func (r *Record) lookAt(look, process int, group string) {
	tasks := filepath.Join("/proc", strconv.Itoa(process), "task")
	all, err := os.ReadDir(tasks)
	if err != nil {
		return // it has ended
	}
	for _, t := range all {
		id, _ := strconv.Atoi(t.Name()) // it is a number
		if waited, ok := waited(filepath.Join(tasks, t.Name())); ok {
			r.note(look, thread{process, id}, group, waited)
		}
	}
}

// note records the total wait of a thread. A thread that was missing from the previous sample may
// be old, or may reuse an ID, so its increase is limited to the time since that sample.
func (r *Record) note(look int, t thread, group string, raw time.Duration) {
	l := r.threads[t]
	if l == nil {
		l = &threadWaits{group: group, first: look}
		r.threads[t] = l
	}
	next := l.first + len(l.waited)
	if next > look {
		return // listed twice, while other threads came and went
	}
	more := raw - l.raw
	if more < 0 {
		more = raw
	}
	if len(l.waited) == 0 || next < look || raw < l.raw {
		more = min(more, r.looks[look].Sub(r.looks[max(0, look-1)]))
	}
	l.raw = raw
	for len(l.waited) < look-l.first { // it was not seen for a moment
		l.waited = append(l.waited, l.at(look))
	}
	l.waited = append(l.waited, l.at(look)+more)
}

// at is how long the thread had waited by a look.
func (l *threadWaits) at(look int) time.Duration {
	if look < l.first || len(l.waited) == 0 {
		return 0
	}
	return l.waited[min(look-l.first, len(l.waited)-1)]
}

// Longest returns the longest CPU wait of any thread between from and to. It considers this process
// and the given groups, or all groups if none is given.
func (r *Record) Longest(from, to time.Time, groups ...string) time.Duration {
	if !to.After(from) {
		return 0
	}
	r.mu.Lock()
	old := to.After(r.looks[len(r.looks)-1])
	r.mu.Unlock()
	if old {
		r.look()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	after, _ := slices.BinarySearchFunc(r.looks, from, func(look, at time.Time) int {
		if look.After(at) {
			return 1
		}
		return -1
	})
	longest := time.Duration(0)
	for _, l := range r.threads {
		if l.group == own || len(groups) == 0 || slices.Contains(groups, l.group) {
			longest = max(longest, r.within(l, max(1, after), from, to))
		}
	}
	return longest
}

// within returns the wait of one thread between from and to. after is the index of the first sample
// after from.
//
// The kernel reports a wait when it ends, so a wait that is longer than the sampling interval began
// before the previous sample.
func (r *Record) within(l *threadWaits, after int, from, to time.Time) time.Duration {
	sum := time.Duration(0)
	for i := after; i < len(r.looks); i++ {
		more := l.at(i) - l.at(i-1)
		if more == 0 {
			continue
		}
		begin, end := r.looks[i-1], r.looks[i]
		if long := end.Add(-more); long.Before(begin) {
			begin = long
		}
		if begin.Before(from) {
			begin = from
		}
		if end.After(to) {
			end = to
		}
		sum += max(0, min(more, end.Sub(begin)))
	}
	return min(sum, to.Sub(from))
}

// waited is for how long a thread has waited for a CPU in its life, where the kernel
// says it (Linux with schedstat).
func waited(thread string) (time.Duration, bool) {
	b, err := os.ReadFile(filepath.Join(thread, "schedstat"))
	if err != nil {
		return 0, false
	}
	fields := strings.Fields(string(b)) // nanoseconds on a CPU, nanoseconds of waiting for one, turns
	if len(fields) < 2 {
		return 0, false
	}
	n, err := strconv.ParseInt(fields[1], 10, 64)
	return time.Duration(n), err == nil
}

// Forget forgets what was before a moment, so that a long test keeps no more than it
// needs.
func (r *Record) Forget(before time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	old := 0
	for old < len(r.looks)-1 && r.looks[old+1].Before(before) {
		old++
	}
	r.looks = slices.Clone(r.looks[old:])
	for t, l := range r.threads {
		if l.first+len(l.waited) <= old {
			delete(r.threads, t)
			continue
		}
		l.waited = slices.Clone(l.waited[max(0, old-l.first):])
		l.first = max(0, l.first-old)
	}
}

// End ends the record, which can still be asked.
func (r *Record) End() { r.end() }
