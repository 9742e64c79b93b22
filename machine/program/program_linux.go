package program

import (
	"bytes"
	"os"
	"runtime"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// endWithParent covers the moment before [tether] is called.
func endWithParent(attributes *syscall.SysProcAttr, s syscall.Signal) { attributes.Pdeathsig = s }

// tether makes the kernel send a signal to a process group if this process ends before it has called release.
//
// The parent-death signal is not enough: children do not inherit it, and a program loses it when it changes its user.
// So this process holds both ends of a pipe, and each end is set to signal the group on any event; see F_SETSIG in
// fcntl(2). The only event is that the kernel closes the other end. Unlike a supervising process, a pipe cannot be killed.
func tether(group int, s syscall.Signal) (release func()) {
	ends := make([]int, 2)
	if unix.Pipe2(ends, unix.O_CLOEXEC) != nil {
		return func() {} // there are no files left
	}
	set := func(command, value int) {
		for _, fd := range ends {
			_, _ = unix.FcntlInt(uintptr(fd), command, value) // it fails if the group has ended
		}
	}
	set(unix.F_SETSIG, int(s))
	set(unix.F_SETOWN, -group)
	set(unix.F_SETFL, unix.O_ASYNC)
	return func() {
		set(unix.F_SETFL, 0)
		for _, fd := range ends {
			_ = unix.Close(fd)
		}
	}
}

// groupRuns reports whether a process group has more than zombies, which the first process of a container may never reap.
func groupRuns(group int) bool {
	members, err := groupMembers(group)
	return len(members) > 0 || err != nil
}

// groupMembers returns the running processes of a group. Those whose parent is in the group come last.
func groupMembers(group int) ([]int, error) {
	entries, err := os.ReadDir("/proc")
	var orphans, children []int
	for _, entry := range entries {
		stat, _ := os.ReadFile("/proc/" + entry.Name() + "/stat") // not every entry is a process
		fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
		const state, parent, processGroup, threads = 0, 1, 2, 17
		if len(fields) <= threads || fields[processGroup] != strconv.Itoa(group) || fields[state] == "Z" && fields[threads] == "1" {
			continue
		}
		pid, _ := strconv.Atoi(entry.Name())
		parentID, _ := strconv.Atoi(fields[parent])
		if parentGroup, _ := unix.Getpgid(parentID); parentGroup == group {
			children = append(children, pid)
		} else {
			orphans = append(orphans, pid)
		}
	}
	return append(orphans, children...), err
}

// withoutSIGTTOU runs a function that changes the terminal, which the kernel otherwise refuses in the background.
func withoutSIGTTOU(run func()) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var blocked, before unix.Sigset_t
	blocked.Val[0] = 1 << (unix.SIGTTOU - 1)
	_ = unix.PthreadSigmask(unix.SIG_BLOCK, &blocked, &before) // it fails only for invalid arguments
	run()
	_ = unix.PthreadSigmask(unix.SIG_SETMASK, &before, nil)
}

// HideMemory keeps this process's memory and environment out of core dumps, and from other processes of its user.
// Unlike a resource limit, the program does not inherit that.
func HideMemory() { _ = unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0) } // it fails only for other values
