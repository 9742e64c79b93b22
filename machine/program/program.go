// Package program runs the program of "federator run" as a child process that behaves as if it had been started
// directly: it gets the signals, the standard streams and the exit code.
package program

import (
	"context"
	"maps"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/federator/federator/internal/wait"
	"github.com/federator/federator/mesh/sockets"
)

// Options say how a program is run.
type Options struct {
	// Start starts the command. It is usually [exec.Cmd.Start].
	Start    func(*exec.Cmd) error
	Signals  *Signals
	Keyboard Keyboard
	// Ports are those that the program serves. If it exits and leaves them to another of its processes, that one takes its place.
	Ports []uint16
	// Orphaned is the signal that the program's process group gets on Linux if this process is killed.
	Orphaned syscall.Signal
	// Processes returns the program's running processes, if they can be found beyond its process group. It may be nil.
	Processes func() []int
}

// Program is a running or finished child process.
type Program struct {
	options Options
	cmd     *exec.Cmd
	// pid is also the ID of its process group.
	pid int
	// main gets the signals. It is pid, or the process that has taken its place.
	main atomic.Int64
	// terminal is nil if this process has none.
	terminal *terminal
	untether func()
	job      sync.WaitGroup
	// interrupted is set once this process has sent SIGINT, and stopping once it has asked the program to stop.
	interrupted, stopping atomic.Bool

	done chan struct{}
	exit Exit // valid once done is closed
}

// Command returns a command for [Start].
func Command(args, env []string, user *syscall.Credential) *exec.Cmd {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = env
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: user}
	cmd.WaitDelay = time.Second // applies only to streams that are not files
	return cmd
}

// Start starts a command. Call [Program.Close] after it has exited.
func Start(cmd *exec.Cmd, o Options) (*Program, error) {
	p := &Program{options: o, cmd: cmd, terminal: openTerminal(), untether: func() {}, done: make(chan struct{})}
	attributes := cmd.SysProcAttr
	endWithParent(attributes, o.Orphaned)
	switch {
	case p.terminal == nil || o.Keyboard == Never:
		attributes.Setsid = true
	case o.Keyboard == AtOnce && p.terminal.isOurs() && !inPipeline():
		attributes.Foreground = true
		attributes.Ctty = p.terminal.fd
	default:
		attributes.Setpgid = true
	}
	received := make(chan os.Signal, 4)
	if p.terminal != nil && !signal.Ignored(syscall.SIGTSTP) {
		signal.Notify(received, syscall.SIGTSTP)
	}
	started := make(chan error)
	stops := make(chan syscall.Signal)
	go func() {
		// The kernel sends the parent-death signal when the thread that started the child exits.
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		defer signal.Stop(received)
		if err := o.Signals.inherit(func() error { return o.Start(cmd) }); err != nil {
			started <- err
			return
		}
		p.pid = cmd.Process.Pid
		p.main.Store(int64(p.pid))
		p.untether = tether(p.pid, o.Orphaned)
		if p.terminal != nil {
			signal.Notify(received, syscall.SIGCONT)
			p.job.Go(func() { p.controlJob(stops, received) })
		}
		started <- nil
		p.wait(stops)
	}()
	if err := <-started; err != nil {
		p.Close()
		return nil, err
	}
	return p, nil
}

// wait reaps the program itself, because [exec.Cmd.Wait] does not report when it stops.
func (p *Program) wait(stops chan<- syscall.Signal) {
	defer close(p.done)
	for {
		var status syscall.WaitStatus
		_, err := syscall.Wait4(p.pid, &status, syscall.WUNTRACED, nil)
		switch {
		case err == syscall.EINTR:
			continue
		case err != nil:
			p.exit = Exit{Status: 1}
		case status.Stopped():
			if p.terminal != nil {
				stops <- status.StopSignal()
			}
			continue
		default:
			p.exit = exitOf(status)
			p.exit.typed = p.exit.Signal == syscall.SIGINT && p.hasTerminal() && !p.interrupted.Load()
		}
		p.followSuccessors()
		_ = p.cmd.Wait() // it finds no process, but finishes copying the streams that are not files
		return
	}
}

// Done is closed when the program has exited. Other processes of it may still run.
func (p *Program) Done() <-chan struct{} { return p.done }

// Exit waits for the program, and returns how it ended.
func (p *Program) Exit() Exit {
	<-p.done
	return p.exit
}

// OnTerminal reports whether this process has a controlling terminal.
func (p *Program) OnTerminal() bool { return p.terminal != nil }

func (p *Program) hasTerminal() bool { return p.terminal != nil && p.terminal.foreground() == p.pid }

// Signal passes a signal on to the program, unless it has exited.
func (p *Program) Signal(s os.Signal) {
	select {
	case <-p.done:
		return
	default:
	}
	switch {
	case s == syscall.SIGINT && p.terminal != nil: // as Ctrl-C does; a shell script waits for its child to end by it
		p.interrupted.Store(true)
		p.signalGroup(syscall.SIGINT)
	case (s == syscall.SIGTTIN || s == syscall.SIGTTOU) && p.hasTerminal(): // another command of the pipeline wants the terminal
		p.terminal.takeBack(p.pid)
		_ = syscall.Kill(0, syscall.SIGCONT)
	case (s == syscall.SIGTSTP || s == syscall.SIGCONT) && p.terminal != nil: // see [Program.controlJob]
	default:
		p.signalMain(s.(syscall.Signal))
	}
}

func (p *Program) signalMain(s syscall.Signal) { _ = syscall.Kill(int(p.main.Load()), s) } // it may have exited

// Stop asks the program to stop. No other process takes its place from now on.
func (p *Program) Stop(s os.Signal) {
	p.stopping.Store(true)
	p.Signal(s)
}

// GracefulSignal returns the signal other than SIGTERM by which the program is known to be stopped, or zero. The images of these
// servers declare it as their STOPSIGNAL. SIGQUIT cannot count for all programs, because a JVM only prints its threads.
func (p *Program) GracefulSignal() syscall.Signal {
	name := strings.TrimRight(statusOf(int(p.main.Load()), "Name"), "0123456789.")
	return map[string]syscall.Signal{
		"nginx": syscall.SIGQUIT, "openresty": syscall.SIGQUIT, "php-fpm": syscall.SIGQUIT,
		"httpd": syscall.SIGWINCH, "apache": syscall.SIGWINCH, "haproxy": syscall.SIGUSR1,
	}[name]
}

// Kill kills the program and its other processes.
func (p *Program) Kill() {
	p.Signal(syscall.SIGKILL)
	p.SignalOthers(syscall.SIGKILL)
}

func (p *Program) signalGroup(s syscall.Signal) { _ = syscall.Kill(-p.pid, s) } // it may be empty

// processes returns the running processes of the program as arguments of kill(2).
func (p *Program) processes() []int {
	switch {
	case p.options.Processes != nil:
		return p.options.Processes()
	case syscall.Kill(-p.pid, 0) == nil && groupRuns(p.pid):
		return []int{-p.pid}
	}
	return nil
}

// Sockets returns the files of the sockets of the program's process group, by inode.
func (p *Program) Sockets() map[uint32]sockets.File {
	files := map[uint32]sockets.File{}
	members, _ := groupMembers(p.pid) // without /proc, it has none
	for _, pid := range members {
		maps.Copy(files, sockets.FilesOf(pid))
	}
	return files
}

// SignalOthers sends a signal to the processes that the program has left behind, and reports whether there are any.
func (p *Program) SignalOthers(s syscall.Signal) bool {
	processes := p.processes()
	for _, pid := range processes {
		_ = syscall.Kill(pid, s) // it may have ended
	}
	return len(processes) > 0
}

// AwaitOthers waits for those processes to end. It returns false if ctx ends first.
func (p *Program) AwaitOthers(ctx context.Context) bool {
	for pause := time.Duration(0); len(p.processes()) > 0; {
		pause = wait.Backoff(pause, 5*time.Millisecond, 100*time.Millisecond)
		if !wait.For(ctx, pause) {
			return false
		}
	}
	return true
}

// Close takes the terminal back. The program's process group no longer ends with this process.
func (p *Program) Close() {
	p.untether()
	if p.terminal != nil {
		p.job.Wait()
		p.terminal.takeBack(p.pid)
		p.terminal.close()
	}
}
