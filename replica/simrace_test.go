package replica

import (
	"runtime"
	"runtime/debug"
	"slices"
	"testing"
)

// protectRaceDetector runs the rest of a test on one CPU if the race detector is on. The test must not be parallel.
//
// In Go 1.26 all timers of a synctest bubble share one context of the detector, which crashes if two threads fire timers at the same
// moment. Whole federations fire enough of them for that. See unlockAndRun in the runtime, and go.dev/issue/78156.
func protectRaceDetector(t *testing.T) {
	if info, ok := debug.ReadBuildInfo(); ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		before := runtime.GOMAXPROCS(1)
		t.Cleanup(func() { runtime.GOMAXPROCS(before) })
	}
}
