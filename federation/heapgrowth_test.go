package federation

import "testing"

func TestOnlyALargeHeapIsCollectedMoreOften(t *testing.T) {
	for mebibytes, want := range map[uint64]int{0: 100, 256: 100, 320: 80, 512: 50, 8192: 40} {
		if got := gcPercent(mebibytes << 20); got != want {
			t.Errorf("a live heap of %d MiB may grow by %d %%, want %d %%", mebibytes, got, want)
		}
	}
}
