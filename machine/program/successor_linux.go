package program

import (
	"slices"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/federator/federator/mesh/sockets"
)

// followSuccessors waits for the processes that take the place of a program which has exited successfully. In an upgrade of gunicorn,
// for example, the old master starts a new one, leaves its listeners to it, and exits.
func (p *Program) followSuccessors() {
	for hasNext := p.exit.Code() == 0 && p.findSuccessor(); hasNext; {
		process, err := unix.PidfdOpen(int(p.main.Load()), 0)
		if err == unix.ESRCH {
			hasNext = p.findSuccessor()
			continue
		} else if err != nil { // its end cannot be awaited, so it is stopped, and the service manager must start the program again
			p.exit = Exit{Status: 1}
			return
		}
		poll(process, unix.POLLIN, -1)
		hasNext = p.findSuccessor() // at once, so that no signal is lost
		// It is no child of this process. Linux 6.15 tells how it has ended, once its parent has reaped it.
		poll(process, unix.POLLHUP, 2000)
		info := unix.PidfdInfo{Mask: unix.PIDFD_INFO_EXIT}
		if unix.IoctlPidfdInfo(process, &info) == nil && info.Mask&unix.PIDFD_INFO_EXIT != 0 {
			p.exit = exitOf(syscall.WaitStatus(info.Exit_code))
			hasNext = hasNext && p.exit.Code() == 0
		} else if !hasNext && !p.stopping.Load() { // an unknown end counts as a failure
			p.exit = Exit{Status: 1}
		}
		_ = unix.Close(process)
	}
}

// findSuccessor directs the signals to the topmost process of the program that listens on its ports, if there is one.
func (p *Program) findSuccessor() bool {
	if p.stopping.Load() || len(p.options.Ports) == 0 {
		return false
	}
	members, _ := groupMembers(p.pid) // without them, there is none
	i := slices.IndexFunc(members, func(pid int) bool { return sockets.Listens(pid, p.options.Ports) })
	if i >= 0 {
		p.main.Store(int64(members[i]))
	}
	return i >= 0
}

func poll(fd int, events int16, milliseconds int) {
	for err := error(unix.EINTR); err == unix.EINTR; {
		_, err = unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: events}}, milliseconds)
	}
}
