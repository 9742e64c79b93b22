// Package envoy is how tests run a real Envoy. It links neither Envoy's protos nor the xDS server.
//
//	e := envoy.Start(t, envoy.Options{Bootstrap: printed})
//	e.AwaitListening("127.0.0.1:15001")
//	stats, err := e.Admin("/stats")
//
// If Envoy is not installed, a test that needs it is skipped. With the build tag e2e it fails.
package envoy

import (
	"fmt"
	"os/exec"
	"slices"
	"testing"

	"github.com/federator/federator/test/support/installed"
)

// Program returns the path of Envoy, and ends the test if there is none.
func Program(tb testing.TB) string {
	tb.Helper()
	const missing = `Envoy is not installed: run "make tools", or set FEDERATOR_ENVOY to its path`
	path := installed.Envoy()
	if path == "" && required {
		tb.Fatal(missing)
	}
	if path == "" {
		tb.Skip(missing)
	}
	return path
}

// Command returns the command that runs Envoy with a bootstrap file, for a test that supervises the process itself.
// Unless flags say otherwise, Envoy has one worker and logs only warnings and errors. Hot restart is always disabled.
func Command(tb testing.TB, file string, flags ...string) *exec.Cmd {
	tb.Helper()
	args := append([]string{"-c", file}, flags...)
	for _, flag := range [][]string{{"--disable-hot-restart"}, {"--concurrency", "1"}, {"-l", "warning"}} {
		if !slices.Contains(flags, flag[0]) { // Envoy rejects a repeated flag
			args = append(args, flag...)
		}
	}
	return exec.Command(Program(tb), args...)
}

// Validate returns an error with Envoy's output if Envoy rejects a bootstrap file.
func Validate(tb testing.TB, file string) error {
	tb.Helper()
	output, err := Command(tb, file, "--mode", "validate", "-l", "error").CombinedOutput()
	if err != nil {
		return fmt.Errorf("validate %s: %w\n%s", file, err, output)
	}
	return nil
}
