package machine

import (
	"cmp"
	"context"
	"os"
	"syscall"
	"time"

	"github.com/federator/federator/machine/program"
)

const (
	// exitTimeout is how long the command waits for the replicas once its program has exited.
	exitTimeout = 2 * time.Second
	// daemonStart is the time within which a server that exits successfully has probably started a daemon.
	daemonStart = 10 * time.Second
)

// follow is the main loop of "federator run". It forwards signals until the program's processes have exited and its endpoint is
// withdrawn. It returns an error if it stopped the program because the replicas refused the registration.
func (f *runFlags) follow(ctx context.Context, s *session, p *program.Program, signals <-chan os.Signal) (refusal error) {
	// A program without services, such as psql, has no endpoint to withdraw, and may use Ctrl-C to cancel a query.
	interactive := len(s.services) == 0 && p.OnTerminal()
	var stopWith os.Signal
	for stopWith == nil {
		select {
		case <-p.Done():
			f.afterExit(ctx, s, p, signals)
			return nil
		case refusal = <-s.refused:
			stopWith = syscall.SIGTERM
		case signal := <-signals:
			cancelsQuery := interactive && signal == syscall.SIGINT
			if f.isStop(signal, p) && !cancelsQuery {
				stopWith = signal
			} else {
				p.Signal(signal)
			}
		}
	}
	if f.stopSignal != 0 { // --stop-signal was passed
		stopWith = f.stopSignal
	}
	if refusal == nil { // otherwise the registration never completed, so no client needs to move
		f.drainWhileRunning(ctx, s, p, signals)
	}
	f.stop(ctx, s, p, stopWith, signals)
	s.withdraw(ctx)
	return refusal
}

// isStop reports whether a signal asks the program to stop. Docker sends the one that the image declares.
func (f *runFlags) isStop(signal os.Signal, p *program.Program) bool {
	return program.IsStop(signal) || signal == cmp.Or(f.stopSignal, p.GracefulSignal())
}

// afterExit cleans up after a program that has ended by itself.
func (f *runFlags) afterExit(ctx context.Context, s *session, p *program.Program, signals <-chan os.Signal) {
	// Stop the processes that the program has left behind. A server that exits with 0 may have started them as a daemon.
	hasLeftovers := p.SignalOthers(syscall.SIGTERM)
	// With --mesh, the leftovers include a detached daemon, found by its cgroup. Without, only an early exit hints at a daemon.
	exitedEarly := len(s.services) > 0 && time.Since(s.config.Checks.Since) < daemonStart
	probablyDaemon := hasLeftovers || exitedEarly && !f.mesh.enabled
	if p.Exit().Code() == 0 && probablyDaemon {
		s.log.Warn("the program has exited, which ends this command; if it starts a daemon, make that stay in the foreground")
	}
	s.crash = p.Exit().Crash()
	s.withdraw(ctx)
	stopping, cancel := context.WithTimeout(ctx, f.stopTimeout)
	defer cancel()
	awaitLeftovers(stopping, s, p, signals)
}

// stop signals the program and then its other processes, such as the server behind a wrapper script. All share one timeout.
func (f *runFlags) stop(ctx context.Context, s *session, p *program.Program, stopWith os.Signal, signals <-chan os.Signal) {
	ctx, cancel := context.WithTimeout(ctx, f.stopTimeout)
	defer cancel()
	s.beginStop()
	p.Stop(stopWith)
	for timeout := ctx.Done(); ; {
		select {
		case <-p.Done():
			if timeout != nil { // otherwise all processes were already killed
				p.SignalOthers(cmp.Or(f.stopSignal, syscall.SIGTERM))
				awaitLeftovers(ctx, s, p, signals)
			}
			return
		case signal := <-signals:
			p.Signal(signal)
		case <-timeout:
			timeout = nil
			s.log.Warn("killing the program, because it has not stopped in time", "timeout", f.stopTimeout)
			p.Kill()
		}
	}
}

// awaitLeftovers waits for the processes that the program has left behind. It kills them when ctx ends, or at a stop signal.
func awaitLeftovers(ctx context.Context, s *session, p *program.Program, signals <-chan os.Signal) {
	ctx, stop := untilStopSignal(ctx, signals)
	defer stop()
	if !p.AwaitOthers(ctx) {
		s.log.Warn("killing the remaining processes of the program, because they have not stopped")
		p.Kill()
	}
}

// untilStopSignal returns a context that ends at the next stop signal. It discards all other signals until stop is called.
func untilStopSignal(ctx context.Context, signals <-chan os.Signal) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	return ctx, inBackground(ctx, func(ctx context.Context) {
		defer cancel()
		for {
			select {
			case <-ctx.Done():
				return
			case signal := <-signals:
				if program.IsStop(signal) {
					return
				}
			}
		}
	})
}

// drainWhileRunning withdraws the endpoint and waits for clients to move. A second stop signal ends the wait,
// and so does the program's exit.
func (f *runFlags) drainWhileRunning(ctx context.Context, s *session, p *program.Program, signals <-chan os.Signal) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	drained := make(chan struct{})
	go func() {
		defer close(drained)
		s.drain(ctx, f.drain)
	}()
	for exited := p.Done(); ; {
		select {
		case <-drained:
			return
		case <-exited:
			exited = nil
			s.log.Warn("the program exited before its clients had moved; under systemd, set KillMode=mixed")
			cancel()
		case signal := <-signals:
			if f.isStop(signal, p) {
				cancel()
			} else {
				p.Signal(signal)
			}
		}
	}
}
