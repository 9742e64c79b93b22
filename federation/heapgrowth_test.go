package federation

import (
	"testing"
	"time"
)

func TestGCPercent(t *testing.T) {
	for mebibytes, want := range map[uint64]int{0: 100, 192: 100, 240: 80, 384: 50, 8192: 25} {
		if got := gcPercent(mebibytes << 20); got != want {
			t.Errorf("a live heap of %d MiB may grow by %d %%, want %d %%", mebibytes, got, want)
		}
	}
}

func TestMemoryIsReleasedOnceAfterABurst(t *testing.T) {
	var work bursts
	var allocated uint64
	now := time.Now()
	for _, step := range []struct {
		what      string
		after     time.Duration
		kibibytes uint64
		want      bool
	}{
		{"a small start", time.Second, 20 << 10, false},
		{"rest after it", time.Second, 100, false},
		{"a burst", time.Second, 100 << 10, false},
		{"its tail", time.Second, 2 << 10, false},
		{"rest after it", time.Second, 100, true},
		{"more rest", time.Hour, 100, false},
		{"a second burst", time.Second, 100 << 10, false},
		{"rest after it", time.Second, 100, true},
		{"a third burst at once", time.Second, 100 << 10, false},
		{"rest within the pause", time.Second, 100, false},
		{"rest after the pause", releasePause, 100, true},
	} {
		now = now.Add(step.after)
		allocated += step.kibibytes << 10
		if got := work.releaseDue(allocated, now); got != step.want {
			t.Errorf("%s, at %d KiB: got %t, want %t", step.what, allocated>>10, got, step.want)
		}
	}
}
