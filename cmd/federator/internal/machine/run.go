package machine

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"github.com/federator/federator/cmd/federator/internal/usage"
	"github.com/federator/federator/machine/check"
	"github.com/federator/federator/machine/definition"
	"github.com/federator/federator/machine/mesh"
	"github.com/federator/federator/machine/program"
	"github.com/federator/federator/machine/rescue"
)

// ttlVariable tells the program which file renews its TTL check.
const ttlVariable = "FEDERATOR_TTL_FILE"

type runFlags struct {
	sharedFlags
	mesh        meshFlags
	user        string
	stopName    string
	stopSignal  syscall.Signal // parsed from stopName; zero forwards the received signal
	stopTimeout time.Duration
}

func (a *app) runCmd() *cobra.Command {
	var f runFlags
	cmd := &cobra.Command{
		Use:   "run --service NAMESPACE/NAME --port NAME=NUMBER [flags] -- PROGRAM [ARGUMENT...]",
		Short: "Start a program, and register it while its checks pass",
		Long: `Start a program, and register its endpoint once its health check passes. The machine needs
a token from "federator svid token create", and no agent. If a region is lost, the command
resets the program's connections to it. Without --service, it does only that.

On SIGTERM, SIGINT or the --stop-signal, the command withdraws the endpoint, waits for
clients to move, and then passes the signal on. A second signal skips the wait. Other
signals, the standard streams and the exit code are the program's. The program keeps
running while the replicas are down.`,
		Example: `  federator run --service shop/checkout --port http=8080 --check http:/healthz -- ./server
  sudo federator run --mesh --user checkout --service shop/checkout --port http=8080 -- ./server
  sudo federator run --mesh -- curl http://checkout.shop.svc.clusterset.local:8080/`,
		Args:        usage.Args(programArgs),
		Annotations: usage.WithLocal(map[string]string{usage.Service: "true", usage.StartsProgram: "true"}),
		RunE:        func(cmd *cobra.Command, args []string) error { return a.run(cmd.Context(), &f, args) },
	}
	f.register(cmd)
	f.mesh.register(cmd, a.Env)
	flags := cmd.Flags()
	flags.StringVar(&f.user, "user", "", "start the program and its check commands as USER[:GROUP]; requires root")
	flags.StringVar(&f.stopName, "stop-signal", "", "the signal that stops the program, such as QUIT (default: the one received)")
	flags.DurationVar(&f.stopTimeout, "stop-timeout", 30*time.Second, "how long the program may take to stop before it is killed")
	usage.Within(cmd, "stop-timeout", &f.stopTimeout, time.Millisecond, 0) // no upper limit
	usage.Before(cmd, func() error {
		f.stopSignal = unix.SignalNum("SIG" + strings.TrimPrefix(strings.ToUpper(f.stopName), "SIG"))
		if f.stopName != "" && f.stopSignal == 0 {
			return fmt.Errorf("--stop-signal %q: expected the name of a signal, such as TERM or QUIT", f.stopName)
		}
		return nil
	})
	return cmd
}

// programArgs requires "--", because the program's flags would otherwise be read as those of federator.
func programArgs(cmd *cobra.Command, args []string) error {
	if len(args) == 0 || args[0] == "" || cmd.ArgsLenAtDash() != 0 {
		return errors.New(`expected the flags, then "--", and then the program with its arguments`)
	}
	return nil
}

func (a *app) run(ctx context.Context, f *runFlags, args []string) error {
	program.HideMemory()  // other processes of this user must not read the machine's key and token from memory
	if program.IsInit() { // as PID 1 of a container, run this command as a child and reap orphans
		return exitWith(program.RunAsInit())
	}
	exit, err := a.supervise(ctx, f, args)
	if err == nil {
		a.Logs.Flush()
		exit.Repeat() // if a stop signal killed the program, this process dies of the same signal
	}
	return exitWith(exit.Code(), err)
}

// supervise runs the program to its end, and returns how it ended.
func (a *app) supervise(ctx context.Context, f *runFlags, args []string) (program.Exit, error) {
	signals := program.NewSignals()
	defer signals.Close()
	s, err := a.prepareRun(f, args[0])
	if err != nil {
		return program.Exit{}, err
	}
	removeTTLFile, err := provideTTLFile(&s.config.Checks, s.services)
	if err != nil {
		return program.Exit{}, err
	}
	defer removeTTLFile()
	cmd := program.Command(args, s.config.Checks.Env, s.config.Checks.User)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = a.In, a.Out, a.Err
	// Orphaned is the signal that the program gets if this process is killed.
	options := program.Options{Start: (*exec.Cmd).Start, Signals: signals, Keyboard: f.keyboard(), Orphaned: syscall.SIGTERM}
	for _, service := range s.services {
		for _, port := range service.Ports {
			options.Ports = append(options.Ports, port.Number)
		}
	}
	var sidecar *mesh.Sidecar
	if !f.mesh.enabled {
		err = s.verify(ctx) // fails early if the token is refused, or does not allow the services
	} else if sidecar, err = f.mesh.start(ctx, s); err == nil {
		defer stopSidecar(sidecar, s.log)
		options.Start = sidecar.StartProgram
		options.Processes = sidecar.Processes
		options.Orphaned = syscall.SIGKILL // like Envoy, the program must not outlive the enforcement of its policies
	}
	if ctx.Err() != nil { // the command was stopped before the program started
		return program.Exit{Signal: syscall.SIGTERM}, nil
	}
	if err != nil {
		return program.Exit{}, err
	}
	s.config.Checks.Since = time.Now() // TTL checks ignore renewals from before the start
	p, err := program.Start(cmd, options)
	if err != nil {
		return program.Exit{}, cannotStart(err)
	}
	ctx = context.WithoutCancel(ctx) // from here on, follow handles stop signals, and withdraws the endpoint first
	if sidecar == nil {
		s.rescuer = rescue.New(rescue.ProgramClients(p.Sockets), s.log)
		defer inBackground(ctx, s.rescuer.Run)()
	}
	s.start(ctx)
	err = f.follow(ctx, s, p, signals.C)
	p.Close()
	if err == nil && sidecar != nil {
		err = f.flush(ctx, sidecar, p.Exit(), signals.C)
	}
	return p.Exit(), err
}

// keyboard decides when the program gets the terminal. If there is an endpoint to withdraw first, this command must receive
// Ctrl-C itself.
func (f *runFlags) keyboard() program.Keyboard {
	switch {
	case !f.definesService():
		return program.AtOnce
	case f.user != "":
		return program.Never // a less privileged program must not be able to type into this user's shell
	}
	return program.WhenUsed
}

// flush waits for the sidecar to deliver the data that the exited program has sent. If the program failed, its exit code is kept,
// and the wait is shorter, because the cause is often a receiver that does not respond.
func (f *runFlags) flush(ctx context.Context, sidecar *mesh.Sidecar, exit program.Exit, signals <-chan os.Signal) error {
	ctx, stop := untilStopSignal(ctx, signals)
	defer stop()
	if terminated := (program.Exit{Signal: syscall.SIGTERM}); exit.Code() == 0 || exit.Code() == terminated.Code() {
		return sidecar.Flush(ctx, f.stopTimeout)
	}
	if err := sidecar.Flush(ctx, min(f.stopTimeout, exitTimeout)); err != nil {
		return ExitError{Code: exit.Code(), Cause: err}
	}
	return nil
}

// prepareRun runs the validations that need no replica, before the token is used up.
func (a *app) prepareRun(f *runFlags, name string) (*session, error) {
	services, err := f.services(definition.Options{ProvidesTTLFile: true})
	if err != nil {
		return nil, err
	}
	if _, err := exec.LookPath(name); err != nil {
		return nil, cannotStart(err)
	}
	if err := f.mesh.preflight(services); err != nil {
		return nil, err
	}
	level := "info"
	if len(services) == 0 { // the program is only a client, such as curl
		level = "warn"
	}
	s, err := a.newSession(&f.sharedFlags, services, a.logger(&f.sharedFlags, level))
	if err != nil || f.user == "" {
		return s, err
	}
	checks := &s.config.Checks
	if checks.User, checks.Env, err = program.AsUser(f.user, checks.Env); err != nil {
		return nil, usage.Errorf("--user: %w", err)
	}
	return s, nil
}

func cannotStart(err error) error {
	return ExitError{Code: program.StartFailureCode(err), Cause: fmt.Errorf("start the program: %w", err)}
}

// provideTTLFile creates a directory for the program's TTL file, if a TTL check does not name its own file.
func provideTTLFile(e *check.Environment, services []definition.Service) (remove func(), err error) {
	needsFile := func(c definition.Check) bool { return c.TTL > 0 && c.File == "" }
	if !slices.ContainsFunc(services, func(s definition.Service) bool { return slices.ContainsFunc(s.Checks, needsFile) }) {
		return func() {}, nil
	}
	dir, err := os.MkdirTemp("", "federator-ttl-")
	if err != nil {
		return nil, fmt.Errorf("create the directory of the TTL check: %w; name a file with --check ttl:DURATION:FILE", err)
	}
	remove = func() { _ = os.RemoveAll(dir) }
	if e.User != nil {
		if err := os.Chown(dir, int(e.User.Uid), int(e.User.Gid)); err != nil {
			remove()
			return nil, err
		}
	}
	e.TTLFile = filepath.Join(dir, "alive")
	e.Env = append(program.Without(e.Env, ttlVariable), ttlVariable+"="+e.TTLFile)
	return remove, nil
}
