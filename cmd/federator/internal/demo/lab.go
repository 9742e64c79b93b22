package demo

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/federator/federator/internal/host/child"
	"github.com/federator/federator/internal/host/files"
)

// Options configures a [Lab].
type Options struct {
	// Dir keeps the state. Empty means a temporary folder that Close removes.
	Dir string
	// Binary is the federator to run.
	Binary string
	// Out receives progress messages.
	Out io.Writer
	// Verbose also prints the commands that set up the federation.
	Verbose bool
}

// Lab is the federation that "federator dev" runs on this machine. It owns the processes and their state directory.
type Lab struct {
	*Plan
	dir            string
	temporary      bool
	binary         string
	starter        *child.Starter
	began          time.Time
	callers        []*caller
	gatewayGuide   string // the commands that try out the ingress gateway
	gatewayProblem string // why no ingress gateway runs

	mu           sync.Mutex // guards out and everything below
	out          io.Writer
	verbose      bool                // commands are printed as well as recorded
	processes    map[string]*process // by replica name, and by region for its endpoints
	expectedDown map[string]bool     // the replicas that are stopping or restarting
}

// Open plans a federation, or loads the one in the directory, and checks that its addresses are free. The caller must close
// the Lab.
func Open(opt Options) (*Lab, error) {
	l := &Lab{
		binary: opt.Binary, out: opt.Out, verbose: opt.Verbose, starter: child.NewStarter(), began: time.Now(),
		processes: map[string]*process{}, expectedDown: map[string]bool{},
	}
	if err := l.open(opt.Dir); err != nil {
		l.Close()
		return nil, err
	}
	return l, nil
}

func (l *Lab) open(dir string) (err error) {
	l.temporary = dir == ""
	if l.temporary {
		dir, err = os.MkdirTemp("", "federator-dev-")
	} else if dir, err = filepath.Abs(dir); err == nil {
		err = os.MkdirAll(dir, 0o700)
	}
	if err != nil {
		return fmt.Errorf("state directory: %w", err)
	}
	l.dir = dir
	if l.Plan, err = loadPlan(dir); err != nil {
		return err
	}
	for _, r := range l.Replicas {
		if len(r.Socket) > maxSocketPath {
			return fmt.Errorf("socket path %s has %d bytes: expected at most %d; use a shorter --dir", r.Socket, len(r.Socket), maxSocketPath)
		}
	}
	return l.checkFree()
}

const maxSocketPath = 104 // bytes, for a Unix socket

// loadPlan rebuilds the plan from the ports of an earlier run, because replicas keep the addresses that they joined with.
func loadPlan(dir string) (*Plan, error) {
	path := filepath.Join(dir, "ports.json")
	var ports []int
	b, err := os.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if ports, err = freePorts(portsNeeded()); err != nil {
			return nil, err
		}
		if b, err = json.Marshal(ports); err == nil {
			err = os.WriteFile(path, b, 0o600)
		}
	case err == nil:
		err = json.Unmarshal(b, &ports)
	}
	if err == nil && len(ports) != portsNeeded() {
		err = fmt.Errorf("expected %d ports, found %d; use an empty --dir", portsNeeded(), len(ports))
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return NewPlan(dir, ports), nil
}

// Close ends every process and, if the state is temporary, removes it.
func (l *Lab) Close() {
	for _, c := range l.callers {
		_ = c.conn.Close()
	}
	l.mu.Lock()
	var running []*process
	for _, p := range l.processes {
		if p.Running() {
			running = append(running, p)
		}
	}
	l.mu.Unlock()
	stop(running, 5*time.Second)
	l.starter.Close()
	if l.temporary && l.dir != "" {
		if err := os.RemoveAll(l.dir); err != nil {
			l.Say("could not remove %s: %v", l.dir, err)
		}
	}
}

// Say prints a line.
func (l *Lab) Say(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	fmt.Fprintf(l.out, format+"\n", args...)
}

// recordCommand records a command as a user would type it, and prints it in verbose mode.
func (l *Lab) recordCommand(format string, args ...any) error {
	line := fmt.Sprintf(format, args...)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.verbose {
		fmt.Fprintf(l.out, "$ %s\n", line)
	}
	file, err := os.OpenFile(l.commandsFile(), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(file, line)
	return errors.Join(err, file.Close())
}

// commandsFile has every command that made and changed the federation.
func (l *Lab) commandsFile() string { return filepath.Join(l.dir, "commands.txt") }

func (l *Lab) progress(format string, args ...any) {
	l.Say("[%4.1fs] %s", time.Since(l.began).Seconds(), fmt.Sprintf(format, args...))
}

// run runs a federator command to its end and returns its output. shown is the line for commands.txt, or "" for none.
func (l *Lab) run(ctx context.Context, shown string, args ...string) ([]byte, error) {
	if shown != "" {
		if err := l.recordCommand("%s", shown); err != nil {
			return nil, err
		}
	}
	ctx, cancel := withTimeLimit(ctx, time.Minute)
	defer cancel()
	var out, errOut bytes.Buffer
	cmd := exec.CommandContext(ctx, l.binary, args...)
	cmd.Stdout, cmd.Stderr = &out, &errOut
	if err := l.starter.Start(cmd); err != nil {
		return nil, fmt.Errorf("federator %s: %w", args[0], err)
	}
	if err := cmd.Wait(); err != nil {
		if shown == "" { // the error prefers shown, because args may contain a token
			shown = "federator " + strings.Join(args, " ")
		}
		if ctx.Err() != nil { // err would only say "signal: killed"
			return out.Bytes(), fmt.Errorf("%s did not finish: %w", shown, context.Cause(ctx))
		}
		return out.Bytes(), fmt.Errorf("%s: %w: %s", shown, err, strings.TrimSpace(errOut.String()+out.String()))
	}
	return out.Bytes(), nil
}

// Federator runs a federator command and records it in commands.txt.
func (l *Lab) Federator(ctx context.Context, args ...string) ([]byte, error) {
	return l.run(ctx, "federator "+strings.Join(args, " "), args...)
}

func (l *Lab) runUnrecorded(ctx context.Context, args ...string) ([]byte, error) {
	return l.run(ctx, "", args...)
}

// launch starts a long-running federator command under a name.
func (l *Lab) launch(name, logPath string, args ...string) error {
	p, err := l.startProcess(name, logPath, exec.Command(l.binary, args...))
	if err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.processes[name] = p
	return nil
}

func (l *Lab) process(name string) *process {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.processes[name]
}

func (l *Lab) running(name string) bool {
	p := l.process(name)
	return p != nil && p.Running()
}

// serves reports whether a replica is expected to answer, which it is unless it is stopped, stopping or starting.
func (l *Lab) serves(name string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := l.processes[name]
	return p != nil && p.Running() && !l.expectedDown[name]
}

func (l *Lab) expectServing(name string, serving bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.expectedDown[name] = !serving
}

// writeManifest rewrites dev.json with the current processes.
func (l *Lab) writeManifest() error {
	for _, r := range l.Replicas {
		if p := l.process(r.Name); p != nil {
			r.PID = p.pid()
		}
	}
	for _, e := range l.Endpoints {
		if p := l.process(e.Region); p != nil {
			e.PID = p.pid()
		}
	}
	b, err := json.MarshalIndent(l.Plan, "", "  ")
	if err != nil {
		return err
	}
	return files.Replace(l.manifest(), append(b, '\n'), 0o600)
}

func (l *Lab) manifest() string { return filepath.Join(l.dir, "dev.json") }

// RunClients runs the demo clients until ctx ends. If a process exits, it prints how to restart it.
// It calls ready when the servers that the guide names have started, or after [ordersStartLimit].
func (l *Lab) RunClients(ctx context.Context, ready func()) {
	var clients sync.WaitGroup
	defer clients.Wait()
	started := make(chan struct{}, len(sites()))
	clients.Go(func() { l.callDependencies(ctx, func() { started <- struct{}{} }) })
	l.awaitOrders(ctx, started)
	if ctx.Err() != nil {
		return
	}
	ready()
	clients.Go(func() { l.runDNSClients(ctx) })
	clients.Go(func() { l.keepCalling(ctx) })
	clients.Go(func() { l.showCalls(ctx) })
	clients.Go(func() { l.visitGateways(ctx) })
	reported := map[*process]bool{}
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		l.mu.Lock()
		for _, p := range l.processes {
			if !p.Running() && !reported[p] && !l.expectedDown[p.name] {
				reported[p] = true
				fmt.Fprintf(l.out, "%s exited (%s); start it again with:\n  %s %s\n", p.name, exitReason(p), p.Cmd.Path, strings.Join(p.Cmd.Args[1:], " "))
			}
		}
		l.mu.Unlock()
	}
}
