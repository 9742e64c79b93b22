// Command replay runs seeds of a simulated federation on a patched Go runtime, in which a seed also fixes the order of goroutines,
// timers and maps. Two runs of a seed then send the same packets at the same moments. Run it with make replay; see
// CONTRIBUTING.md.
package main

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
)

type options struct {
	dir, test   string
	seed, seeds uint64
	runs        int
	testFlags   []string
}

func main() {
	var o options
	flag.StringVar(&o.dir, "dir", "bin/replay", "the directory for the test binary, the logs and the lists of packets")
	flag.StringVar(&o.test, "run", "^TestEmergencies$", "the test of package replica")
	flag.Uint64Var(&o.seed, "seed", 1, "the first seed")
	flag.Uint64Var(&o.seeds, "seeds", 1, "how many seeds to play")
	flag.IntVar(&o.runs, "runs", 1, "how often to play each seed; the runs must send the same packets")
	flag.Parse()
	o.testFlags = flag.Args()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "replay:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options) (err error) {
	if o.seeds < 1 || o.runs < 1 {
		return errors.New("SEEDS and RUNS must be at least 1")
	}
	if o.dir, err = filepath.Abs(o.dir); err != nil {
		return err
	}
	binary, err := build(ctx, o.dir)
	if err != nil {
		return err
	}
	var failed []uint64
	for i := range o.seeds {
		passed, err := o.playSeed(ctx, binary, o.seed+i)
		if err != nil {
			return err
		}
		if !passed {
			failed = append(failed, o.seed+i)
		}
	}
	if len(failed) > 0 {
		return fmt.Errorf("these seeds failed: %v", failed)
	}
	return nil
}

// build compiles the tests of package replica with the overlay, and returns the binary.
func build(ctx context.Context, dir string) (string, error) {
	output, err := exec.CommandContext(ctx, "go", "env", "GOROOT", "GOVERSION").Output()
	if err != nil {
		return "", fmt.Errorf("go env: %w", err)
	}
	goroot, release, _ := strings.Cut(strings.TrimSpace(string(output)), "\n")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	overlay, err := writeOverlay(dir, goroot, release)
	if err != nil {
		return "", err
	}
	fmt.Println("Compiling with the patched runtime. The first time, this compiles every dependency again.")
	binary := filepath.Join(dir, "federation.test")
	compile := exec.CommandContext(ctx, "go", "test", "-c", "-vet=off", "-tags=replay", "-overlay", overlay, "-o", binary, "./replica")
	compile.Stderr = os.Stderr
	if err := compile.Run(); err != nil {
		return "", fmt.Errorf("compiling with the overlay: %w", err)
	}
	return binary, nil
}

// playSeed reports whether the test passed. Runs that differ are an error. The files of a seed that passed are removed, unless it
// is the only seed.
func (o options) playSeed(ctx context.Context, binary string, seed uint64) (passed bool, err error) {
	var names []string
	passed = true
	for i := range o.runs {
		name := filepath.Join(o.dir, fmt.Sprintf("seed-%d-run-%d", seed, i+1))
		names = append(names, name)
		ok, err := o.play(ctx, binary, seed, name)
		if err != nil {
			return false, err
		}
		passed = passed && ok
		if err := compareFiles(names[0]+".packets", name+".packets"); err != nil {
			return false, fmt.Errorf("seed %d does not replay: %w", seed, err)
		}
	}
	if passed && o.seeds > 1 {
		for _, name := range names {
			err = errors.Join(err, os.Remove(name+".packets"), os.Remove(name+".log"))
		}
	}
	return passed, err
}

// play runs a seed in a process of its own, because what an earlier seed has initialized would change the run. It writes the files
// name.log and name.packets.
func (o options) play(ctx context.Context, binary string, seed uint64, name string) (passed bool, err error) {
	if err := os.WriteFile(name+".packets", nil, 0o644); err != nil {
		return false, err
	}
	args := append([]string{"-test.v", "-test.timeout=2h", "-test.run", o.test, "-seeds=1"}, o.testFlags...)
	test := exec.CommandContext(ctx, binary, args...)
	test.Dir = "replica"
	test.Env = append(os.Environ(), "GOMAXPROCS=1", "GOGC=off", "GOMEMLIMIT=off", "FEDERATOR_SUITES=full",
		fmt.Sprint("FEDERATOR_SEED=", seed), "FEDERATOR_PACKETS="+name+".packets")
	log, failure := test.CombinedOutput()
	if err := errors.Join(ctx.Err(), os.WriteFile(name+".log", log, 0o644)); err != nil {
		return false, err
	}
	packets, err := os.ReadFile(name + ".packets")
	if err != nil {
		return false, err
	}
	if len(packets) == 0 {
		return false, fmt.Errorf("the test %s has simulated no federation:\n%s", o.test, log)
	}
	result := "passed"
	if failure != nil {
		result = "FAILED, see " + name + ".log"
	}
	hash := sha256.Sum256(packets)
	fmt.Printf("seed %d: %d packets, hash %x, %s\n", seed, bytes.Count(packets, []byte("\n")), hash[:8], result)
	return failure == nil, nil
}

func compareFiles(first, second string) error {
	a, err := os.Open(first)
	if err != nil {
		return err
	}
	defer a.Close()
	b, err := os.Open(second)
	if err != nil {
		return err
	}
	defer b.Close()
	if err := compareLines(a, b); err != nil {
		return fmt.Errorf("comparing %s with %s: %w", first, second, err)
	}
	return nil
}

// compareLines returns an error with the first line that differs.
func compareLines(first, second io.Reader) error {
	a, b := bufio.NewScanner(first), bufio.NewScanner(second)
	for line := 1; ; line++ {
		moreA, moreB := a.Scan(), b.Scan()
		if a.Text() != b.Text() || moreA != moreB {
			return fmt.Errorf("line %d is %q in one and %q in the other", line, a.Text(), b.Text())
		}
		if !moreA {
			return errors.Join(a.Err(), b.Err())
		}
	}
}
