package state

import (
	"strings"
	"testing"
)

// A disk is low if less than a tenth is free, and that is also less than 1 GiB or 1,000 inodes.
func TestLowSpaceThresholds(t *testing.T) {
	const mib, gib = 1 << 20, 1 << 30
	for _, tt := range []struct {
		name string
		space
		low bool
	}{
		{"an empty small volume", space{free: 64 * mib, size: 64 * mib}, false},
		{"a small volume that is nearly full", space{free: 5 * mib, size: 64 * mib}, true},
		{"a large one with a few GiB left", space{free: 5 * gib, size: 500 * gib}, false},
		{"a large one with little left", space{free: gib - 1, size: 500 * gib}, true},
		{"a full one", space{free: 0, size: 500 * gib}, true},
		{"one that has no size", space{}, false},
		{"no free inodes", space{free: 50 * gib, size: 100 * gib, freeFiles: 0, files: 6_000_000}, true},
		{"few inodes, of which most are free", space{free: 50 * gib, size: 100 * gib, freeFiles: 900, files: 1000}, false},
	} {
		const wantCode = "disk-low"
		err := tt.lowSpaceError("/data")
		if (err != nil) != tt.low {
			t.Errorf("%s: expected low: %v, found %v", tt.name, tt.low, err)
		}
		if err != nil && (CodeOf(err) != wantCode || !strings.Contains(err.Error(), "/data")) {
			t.Errorf("%s: expected the code %s and the directory, found %v", tt.name, wantCode, err)
		}
	}
}

func TestSpaceOf(t *testing.T) {
	at, err := spaceOf(t.TempDir())
	if err != nil || at.size == 0 || at.free > at.size {
		t.Errorf("found %+v, %v; want a size above 0, and no more free space than that", at, err)
	}
	if _, err := spaceOf(t.TempDir() + "/missing"); err == nil {
		t.Error("expected an error for a missing directory")
	}
}
