//go:build e2e && linux

package clusters

import (
	"context"
	"errors"
	"os/exec"
	"strings"
	"time"
)

// commandLine runs federator, and logs the command with all that a user would see.
func (s *shop) commandLine(line string) (string, error) {
	began := time.Now()
	out, err := exec.CommandContext(s.Context(), s.binary, append(strings.Fields(line), "--kubeconfig", s.kubeconfig)...).CombinedOutput()
	s.Logf("$ federator %s (%s)\n%s", line, time.Since(began).Round(time.Second), out)
	return string(out), err
}

func (s *shop) succeeds(want, line string) string {
	s.Helper()
	out, err := s.commandLine(line)
	if err != nil || !strings.Contains(out, want) {
		s.Fatalf("federator %s: got %v, want success and %q in the output", line, err, want)
	}
	return out
}

// ignoringFindings returns nil for the exit code 3. With it, a command has done its work, and reports a finding: an evacuation that
// a service ignores, or a verdict other than "passed".
func ignoringFindings(err error) error {
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == 3 {
		return nil
	}
	return err
}

// evacuate runs that command until the evacuation is in effect, although some services may stay.
func (s *shop) evacuate(c *cluster, arguments string) {
	s.Helper()
	line := "evacuate " + arguments + " --context " + c.context
	s.until(c, line, func(ctx context.Context) error {
		_, err := s.federator(ctx, strings.Fields(line)...)
		return ignoringFindings(err)
	})
}

func (s *shop) fails(want, line string) string {
	s.Helper()
	out, err := s.commandLine(line)
	if err == nil || !strings.Contains(out, want) {
		s.Fatalf("federator %s: got %v, want a failure and %q in the output", line, err, want)
	}
	return out
}
