package program

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"
)

// Exit is how a process ended: by a signal, or else with a status.
type Exit struct {
	Signal syscall.Signal
	Status int
	// typed is set if the signal was Ctrl-C, which only the program has received.
	typed bool
}

func exitOf(status syscall.WaitStatus) Exit {
	if status.Signaled() {
		return Exit{Signal: status.Signal()}
	}
	return Exit{Status: status.ExitStatus()}
}

// The exit codes that shells use.
const (
	exitNotExecutable = 126
	exitNotFound      = 127
	exitSignaled      = 128 // is added to the number of the signal
)

// Code returns the exit code that a shell would report.
func (e Exit) Code() int {
	if e.Signal != 0 {
		return exitSignaled + int(e.Signal)
	}
	return e.Status
}

// Crash says how the program has failed. It is empty if it has succeeded, or was asked to stop.
func (e Exit) Crash() string {
	signal := syscall.Signal(e.Code() - exitSignaled) // a shell reports the signal of its child as a status
	switch {
	case e.Code() == 0 || IsStop(signal) || signal == syscall.SIGHUP:
		return ""
	case e.Signal != 0:
		return fmt.Sprintf("signal %d: %s", e.Signal, e.Signal)
	}
	return fmt.Sprintf("exit status %d", e.Status)
}

// Repeat ends this process by the same signal, if it is one that service managers and shells treat as a clean
// stop. systemd would count the exit code 143 as a failure. Otherwise it returns.
func (e Exit) Repeat() {
	if (IsStop(e.Signal) || e.Signal == syscall.SIGHUP) && !signal.Ignored(e.Signal) {
		target := os.Getpid()
		if e.typed {
			target = 0 // the process group, so that a calling script ends too
		}
		signal.Reset(e.Signal)
		_ = syscall.Kill(target, e.Signal)
		time.Sleep(time.Second) // the signal arrives on any thread
	}
}

// StartFailureCode returns the exit code of a shell that could not start a program for this reason.
func StartFailureCode(err error) int {
	if errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist) {
		return exitNotFound
	}
	return exitNotExecutable
}
