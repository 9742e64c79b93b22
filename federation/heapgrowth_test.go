package federation

import (
	"testing"
	"time"
)

// A heap of up to 192 MiB may double. A larger one may grow by 192 MiB (80 % of 240, 50 % of 384), but by at least 25 %.
func TestGCPercent(t *testing.T) {
	for mebibytes, want := range map[uint64]int{0: 100, 192: 100, 240: 80, 384: 50, 8192: 25} {
		if got := gcPercent(mebibytes << 20); got != want {
			t.Errorf("a live heap of %d MiB may grow by %d %%, want %d %%", mebibytes, got, want)
		}
	}
}

// Each step allocates and then polls. A release is due at the first quiet poll (under 1 MiB) after a burst (64 MiB or more), and at
// most once in releasePause.
func TestMemoryIsReleasedOnceAfterABurst(t *testing.T) {
	var work burstDetector
	var allocated uint64
	now := time.Now()
	for _, step := range []struct {
		what      string
		after     time.Duration
		kibibytes uint64
		want      bool
	}{
		{what: "a small start", after: time.Second, kibibytes: 20 << 10, want: false},
		{what: "rest after it", after: time.Second, kibibytes: 100, want: false},
		{what: "a burst", after: time.Second, kibibytes: 100 << 10, want: false},
		{what: "its tail", after: time.Second, kibibytes: 2 << 10, want: false},
		{what: "rest after it", after: time.Second, kibibytes: 100, want: true},
		{what: "more rest", after: time.Hour, kibibytes: 100, want: false},
		{what: "a second burst", after: time.Second, kibibytes: 100 << 10, want: false},
		{what: "rest after it", after: time.Second, kibibytes: 100, want: true},
		{what: "a third burst at once", after: time.Second, kibibytes: 100 << 10, want: false},
		{what: "rest within the pause", after: time.Second, kibibytes: 100, want: false},
		{what: "rest after the pause", after: releasePause, kibibytes: 100, want: true},
	} {
		now = now.Add(step.after)
		allocated += step.kibibytes << 10
		if got := work.releaseDue(allocated, now); got != step.want {
			t.Errorf("%s, at %d KiB: got %t, want %t", step.what, allocated>>10, got, step.want)
		}
	}
}
