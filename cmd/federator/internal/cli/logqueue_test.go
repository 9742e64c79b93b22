package cli

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// destination records lines. Its before function can delay or fail a write.
type destination struct {
	before func() error
	lines  []string
}

func (d *destination) Write(p []byte) (int, error) {
	if err := d.before(); err != nil {
		return 0, err
	}
	d.lines = append(d.lines, strings.TrimSpace(string(p)))
	return len(p), nil
}

func reportingWriter(d *destination) *logQueue {
	w := newLogQueue(d)
	w.OnRecovery(func(dropped uint64) { fmt.Fprintln(w, "dropped", dropped) })
	return w
}

// Five lines take a second each, which in total exceeds stallTimeout. Flush keeps waiting, because the destination makes
// progress.
func TestFlushWaitsForASlowDestination(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &destination{before: func() error {
			time.Sleep(time.Second)
			return nil
		}}
		w := reportingWriter(d)
		want := []string{"a", "b", "c", "d", "e"}
		for _, line := range want {
			fmt.Fprintln(w, line)
		}
		w.Flush()
		if !slices.Equal(d.lines, want) || w.Dropped() != 0 {
			t.Errorf("got %q and %d dropped, want %q", d.lines, w.Dropped(), want)
		}
	})
}

// While the destination blocks, the queue keeps the newest lines and Flush gives up. Afterwards, the recovery callback logs
// "dropped N".
func TestLogQueueDropsOldestLinesWhenBlocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		unblock := make(chan struct{})
		d := &destination{before: func() error {
			<-unblock
			return nil
		}}
		w := reportingWriter(d)
		fmt.Fprintln(w, "first")
		synctest.Wait()
		// The write of "first" is now blocked. Each of these lines fills half of the queue, so only the last two are kept.
		for i := range 10 {
			fmt.Fprintf(w, "%*d", maxQueuedBytes/2, i)
		}
		start := time.Now()
		w.Flush()
		if waited := time.Since(start); waited != stallTimeout {
			t.Errorf("Flush waited %v, want %v", waited, stallTimeout)
		}
		close(unblock)
		w.Flush()
		if want := []string{"first", "8", "9", "dropped 8"}; !slices.Equal(d.lines, want) || w.Dropped() != 8 {
			t.Errorf("got %q and %d dropped, want %q", d.lines, w.Dropped(), want)
		}
	})
}

// A line whose write fails is dropped. After the next successful write, the recovery callback logs "dropped 1".
func TestLogQueueReportsRejectedLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := &destination{before: func() error { return syscall.ENOSPC }}
		w := reportingWriter(d)
		fmt.Fprintln(w, "lost")
		w.Flush()
		d.before = func() error { return nil }
		fmt.Fprintln(w, "kept")
		w.Flush()
		if want := []string{"kept", "dropped 1"}; !slices.Equal(d.lines, want) {
			t.Errorf("got %q, want %q", d.lines, want)
		}
	})
}
