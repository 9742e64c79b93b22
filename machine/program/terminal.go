package program

import (
	"os"
	"os/signal"
	"syscall"

	"golang.org/x/sys/unix"
)

// Keyboard says when a program gets the terminal of this process, and with it Ctrl-C and /dev/tty.
//
// A program always has a process group of its own, and this process treats it as a shell treats a job. It makes the group
// the terminal's foreground, and it stops and continues together with the group.
type Keyboard int

const (
	// WhenUsed leaves Ctrl-C to this process until the program reads from the terminal or changes its mode.
	WhenUsed Keyboard = iota
	// AtOnce is like WhenUsed only in a pipeline, whose other commands may need the terminal.
	AtOnce
	// Never gives the program a session of its own. It can read its standard input, but cannot push input to the shell
	// of a more privileged user with TIOCSTI.
	Never
)

// terminal is the controlling terminal of this process.
type terminal struct{ fd int }

// openTerminal returns nil if this process has none.
func openTerminal() *terminal {
	fd, err := unix.Open("/dev/tty", unix.O_RDONLY|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil
	}
	return &terminal{fd}
}

func (t *terminal) close() { _ = unix.Close(t.fd) }

// foreground returns the process group that has the terminal, or 0.
func (t *terminal) foreground() int {
	group, _ := unix.IoctlGetInt(t.fd, unix.TIOCGPGRP) // it fails after a hangup
	return group
}

func (t *terminal) isOurs() bool { return t.foreground() == syscall.Getpgrp() }

func (t *terminal) giveTo(group int) {
	withoutSIGTTOU(func() { _ = unix.IoctlSetPointerInt(t.fd, unix.TIOCSPGRP, group) }) // the group may have ended
}

// takeBack returns the terminal to this process if a group has it, or if the group that has it is gone.
func (t *terminal) takeBack(from int) {
	if group := t.foreground(); group > 0 && (group == from || syscall.Kill(-group, 0) == syscall.ESRCH) {
		t.giveTo(syscall.Getpgrp())
	}
}

// inPipeline reports whether the standard streams show other commands, or that a script has started this one with "&".
func inPipeline() bool {
	_, err := unix.IoctlGetInt(syscall.Stdin, unix.TIOCGPGRP)
	out, _ := os.Stdout.Stat()
	return err != nil || out != nil && out.Mode()&(os.ModeNamedPipe|os.ModeSocket) != 0
}

// hasJobControl reports whether a shell would notice that this process has stopped, and could continue it. None does for
// the command of "ssh -t" or of "docker run -it".
func hasJobControl() bool {
	session, _ := unix.Getsid(0)
	return syscall.Getpgrp() != session && os.Getppid() != 1
}

// controlJob stops and continues this process together with the program, until the program exits. stops has the signals
// that stop the program, and received has SIGTSTP and SIGCONT of this process.
func (p *Program) controlJob(stops <-chan syscall.Signal, received chan os.Signal) {
	var suspended, hadTerminal bool
	for {
		select {
		case <-p.done:
			return
		case s := <-stops:
			hadTerminal = p.terminal.foreground() == p.pid
			wantsTerminal := s == syscall.SIGTTIN || s == syscall.SIGTTOU
			switch {
			case wantsTerminal && (hadTerminal || p.terminal.isOurs()):
				p.terminal.giveTo(p.pid)
				p.signalGroup(syscall.SIGCONT)
			case s == syscall.SIGSTOP && !hadTerminal: // its sender also continues it
			case hasJobControl():
				suspended = true
				suspendJob(received)
			case s == syscall.SIGTSTP:
				p.signalGroup(syscall.SIGCONT)
			}
		case s := <-received:
			switch {
			case s == syscall.SIGCONT && suspended:
				suspended = false
				if hadTerminal && p.terminal.isOurs() {
					p.terminal.giveTo(p.pid)
				}
				p.signalGroup(syscall.SIGCONT)
			case s == syscall.SIGCONT, hasSignal(int(p.main.Load()), "SigCgt", syscall.SIGTSTP) && p.options.Keyboard == Never:
				p.signalMain(s.(syscall.Signal))
			case s == syscall.SIGTSTP && p.options.Keyboard != Never:
				p.signalGroup(syscall.SIGTSTP)
			case s == syscall.SIGTSTP && hasJobControl(): // the kernel would not let SIGTSTP stop a session of its own
				suspended = true
				p.signalGroup(syscall.SIGSTOP)
				suspendJob(received)
			}
		}
	}
}

// suspendJob stops the process group of this process, which can include sudo, a script or a pipeline.
func suspendJob(received chan<- os.Signal) {
	signal.Ignore(syscall.SIGTSTP)
	_ = syscall.Kill(0, syscall.SIGTSTP)
	signal.Notify(received, syscall.SIGTSTP)
	_ = syscall.Kill(os.Getpid(), syscall.SIGSTOP) // Go cannot restore the default action of SIGTSTP
}
