package machine

import (
	"context"
	"os"
	"syscall"
	"time"

	"github.com/federator/federator/internal/machine/program"
)

// crashPatience is how long the exit of a program that ended by itself is delayed to withdraw its endpoint.
const crashPatience = 2 * time.Second

// follow passes signals on until the program has exited and its endpoint is withdrawn. It returns an error if it
// stopped the program because the replicas refused it.
func (f *runFlags) follow(ctx context.Context, s *session, p *program.Program, signals <-chan os.Signal) (refusal error) {
	var stopWith os.Signal
	for stopWith == nil {
		select {
		case <-p.Done():
			ctx, cancel := context.WithTimeout(ctx, crashPatience)
			s.withdraw(ctx, 0)
			cancel()
			return nil
		case refusal = <-s.refused:
			stopWith = syscall.SIGTERM
		case signal := <-signals:
			if program.IsStop(signal) {
				stopWith = signal
			} else {
				p.Signal(signal)
			}
		}
	}
	drain := f.drain
	if refusal != nil {
		drain = 0
	}
	if f.stopSignal != 0 {
		stopWith = f.stopSignal
	}
	drainWhileRunning(ctx, s, drain, p, signals)
	p.Signal(stopWith)
	timeout := time.After(f.stopTimeout)
	for {
		select {
		case <-p.Done():
			return refusal
		case signal := <-signals:
			p.Signal(signal)
		case <-timeout:
			s.log.Warn("killing the program, because it has not stopped in time", "timeout", f.stopTimeout)
			p.Kill()
		}
	}
}

// drainWhileRunning withdraws the endpoint and waits for clients to move. A second stop signal ends the wait,
// and so does the program's exit.
func drainWhileRunning(ctx context.Context, s *session, drain time.Duration, p *program.Program, signals <-chan os.Signal) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	drained := make(chan struct{})
	go func() {
		defer close(drained)
		s.withdraw(ctx, drain)
	}()
	for exited := p.Done(); ; {
		select {
		case <-drained:
			return
		case <-exited:
			exited = nil
			s.log.Warn("the program exited before its clients had moved; under systemd, set KillMode=mixed")
			defer time.AfterFunc(crashPatience, cancel).Stop() // the withdrawal may still be on its way
		case signal := <-signals:
			if program.IsStop(signal) {
				cancel()
			} else {
				p.Signal(signal)
			}
		}
	}
}
