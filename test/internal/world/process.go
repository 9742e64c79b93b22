package world

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/internal/host/child"
	"github.com/federator/federator/test/support/await"
)

// Process is a command that runs on a machine until the test ends. A test can kill it and start it again.
type Process struct {
	*child.Process
	Machine *Machine
	// Log is the path of its output, over all its starts.
	Log string

	name string
	// command is never started. Each start has a copy.
	command *exec.Cmd
}

// Launch starts a command and does not wait for it. The name is for its log and for messages.
func (m *Machine) Launch(name string, cmd *exec.Cmd) *Process {
	w := m.w
	w.Helper()
	p := &Process{Machine: m, Log: filepath.Join(w.Dir, m.region, w.unique(name+".log")), name: name, command: cmd}
	w.Must(os.MkdirAll(filepath.Dir(p.Log), 0o700))
	p.Restart()
	tb := w.TB
	tb.Cleanup(func() {
		p.Kill()
		if tb.Failed() {
			tb.Logf("---- the end of the log of %v\n%s", p, child.Tail(p.Log, 20))
		}
	})
	return p
}

func (p *Process) String() string { return fmt.Sprintf("%s on %v", p.name, p.Machine) }

// Restart kills the process if it runs, and starts its command again.
func (p *Process) Restart() {
	w := p.Machine.w
	w.Helper()
	if p.Running() {
		p.Kill()
	}
	c := p.command
	cmd := &exec.Cmd{Path: c.Path, Args: c.Args, Env: c.Env, Dir: c.Dir, Stdin: c.Stdin, ExtraFiles: c.ExtraFiles, Err: c.Err}
	if c.SysProcAttr != nil {
		cmd.SysProcAttr = new(*c.SysProcAttr)
	}
	started, err := child.Launch(p.Machine.Start, p.Log, cmd)
	w.Must(err)
	p.Process = started
}

// PID is the ID of the process that was started last.
func (p *Process) PID() int { return p.Cmd.Process.Pid }

// Signal sends a signal to the process.
func (p *Process) Signal(s syscall.Signal) {
	p.Machine.w.Helper()
	p.Machine.w.Must(p.Cmd.Process.Signal(s))
}

// Says returns an error unless the last 1,000 lines of the output contain a text.
func (p *Process) Says(text string) error {
	if !strings.Contains(child.Tail(p.Log, 1000), text) {
		return fmt.Errorf("%v has not said %q, but:\n%s", p, text, child.Tail(p.Log, 10))
	}
	return nil
}

// AwaitOutput waits until the process says a text.
func (p *Process) AwaitOutput(text string) {
	p.Machine.w.Helper()
	p.Machine.w.Await("output", func() error { return p.Says(text) })
}

// Await is [World.Await] for a condition that needs the process. It ends the test at once if the process ends.
func (p *Process) Await(what string, try func() error) {
	w := p.Machine.w
	w.Helper()
	w.Await(what, func() error {
		if !p.Running() {
			w.Fatalf("waiting for %s: %v has ended with %v", what, p, p.Cmd.ProcessState)
		}
		return try()
	})
}

// AwaitExit waits until the process ends, and ends the test unless os/exec describes its end so, such as "exit status 1".
func (p *Process) AwaitExit(how string) {
	w := p.Machine.w
	w.Helper()
	await.True(w, w.Patience, fmt.Sprint(p, " to end"), func() bool { return !p.Running() })
	if found := p.Cmd.ProcessState.String(); found != how {
		w.Fatalf("expected %v to end with %q, found %q", p, how, found)
	}
}

// SidecarPID returns the process ID of the Envoy of "federator run --mesh", or 0 if none runs.
func (p *Process) SidecarPID() int {
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", p.PID()))
	for _, list := range lists {
		children, _ := os.ReadFile(list)
		for _, pid := range strings.Fields(string(children)) {
			if status, _ := os.ReadFile("/proc/" + pid + "/status"); strings.Contains(string(status), fmt.Sprint("Uid:\t", sidecar.User)) {
				number, _ := strconv.Atoi(pid)
				return number
			}
		}
	}
	return 0
}
