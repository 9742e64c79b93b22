// Command firstbuild runs make build with an empty cache, as a new user does, and writes the CPU time
// into the README. Run it from the module's root:
//
//	go run ./test/performance/firstbuild
package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"time"
)

const readmePath = "README.md"

var figure = regexp.MustCompile(`took \d+ minutes of CPU time`)

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run() error {
	cpu, err := build()
	if err != nil {
		return err
	}
	fmt.Printf("the build took %s of CPU time\n", cpu.Round(time.Second))
	readme, err := os.ReadFile(readmePath)
	if err != nil {
		return err
	}
	if !figure.Match(readme) {
		return fmt.Errorf("%s has no text that matches %q", readmePath, figure)
	}
	return os.WriteFile(readmePath, figure.ReplaceAll(readme, fmt.Appendf(nil, "took %.0f minutes of CPU time", cpu.Minutes())), 0o644)
}

// build returns the CPU time of make, which includes that of the compilers and the linker.
func build() (time.Duration, error) {
	dir, err := os.MkdirTemp("", "federator-first-build")
	if err != nil {
		return 0, err
	}
	defer os.RemoveAll(dir)
	cmd := exec.Command("make", "build")
	cmd.Env = append(os.Environ(), "GOCACHE="+filepath.Join(dir, "cache"), "GOFLAGS=", "FEDERATOR_FLAGS_SET=")
	cmd.Stderr = os.Stderr
	if err := cmd.Run(); err != nil {
		return 0, fmt.Errorf("make build: %w", err)
	}
	return cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), nil
}
