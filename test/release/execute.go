package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/federator/federator/test/support/suite"
)

// execute runs make in a process group of its own. If ctx ends first, it ends the whole group.
func execute(ctx context.Context, r run, log io.Writer) error {
	line := r.commandLine()
	cmd := exec.CommandContext(ctx, line[0], line[1:]...)
	cmd.Stdout = log
	cmd.Stderr = log
	cmd.Env = slices.DeleteFunc(os.Environ(), isOfTheCaller)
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

// isOfTheCaller reports whether an environment variable would narrow a step.
func isOfTheCaller(variable string) bool {
	name, _, _ := strings.Cut(variable, "=")
	narrowing := []string{"MAKEFLAGS", "MFLAGS", "MAKEOVERRIDES", "RUN", "PACKAGES", suite.Variable}
	return slices.Contains(narrowing, name)
}
