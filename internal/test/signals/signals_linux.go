package signals

import (
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"runtime"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// Reset gives all later children of this process the default action of every signal, and an empty signal mask. This
// process still survives the signals that it was told to ignore. Call it first in TestMain: if a signal is blocked, it
// starts the test binary again in the same process.
func Reset() error {
	if err := unblockAll(); err != nil {
		return fmt.Errorf("unblock the inherited signals: %w", err)
	}
	ignored, err := ignoredSet()
	if err != nil {
		return fmt.Errorf("find the ignored signals: %w", err)
	}
	// A signal that has a handler gets its default action in a child. Nothing reads the channel.
	discarded := make(chan os.Signal, 1)
	for bit := range 64 {
		if ignored&(1<<bit) != 0 {
			signal.Notify(discarded, syscall.Signal(bit+1))
		}
	}
	return nil
}

// unblockAll needs exec, because the Go runtime gives every new thread the mask that the process had at its start.
func unblockAll() error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var none, blocked unix.Sigset_t
	if err := unix.PthreadSigmask(unix.SIG_SETMASK, &none, &blocked); err != nil || blocked == none {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	return syscall.Exec(self, os.Args, os.Environ())
}

// ignoredSet has a bit for each ignored signal. signal.Ignored does not know of those for job control.
func ignoredSet() (uint64, error) {
	status, err := os.ReadFile("/proc/self/status")
	if err != nil {
		return 0, err
	}
	found := regexp.MustCompile(`SigIgn:\s*\w*(\w{16})`).FindSubmatch(status)
	if found == nil {
		return 0, fmt.Errorf("/proc/self/status has no SigIgn:\n%s", status)
	}
	return strconv.ParseUint(string(found[1]), 16, 64)
}
