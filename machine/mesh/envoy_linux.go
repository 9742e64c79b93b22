package mesh

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/federator/federator/dataplane/envoyprocess"
	"github.com/federator/federator/dataplane/sidecar"
	"github.com/federator/federator/internal/host/child"
	"github.com/federator/federator/internal/wait"
)

const (
	// The pause before Envoy is started again doubles from firstRestart to lastRestart.
	firstRestart, lastRestart = 100 * time.Millisecond, 5 * time.Second
	// Envoy is killed if it does not answer maxMissed requests in a row. They are counted, and no time is measured,
	// so that a machine which was suspended keeps its Envoy.
	maxMissed     = 3
	answerTimeout = 5 * time.Second
	askEvery      = 2 * time.Second
	// exitTimeout is how long Envoy may take to end.
	exitTimeout = 5 * time.Second
	pollEvery   = 20 * time.Millisecond
)

var errHangs = errors.New("its Envoy does not answer in time")

// envoy runs the sidecar's Envoy as [sidecar.User]. The kernel kills it if this process crashes.
type envoy struct {
	path string
	// link leads to the open file of path. The kernel names a process after the path that was executed.
	link    string
	args    []string
	cgroup  cgroup
	log     *slog.Logger
	admin   *http.Client
	starter *child.Starter

	// outOfMemory is called before Envoy is started again, if the kernel has killed it.
	outOfMemory func()

	cancel   context.CancelFunc
	running  sync.WaitGroup
	messages messages
}

// messages passes Envoy's log to standard error. It leaves out the warnings that Envoy writes when it is stopped.
type messages struct{ muted atomic.Bool }

func (m *messages) Write(text []byte) (int, error) {
	if !m.muted.Load() {
		_, _ = os.Stderr.Write(text) // Envoy goes on without a log
	}
	return len(text), nil
}

func newEnvoy(path string, concurrency int, at layout, in cgroup, log *slog.Logger) *envoy {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", at.adminSocket())
	}
	args := append(envoyprocess.Flags(), "-c", at.bootstrap(), "--concurrency", strconv.Itoa(concurrency))
	return &envoy{
		path:    path,
		link:    at.envoyLink(),
		args:    append(args, "--log-level", "warn", "--component-log-level", "misc:error,main:error", "--file-flush-interval-msec", "1000"),
		cgroup:  in,
		log:     log,
		admin:   &http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}, Timeout: answerTimeout},
		starter: child.NewStarter(),
	}
}

// run starts Envoy, and keeps it running until stop. It returns the first process.
func (e *envoy) run() (*child.Process, error) {
	var ctx context.Context
	ctx, e.cancel = context.WithCancel(context.Background())
	first, err := e.start()
	if err == nil {
		e.running.Go(func() { e.keepRunning(ctx, first) })
	}
	return first, err
}

func (e *envoy) stop() {
	e.messages.muted.Store(true)
	e.cancel()
	e.running.Wait()
	e.starter.Close()
}

// start starts the process. All its output goes to standard error, because standard output belongs to the program.
func (e *envoy) start() (*child.Process, error) {
	cmd := e.command(e.path)
	err := e.starter.Start(cmd)
	if errors.Is(err, os.ErrPermission) { // its user may not enter the directory, such as root's home
		var file *os.File
		if file, err = os.Open(e.path); err == nil {
			defer file.Close()
			cmd = e.command(e.link)
			cmd.ExtraFiles = []*os.File{file}
			err = e.starter.Start(cmd)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("start %s as user %d: %w; every user must be allowed to execute that file", e.path, sidecar.User, err)
	}
	p := &child.Process{Cmd: cmd, Gone: make(chan struct{})}
	go func() {
		defer close(p.Gone)
		_ = cmd.Wait() // how it ended is in ProcessState
	}()
	return p, nil
}

func (e *envoy) command(path string) *exec.Cmd {
	cmd := &exec.Cmd{
		Path: path, Args: append([]string{e.path}, e.args...),
		Env:    []string{}, // that of this process may have the machine's token
		Stdout: os.Stderr, Stderr: &e.messages,
		SysProcAttr: &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: sidecar.User, Gid: sidecar.User}},
	}
	e.cgroup.enter(cmd.SysProcAttr)
	return cmd
}

// watch returns when Envoy has ended, or when ctx has. It kills an Envoy that hangs.
func (e *envoy) watch(ctx context.Context, p *child.Process) {
	kills := newKillCounter()
	for missed := 0; missed < maxMissed; {
		select {
		case <-ctx.Done():
			return
		case <-p.Gone:
			if kills.killed(p.Cmd.ProcessState) {
				e.log.Error("the kernel has killed Envoy for lack of memory")
				e.outOfMemory()
			}
			return
		case <-time.After(askEvery):
		}
		kills.read()
		missed++
		if _, err := e.get(ctx, sidecar.ReadyPath); !errors.Is(err, errHangs) {
			missed = 0
		}
	}
	e.log.Error("Envoy does not answer; killing it")
	p.Kill()
}

// keepRunning starts Envoy again whenever it ends, and stops it when ctx does.
func (e *envoy) keepRunning(ctx context.Context, p *child.Process) {
	for pause, started := firstRestart, time.Now(); ; {
		e.watch(ctx, p)
		if ctx.Err() != nil {
			p.End(syscall.SIGTERM, exitTimeout)
			return
		}
		if time.Since(started) > time.Minute {
			pause = firstRestart
		}
		e.log.Error("Envoy has ended; starting it again", "status", p.Cmd.ProcessState.String())
		for p = nil; p == nil; pause = wait.Backoff(pause, firstRestart, lastRestart) {
			if !wait.For(ctx, pause) {
				return
			}
			var err error
			if p, err = e.start(); err != nil {
				e.log.Error("could not start Envoy; trying again", "error", err)
			}
		}
		started = time.Now()
	}
}

// ready returns nil if Envoy has its listeners. It is also ready without them if it could not open a port.
func (e *envoy) ready(ctx context.Context) error {
	if _, err := e.get(ctx, sidecar.ReadyPath); err != nil {
		return fmt.Errorf("the sidecar has no configuration: %w", err)
	}
	return nil
}

// listens returns an error unless Envoy has opened all of some ports.
func (e *envoy) listens(ctx context.Context, ports ...uint16) error {
	listeners, err := e.get(ctx, "/listeners")
	if err != nil {
		return err
	}
	for _, port := range ports {
		if port != 0 && !strings.Contains(listeners, fmt.Sprintf(":%d\n", port)) {
			return fmt.Errorf("the sidecar does not listen on port %d; see Envoy's messages above", port)
		}
	}
	return nil
}

func (e *envoy) get(ctx context.Context, path string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://envoy"+path, nil)
	if err != nil {
		return "", err
	}
	response, err := e.admin.Do(request)
	if os.IsTimeout(err) {
		return "", errHangs
	}
	if err != nil {
		return "", errors.New("its Envoy does not answer")
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, 1<<20))
	if err == nil && response.StatusCode != http.StatusOK {
		err = errors.New("its Envoy is waiting for a replica")
	}
	return string(body), err
}
