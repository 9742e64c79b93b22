package program

import (
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"
)

// IsInit reports whether this process is the first of a container, and so inherits all its orphans.
func IsInit() bool { return os.Getpid() == 1 }

// IsEntryPoint reports whether this process is the command of a container: the child of [RunAsInit], or of a container's small init.
func IsEntryPoint() bool {
	first, err := os.ReadFile("/proc/1/cmdline")
	isSameCommand := err == nil && string(first) == strings.Join(os.Args, "\x00")+"\x00"
	inits := []string{"docker-init", "podman-init", "catatonit", "tini", "tini-static", "dumb-init"}
	return os.Getppid() == 1 && (isSameCommand || slices.Contains(inits, statusOf(1, "Name")))
}

// RunAsInit starts this command line again as a child, passes signals on to it, and reaps all processes until that child
// exits. It returns the child's exit code. Reaping needs a process of its own, because waiting for any child would
// take the exit codes that package os/exec waits for.
func RunAsInit() (int, error) {
	signals := NewSignals()
	defer signals.Close()
	exits := make(chan os.Signal, 1)
	signal.Notify(exits, syscall.SIGCHLD)
	defer signal.Stop(exits)
	self, err := os.Executable()
	if err != nil {
		return 0, fmt.Errorf("find this program, which needs /proc in the container: %w", err)
	}
	// Ctrl-C must reach the child once, and not from both the terminal and this process.
	attributes := &syscall.SysProcAttr{Setsid: true}
	if t := openTerminal(); t != nil {
		defer t.close()
		if t.foreground() == os.Getpid() {
			attributes = &syscall.SysProcAttr{Foreground: true, Ctty: t.fd}
		}
	}
	var child *os.Process
	err = signals.inherit(func() (err error) {
		child, err = os.StartProcess(self, os.Args, &os.ProcAttr{Files: []*os.File{os.Stdin, os.Stdout, os.Stderr}, Sys: attributes})
		return err
	})
	if err != nil {
		return 0, err
	}
	for {
		select {
		case s := <-signals.C:
			_ = child.Signal(s) // its exit is noticed below
		case <-exits:
			if status, exited := reap(child.Pid); exited {
				return exitOf(status).Code(), nil
			}
		}
	}
}

// reap collects the children that have exited, and stops early if one of them has the given ID.
func reap(main int) (status syscall.WaitStatus, exited bool) {
	for {
		pid, err := syscall.Wait4(-1, &status, syscall.WNOHANG, nil)
		if pid == main || pid <= 0 && err != syscall.EINTR {
			return status, pid == main
		}
	}
}
