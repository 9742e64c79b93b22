package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/federator/federator/test/support/suite"
)

// machine runs steps.
type machine struct {
	// installing is held during an installation, because apt-get refuses to run twice at the same time.
	installing sync.Mutex
}

// execute installs what the step needs, and runs it.
func (m *machine) execute(ctx context.Context, s step, log io.Writer) error {
	if err := m.install(ctx, s, log); err != nil {
		return err
	}
	line := s.commandLine()
	if s.computes {
		// Where Linux shares the CPUs between sessions, nice has an effect only within one. The file sets that of the session.
		const atLowPriority = `echo 19 >/proc/self/autogroup; exec nice -n 19 "$@"`
		line = append([]string{"sh", "-c", atLowPriority, "sh"}, line...)
	}
	return command(ctx, log, line[0], line[1:]...)
}

// install installs the Debian packages of a step, and the tools that its make command would install.
func (m *machine) install(ctx context.Context, s step, log io.Writer) error {
	m.installing.Lock()
	defer m.installing.Unlock()
	if packages := missingPackages(s.needs); len(packages) > 0 {
		err := command(ctx, log, "apt-get", "update")
		if err == nil {
			err = command(ctx, log, "apt-get", append([]string{"install", "--yes", "--no-install-recommends"}, packages...)...)
		}
		if err != nil {
			return fmt.Errorf("install %s: %w", strings.Join(packages, ", "), err)
		}
	}
	if strings.HasPrefix(strings.Join(s.commandLine(), " "), "make tools ") {
		return command(ctx, log, "make", "tools")
	}
	return nil
}

func missingPackages(programs []string) (packages []string) {
	for _, program := range programs {
		_, err := exec.LookPath(program)
		matches, _ := filepath.Glob(program) // the patterns are valid
		if err != nil && (!filepath.IsAbs(program) || len(matches) == 0) {
			packages = append(packages, debianPackages[program])
		}
	}
	return packages
}

// command runs a program in a session and process group of its own. If ctx ends first, it ends the whole group.
// Where Linux shares the CPUs between sessions, a step with many processes then cannot starve the step beside it.
func command(ctx context.Context, log io.Writer, program string, args ...string) error {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stdout = log
	cmd.Stderr = log
	cmd.Env = append(slices.DeleteFunc(os.Environ(), isOfTheCaller), "DEBIAN_FRONTEND=noninteractive")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = 20 * time.Second
	err := cmd.Run()
	if ctx.Err() != nil && cmd.Process != nil {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // the group may be gone
	}
	if err != nil {
		return fmt.Errorf("%s: %w", strings.Join(cmd.Args, " "), err)
	}
	return nil
}

// isOfTheCaller reports whether an environment variable would narrow a step. For example, make bench-report also reads ONLY.
func isOfTheCaller(variable string) bool {
	name, _, _ := strings.Cut(variable, "=")
	narrowing := []string{"MAKEFLAGS", "MFLAGS", "MAKEOVERRIDES", "ONLY", "SKIP", "RUN", "PACKAGES", suite.Variable}
	return slices.Contains(narrowing, name)
}

// dirty ends the name of a commit whose checkout has changes.
const dirty = "-dirty"

// currentCommit names the checked-out commit, with "-dirty" if files have changed other than those that steps write.
func currentCommit() (string, error) {
	commit, err := exec.Command("git", "rev-parse", "--short=12", "HEAD").Output()
	if err != nil {
		return "", fmt.Errorf("git rev-parse: %w; run the command in a clone", err)
	}
	changes, err := exec.Command("git", "status", "--porcelain", "--", ".",
		":!"+pagePath, ":!README.md", ":!docs/failover.svg", ":!docs/reference/measurements.md", ":!test/performance/README.md",
		":!test/lab/README.md", ":!test/conformance/*/report.yaml").Output()
	if err != nil {
		return "", fmt.Errorf("git status: %w", err)
	}
	name := strings.TrimSpace(string(commit))
	if len(changes) > 0 {
		name += dirty
	}
	return name, nil
}
