//go:build !linux

package program

import "syscall"

// endWithParent does nothing, because only Linux has a parent-death signal.
func endWithParent(*syscall.SysProcAttr) {}

// HideMemory disables core dumps, which would contain private keys. The program can raise the limit again.
func HideMemory() {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_CORE, &limit) == nil {
		limit.Cur = 0
		_ = syscall.Setrlimit(syscall.RLIMIT_CORE, &limit) // lowering a limit cannot fail
	}
}
