package signals

import (
	"fmt"
	"os"
	"os/signal"
	"regexp"
	"runtime"
	"strconv"
	"syscall"
	"unsafe"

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
		s := syscall.Signal(bit + 1)
		switch {
		case ignored&(1<<bit) == 0:
		case s == libcCancel || s == libcSetID:
			if err := setAction(s, defaultAction); err != nil {
				return fmt.Errorf("reset signal %d: %w", s, err)
			}
		default:
			signal.Notify(discarded, s)
		}
	}
	return nil
}

// The C library reserves two signals, which package signal leaves alone. They are ignored in the children of posix_spawn,
// which make uses.
const (
	libcCancel syscall.Signal = 32
	libcSetID  syscall.Signal = 33
)

const defaultAction = 0 // SIG_DFL

// setAction sets the action of a signal without the Go runtime.
func setAction(s syscall.Signal, action uintptr) error {
	const sizeOfMask = 8
	sigaction := [8]uintptr{action}
	_, _, errno := unix.RawSyscall6(unix.SYS_RT_SIGACTION, uintptr(s), uintptr(unsafe.Pointer(&sigaction)), 0, sizeOfMask, 0, 0)
	if errno != 0 {
		return errno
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
