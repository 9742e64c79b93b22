package program

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// endWithParent has the program terminated if this process is killed, because nothing would supervise it any more.
func endWithParent(attributes *syscall.SysProcAttr) { attributes.Pdeathsig = syscall.SIGTERM }

// HideMemory keeps this process's memory and environment out of core dumps, and from other processes of its user.
// Unlike a resource limit, the program does not inherit that.
func HideMemory() { _ = unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0) } // it fails only for other values
