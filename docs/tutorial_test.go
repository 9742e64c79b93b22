//go:build e2e

package docs_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/envoy"
	"github.com/federator/federator/test/support/fleet"
	"github.com/federator/federator/test/support/must"
)

// tutorialStep is a command of the tutorial, and the output that the page shows for it.
type tutorialStep struct{ command, output string }

func tutorialSteps(t *testing.T, path string) []tutorialStep {
	t.Helper()
	var steps []tutorialStep
	for _, block := range blocks(page(t, path), "console") {
		for _, text := range strings.Split("\n"+block, "\n$ ")[1:] {
			command, output, _ := strings.Cut(strings.ReplaceAll(text, "\\\n", ""), "\n")
			if strings.HasSuffix(command, "<<END") {
				command, output, _ = strings.Cut(text, "\nEND")
				output = strings.TrimPrefix(output, "\n")
				command += "\nEND"
			}
			steps = append(steps, tutorialStep{command, output})
		}
	}
	if len(steps) < 10 {
		t.Fatalf("expected at least 10 commands in %s, found %d", path, len(steps))
	}
	return steps
}

// rolloutFigures matches what differs between two runs of a rollout: its ID, times, regions and measurements.
var rolloutFigures = regexp.MustCompile(`checkout-1-\w+|\b\d+s\b|us-west|eu-central|asia-east|\d+\.\d %|\d+ requests`)

var (
	requestRate     = regexp.MustCompile(`\d+\.\d[ /]`)
	measuredLoad    = regexp.MustCompile(`get \d+ requests|\(\d+ %\)`)
	seconds         = regexp.MustCompile(`\b(\d+m)?\d+s\b`)
	endpointAddress = regexp.MustCompile(`\.[13]:\d+`) // either of the two in the zone
)

const throughGateway = "curl -s http://127.10.1.100:8680/"

// comparableLines returns the lines of the step's output in a form that is the same in every run.
func (s tutorialStep) comparableLines(output string) []string {
	if strings.HasPrefix(s.command, "federator rollout") {
		output = rolloutFigures.ReplaceAllString(output, "_")
	}
	if strings.HasPrefix(s.command, "federator what-if") {
		output = measuredLoad.ReplaceAllString(output, "_")
	}
	if strings.HasPrefix(s.command, "federator drill") {
		output = seconds.ReplaceAllString(output, "_")
	}
	if strings.HasPrefix(s.command, "federator top") {
		output = requestRate.ReplaceAllString(output, "_ ")
	}
	if s.command == throughGateway {
		output = endpointAddress.ReplaceAllString(output, "_")
	}
	var lines []string
	for line := range strings.Lines(output) {
		words := strings.Fields(line)
		if strings.HasPrefix(line, "DNS answers:") {
			slices.Sort(words)
		}
		if len(words) > 0 {
			lines = append(lines, strings.Join(words, " "))
		}
	}
	return lines
}

// matches reports whether output has the lines of the page, in any order. It may have other lines
// only if the page shows "...".
func (s tutorialStep) matches(output string) bool {
	want, got := s.comparableLines(s.output), s.comparableLines(output)
	for _, line := range want {
		if line != "..." && !slices.Contains(got, line) {
			return false
		}
	}
	return slices.Contains(want, "...") || len(got) == len(want)
}

// exitCode returns the code with which the command must exit.
func (s tutorialStep) exitCode() int {
	if strings.HasPrefix(s.command, "federator rollout") || s.command == "federator check" || strings.Contains(s.command, "--factor") ||
		strings.Contains(s.output, "verdict: failed") {
		return 3
	}
	return 0
}

// readOnly matches the commands that a reader repeats until a change has arrived.
var readOnly = regexp.MustCompile(`^(dig|federator resolve|federator check|federator top|federator what-if)\b`)

// terminal runs commands as the reader's shell does.
type terminal struct {
	dir, programDir string
	exports         string
	// jobs are the programs in the background.
	jobs []*exec.Cmd
}

func (shell *terminal) command(ctx context.Context, line string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "sh", "-c", shell.exports+line)
	cmd.Dir = shell.dir
	cmd.Env = append(os.Environ(), "PATH="+shell.programDir+":"+os.Getenv("PATH"))
	cmd.WaitDelay = 30 * time.Second
	return cmd
}

// run runs a step once, and compares the result with the page.
func (shell *terminal) run(ctx context.Context, step tutorialStep) error {
	ctx, cancel := context.WithTimeout(ctx, 90*time.Second)
	defer cancel()
	cmd := shell.command(ctx, step.command)
	output, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != step.exitCode() || !step.matches(string(output)) {
		return fmt.Errorf("$ %s\nexpected exit code %d and\n%s\nfound %v and\n%s", step.command, step.exitCode(), step.output, err, output)
	}
	return nil
}

// start runs the line until the test ends, and returns its output once that contains ready.
func (shell *terminal) start(t *testing.T, line, ready string) (output string) {
	t.Helper()
	log, err := os.Create(filepath.Join(t.TempDir(), "output.log"))
	if err != nil {
		t.Fatal(err)
	}
	cmd := shell.command(t.Context(), "exec "+line)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	if err := errors.Join(cmd.Start(), log.Close()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the error is that of the canceled context
	shell.jobs = append(shell.jobs, cmd)
	await.Until(t, time.Minute, line+" to be ready", func() error {
		output = page(t, log.Name())
		if !strings.Contains(output, ready) {
			return fmt.Errorf("expected %q, found:\n%s", ready, output)
		}
		return nil
	})
	return output
}

// fromGuide replaces the two values that the tutorial tells the reader to take from the demo's output.
func fromGuide(t *testing.T, guide string) *strings.Replacer {
	t.Helper()
	port := regexp.MustCompile(`:(\d+)/fail`).FindStringSubmatch(guide)
	pids := regexp.MustCompile(`kill -KILL ([\d ]+)# all of us-west`).FindStringSubmatch(guide)
	if port == nil || pids == nil {
		t.Fatalf("expected commands that fail an endpoint and kill a region, found\n%s", guide)
	}
	return strings.NewReplacer("17027", port[1], "PID PID PID PID", pids[1])
}

// tryGateway runs the commands that the demo prints for its ingress gateway, except the one that fails endpoints.
func (shell *terminal) tryGateway(t *testing.T) {
	guide := page(t, filepath.Join(shell.dir, "demo", "guide.txt"))
	commands := regexp.MustCompile(`ingress gateway of us-west.*\n(.*)\n.*\n(.*)\n(.*)\n`).FindStringSubmatch(guide)
	if commands == nil {
		t.Fatalf("expected commands for the gateway, found\n%s", guide)
	}
	export := regexp.MustCompile(`export FEDERATOR_SOCKET=.*\n`).FindString(guide)
	await.Until(t, time.Minute, "the gateway to answer", func() error {
		for i, want := range []string{"us-west", "Accepted", "shop/checkout"} {
			output, err := shell.command(t.Context(), export+commands[i+1]).CombinedOutput()
			if err != nil || !strings.Contains(string(output), want) {
				return fmt.Errorf("$ %s\nexpected %q, found %v and\n%s", commands[i+1], want, err, output)
			}
		}
		return nil
	})
}

func TestTheTutorialsCommandsPrintWhatItShows(t *testing.T) {
	programDir := t.TempDir()
	if err := fleet.Build(t.Context(), "..", filepath.Join(programDir, "federator")); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(envoy.Program(t), filepath.Join(programDir, "envoy")); err != nil {
		t.Fatal(err)
	}
	// The demo has fixed ports, so the two run in turn.
	t.Run("failover", func(t *testing.T) { followTutorial(t, "start/tutorial.md", programDir) })
	t.Run("mesh", func(t *testing.T) { followTutorial(t, "mesh/tutorial.md", programDir) })
}

// followTutorial starts a demo, and runs the commands of a page in it.
func followTutorial(t *testing.T, path, programDir string) {
	steps := tutorialSteps(t, path)
	dir, err := os.MkdirTemp("", "tutorial") // the path of t.TempDir is too long for a Unix socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	shell := &terminal{dir: dir, programDir: programDir}
	guide := shell.start(t, blocks(page(t, path), "sh")[0], "Press Ctrl-C")
	own := fromGuide(t, guide)
	shell.tryGateway(t)
	shell.jobs = nil // those run in other terminals
	for _, step := range steps {
		step.command = strings.TrimPrefix(own.Replace(step.command), "sudo ")
		switch {
		case os.Geteuid() != 0 && strings.Contains(step.command+step.output, "/hello"):
			t.Logf("left out, because it needs root: %s", step.command)
		case strings.Contains(step.command, "http.server"):
			shell.start(t, strings.TrimSuffix(step.command, " &"), "msg=registered")
		case strings.HasSuffix(step.command, " &"):
			shell.start(t, strings.TrimSuffix(step.command, " &"), strings.TrimSpace(step.output))
		case step.command == "kill $(jobs -p)":
			for _, job := range shell.jobs {
				must.OK(t, job.Process.Signal(syscall.SIGTERM))
			}
			for _, job := range shell.jobs {
				_ = job.Wait() // the client ends by the signal
			}
		case strings.HasPrefix(step.command, "export "):
			shell.exports += step.command + "\n"
		case readOnly.MatchString(step.command):
			await.Until(t, time.Minute, "the output that the tutorial shows", func() error { return shell.run(t.Context(), step) })
		default:
			if err := shell.run(t.Context(), step); err != nil {
				t.Fatal(err)
			}
		}
	}
}
