//go:build !linux

package program

import (
	"errors"
	"os"
	"os/signal"
	"syscall"
)

// endWithParent does nothing, because only Linux has a parent-death signal.
func endWithParent(*syscall.SysProcAttr, syscall.Signal) {}

// tether does nothing, because only Linux can choose the signal of a pipe.
func tether(int, syscall.Signal) (release func()) { return func() {} }

// groupRuns returns true, because zombies are reaped soon.
func groupRuns(int) bool { return true }

func groupMembers(int) ([]int, error) { return nil, errors.ErrUnsupported }

// followSuccessors does nothing, because only Linux lists the listeners of a process.
func (*Program) followSuccessors() {}

// wasSIGPIPEIgnored returns false, because only Linux can signal one thread.
func wasSIGPIPEIgnored() bool { return false }

// relayReserved does nothing, because only Linux has real-time signals.
func relayReserved(chan<- os.Signal) (stop func()) { return func() {} }

// withoutSIGTTOU runs a function that changes the terminal. SIGTTOU is no longer passed on afterwards.
func withoutSIGTTOU(run func()) {
	signal.Ignore(syscall.SIGTTOU)
	run()
}

// HideMemory disables core dumps, which would contain private keys. The program can raise the limit again.
func HideMemory() {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_CORE, &limit) == nil {
		limit.Cur = 0
		_ = syscall.Setrlimit(syscall.RLIMIT_CORE, &limit) // lowering a limit cannot fail
	}
}
