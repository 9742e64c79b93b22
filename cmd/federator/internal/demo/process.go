package demo

import (
	"os/exec"
	"syscall"
	"time"

	"github.com/federator/federator/internal/host/child"
)

// process is a child process of the demo: an agent, an Envoy, or the server of a region's demo endpoints.
type process struct {
	name string
	*child.Process
}

func (l *Lab) startProcess(name, logPath string, cmd *exec.Cmd) (*process, error) {
	p, err := child.Launch(l.starter.Start, logPath, cmd)
	return &process{name, p}, err
}

func (p *process) pid() int { return p.Cmd.Process.Pid }

// stop asks processes to end, and kills those that do not in time.
func stop(processes []*process, gracePeriod time.Duration) {
	for _, p := range processes {
		_ = p.Cmd.Process.Signal(syscall.SIGTERM)
	}
	deadline := time.After(gracePeriod)
	for _, p := range processes {
		select {
		case <-p.Gone:
		case <-deadline:
			for _, p := range processes {
				p.Kill()
			}
			return
		}
	}
}

func exitReason(p *process) string {
	if status, ok := p.Cmd.ProcessState.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return "signal " + status.Signal().String()
	}
	return p.Cmd.ProcessState.String()
}
