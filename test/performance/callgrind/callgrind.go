// Package callgrind counts the instructions that Envoy runs for a request. It uses Valgrind, because many virtual machines have no
// hardware counters.
package callgrind

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/test/performance/result"
	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/must"
)

// Patience is how long Envoy may take to start under Valgrind on a busy machine.
const Patience = 5 * time.Minute

// Counter counts in the processes that were started with its Program.
type Counter struct {
	// Program is a script that takes Envoy's place. Every user may run it.
	Program string
	// AsUser must have Envoy's user, if that is not the test's. Valgrind does not answer another user, not even root.
	AsUser *syscall.SysProcAttr

	tb  testing.TB
	dir string
}

// New returns a counter for the Envoy at a path. It skips the test if Valgrind is not installed.
func New(tb testing.TB, envoy string) *Counter {
	tb.Helper()
	valgrind, err := exec.LookPath("valgrind")
	if err != nil {
		tb.Skip("install valgrind to count instructions")
	}
	dir, err := os.MkdirTemp("", "callgrind") // other users cannot enter tb.TempDir
	must.OK(tb, err)
	tb.Cleanup(func() { _ = os.RemoveAll(dir) })
	must.OK(tb, os.Chmod(dir, os.ModeSticky|0o777))
	c := &Counter{Program: filepath.Join(dir, "envoy"), tb: tb, dir: dir}
	const script = "#!/bin/sh\nexport TMPDIR=%q\nexec %q --quiet --tool=callgrind --instr-atstart=no --separate-threads=yes " +
		"--callgrind-out-file=/dev/null --combine-dumps=yes --vgdb-prefix=%q/pipe %q \"$@\"\n"
	must.OK(tb, os.WriteFile(c.Program, fmt.Appendf(nil, script, dir, valgrind, dir, envoy), 0o755))
	return c
}

// PerRequest returns the instructions for one request in each of some processes, as the median of several rounds.
// The function send must send its requests one after another, so that Envoy never handles two in one turn of its event loop.
func (c *Counter) PerRequest(send func(requests int) error, pids ...int) (instructions []float64) {
	c.tb.Helper()
	warmUp := func() error { return send(100) }
	await.Until(c.tb, Patience, "Envoy to answer", warmUp)
	for _, pid := range pids {
		c.command(pid, "instrumentation", "on")
	}
	await.Until(c.tb, Patience, "Envoy to answer while Valgrind translates its code again", warmUp)

	requests := result.Size(500, 10)
	rounds := make([][]float64, len(pids))
	for range result.Size(5, 1) {
		for _, pid := range pids {
			c.command(pid, "zero")
		}
		must.OK(c.tb, send(requests))
		for i, pid := range pids {
			rounds[i] = append(rounds[i], c.inWorker(pid)/float64(requests))
		}
	}
	for i, pid := range pids {
		c.command(pid, "instrumentation", "off")
		c.tb.Logf("the rounds of process %d: %.0f", pid, rounds[i])
		instructions = append(instructions, result.Median(rounds[i]))
	}
	return instructions
}

// inWorker returns the count of the busiest thread other than the main one, whose work depends on the time and not on requests.
func (c *Counter) inWorker(pid int) (most float64) {
	c.tb.Helper()
	const mainThread = 1
	status := c.command(pid, "status", "internal")
	for line := range strings.Lines(status) {
		var thread int
		var count float64
		if _, err := fmt.Sscanf(line, "events-%d: %f", &thread, &count); err == nil && thread != mainThread {
			most = max(most, count)
		}
	}
	if most == 0 {
		c.tb.Fatalf("expected the count of a worker thread, found\n%s", status)
	}
	return most
}

// command sends one of callgrind's monitor commands to a process, and returns the answer.
func (c *Counter) command(pid int, words ...string) string {
	c.tb.Helper()
	ctx, cancel := context.WithTimeout(c.tb.Context(), Patience)
	defer cancel()
	// Envoy's own timers wake it soon enough, so vgdb needs no permission for ptrace.
	args := append([]string{"--max-invoke-ms=0", "--vgdb-prefix=" + filepath.Join(c.dir, "pipe"), "--pid=" + strconv.Itoa(pid)}, words...)
	cmd := exec.CommandContext(ctx, "vgdb", args...)
	cmd.SysProcAttr = c.AsUser
	output, err := cmd.CombinedOutput()
	if err != nil {
		c.tb.Fatalf("vgdb %s: %v\n%s", strings.Join(args, " "), err, output)
	}
	return string(output)
}
