package performance

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// CPUTime returns the time for which the current threads of a process have run. It reads the
// scheduler's nanosecond counters, because clock ticks are too coarse for an idle process.
func CPUTime(tb testing.TB, pid int) time.Duration {
	tb.Helper()
	ran, _ := scheduled(tb, pid)
	return ran
}

// scheduled returns for how long and how often the current threads of a process have run.
func scheduled(tb testing.TB, pid int) (total time.Duration, count int64) {
	tb.Helper()
	paths, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
	if len(paths) == 0 {
		tb.Fatalf("no /proc/%d/task/*/schedstat: the process has ended, or this is not Linux", pid)
	}
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			continue // the thread has just ended
		}
		var ran, waited, times int64
		if _, err := fmt.Sscan(string(text), &ran, &waited, &times); err != nil {
			tb.Fatalf("%s: %v", path, err)
		}
		total += time.Duration(ran)
		count += times
	}
	return total, count
}

// Memory returns the current and the highest resident memory of a process, in bytes.
func Memory(tb testing.TB, pid int) (resident, peak float64) {
	tb.Helper()
	return statusBytes(tb, pid, "VmRSS"), statusBytes(tb, pid, "VmHWM")
}

// PrivateMemory returns the resident memory of a process without its mapped files, in bytes.
func PrivateMemory(tb testing.TB, pid int) float64 {
	tb.Helper()
	return statusBytes(tb, pid, "RssAnon")
}

func statusBytes(tb testing.TB, pid int, field string) float64 {
	tb.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		tb.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(status), field+":")
	var kibibytes float64
	if _, err := fmt.Sscan(rest, &kibibytes); err != nil {
		tb.Fatalf("read %s of process %d: %v", field, pid, err)
	}
	return kibibytes * 1024
}
