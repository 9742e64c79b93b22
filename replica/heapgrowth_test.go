package replica

import (
	"testing"
	"time"
)

// gcPercent returns the GOGC value for the size of the live heap. Between collections, the heap may grow by 192 MiB, but by at least
// 25 % and at most 100 % of its size. The keys are sizes in MiB: 192 is 80 % of 240, and 50 % of 384.
func TestGCPercent(t *testing.T) {
	for mebibytes, want := range map[uint64]int{0: 100, 192: 100, 240: 80, 384: 50, 8192: 25} {
		if got := gcPercent(mebibytes << 20); got != want {
			t.Errorf("a live heap of %d MiB may grow by %d %%, want %d %%", mebibytes, got, want)
		}
	}
}

// A quiet replica with 40 MiB of live data returns memory once it has 10 MiB of garbage. Each step allocates and then polls.
func TestReleaserWaitsForGarbageAndQuiet(t *testing.T) {
	var release releaser
	var allocated uint64
	now := time.Now()
	for _, step := range []struct {
		what      string
		after     time.Duration
		kibibytes uint64
		want      bool
	}{
		{what: "a small start", after: time.Second, kibibytes: 8 << 10, want: false},
		{what: "rest after it", after: time.Second, kibibytes: 100, want: false},
		{what: "a burst", after: time.Second, kibibytes: 100 << 10, want: false},
		{what: "its tail", after: time.Second, kibibytes: 2 << 10, want: false},
		{what: "rest after it", after: time.Second, kibibytes: 100, want: true},
		{what: "more rest", after: time.Hour, kibibytes: 100, want: false},
		{what: "a little work", after: time.Second, kibibytes: 9 << 10, want: false},
		{what: "rest after it", after: time.Second, kibibytes: 100, want: false},
		{what: "the garbage of that rest", after: time.Second, kibibytes: 900, want: true},
		{what: "another burst at once", after: time.Second, kibibytes: 100 << 10, want: false},
		{what: "rest within the pause", after: time.Second, kibibytes: 100, want: false},
		{what: "rest after the pause", after: releasePause, kibibytes: 100, want: true},
	} {
		now = now.Add(step.after)
		allocated += step.kibibytes << 10
		if got := release.isDue(allocated, 40<<20, now); got != step.want {
			t.Errorf("%s, at %d KiB: got %t, want %t", step.what, allocated>>10, got, step.want)
		}
	}
}
