// Package program runs the program of "federator run" as a child process that behaves as if it had been started
// directly: it gets the signals, the standard streams and the exit code.
package program

import (
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"syscall"
	"time"
)

// Program is a running or finished child process.
type Program struct {
	cmd  *exec.Cmd
	done chan struct{}
}

// Command returns a command for [Start]. It gets a session of its own, so that a terminal sends Ctrl-C only to this
// process. Unlike a background process group, it can still read that terminal.
func Command(args, env []string, user *syscall.Credential) *exec.Cmd {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = env
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Credential: user}
	endWithParent(cmd.SysProcAttr)
	return cmd
}

// Start starts a command with start, which is usually [exec.Cmd.Start].
func Start(cmd *exec.Cmd, start func(*exec.Cmd) error) (*Program, error) {
	p := &Program{cmd: cmd, done: make(chan struct{})}
	cmd.WaitDelay = time.Second // applies only to streams that are not files
	started := make(chan error)
	go func() {
		// The kernel sends the parent-death signal when the thread that started the child exits.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		err := start(cmd)
		started <- err
		if err == nil {
			_ = cmd.Wait() // ProcessState has the result
			p.signalGroup(syscall.SIGTERM)
			close(p.done)
		}
	}()
	return p, <-started
}

// Done is closed when the program has exited. The processes that remain in its group then get SIGTERM.
func (p *Program) Done() <-chan struct{} { return p.done }

// Signal sends a signal to the program, unless it has exited.
func (p *Program) Signal(s os.Signal) { _ = p.cmd.Process.Signal(s) }

// Kill kills the program and the processes of its group.
func (p *Program) Kill() {
	p.signalGroup(syscall.SIGKILL)
	p.Signal(syscall.SIGKILL)
}

func (p *Program) signalGroup(s syscall.Signal) { _ = syscall.Kill(-p.cmd.Process.Pid, s) } // it may be empty

// Exit waits for the program, and returns how it ended.
func (p *Program) Exit() Exit {
	<-p.done
	return exitOf(p.cmd.ProcessState.Sys().(syscall.WaitStatus))
}

// Exit is how a process ended: by a signal, or else with a status.
type Exit struct {
	Signal syscall.Signal
	Status int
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

// Repeat ends this process by the same signal, if it is one that service managers and shells treat as a clean
// stop. systemd would count the exit code 143 as a failure. Otherwise it returns.
func (e Exit) Repeat() {
	if (IsStop(e.Signal) || e.Signal == syscall.SIGHUP) && !signal.Ignored(e.Signal) {
		signal.Reset(e.Signal)
		_ = syscall.Kill(os.Getpid(), e.Signal)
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

// IsStop reports whether a signal asks the program to stop.
func IsStop(s os.Signal) bool { return s == syscall.SIGTERM || s == syscall.SIGINT }

// Signals returns the signals that are meant for the program, until stop is called. A signal that this process was
// told to ignore, as by nohup, stays ignored, and the program inherits that.
func Signals() (signals <-chan os.Signal, stop func()) {
	received := make(chan os.Signal, 16)
	for _, s := range []os.Signal{
		syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP, syscall.SIGQUIT, syscall.SIGABRT, syscall.SIGALRM,
		syscall.SIGUSR1, syscall.SIGUSR2, syscall.SIGWINCH, syscall.SIGTTIN, syscall.SIGTTOU,
	} {
		if !signal.Ignored(s) {
			signal.Notify(received, s)
		}
	}
	return received, func() { signal.Stop(received) }
}
