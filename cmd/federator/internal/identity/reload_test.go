package identity

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// An expected 0 means an error. 5000000 is above the largest PID of Linux, so it is never that of this test.
func TestProcessIDAcceptsOnlyAnotherProcess(t *testing.T) {
	for text, want := range map[string]int{
		"5000000": 5000000, "\ufeff 5000000 \r\n": 5000000, "5000000\n/var/lib/postgresql\n5432\n": 5000000,
		"": 0, "0": 0, "1": 0, "-1": 0, "4294967295": 0, "nginx": 0, fmt.Sprint(os.Getpid()): 0,
	} {
		if got, err := processID(text); got != want || (err == nil) != (want > 0) {
			t.Errorf("%q: expected %d, found %d, %v", text, want, got, err)
		}
	}
}

func TestHangUpSignalsTheProcessInThePIDFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pid")
	if err := hangUp(path); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("expected an error about the missing file, found %v", err)
	}
	// Under nohup a child would inherit that the signal is ignored.
	_, stop := signal.NotifyContext(t.Context(), syscall.SIGHUP)
	defer stop()
	server := exec.CommandContext(t.Context(), "sleep", "60")
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.WriteFile(path, fmt.Appendln(nil, server.Process.Pid), 0o600), hangUp(path)); err != nil {
		t.Fatal(err)
	}
	if err := server.Wait(); fmt.Sprint(err) != "signal: hangup" {
		t.Errorf("expected a hangup, found %v", err)
	}
}

func TestReloadCommandFailureIsReported(t *testing.T) {
	var output strings.Builder
	if err := runReloadCommand(t.Context(), "echo no such unit >&2; exit 3", &output); !strings.Contains(fmt.Sprint(err), "exit status 3") ||
		output.String() != "no such unit\n" {
		t.Errorf("expected the exit status and the output, found %v and %q", err, &output)
	}
}

func TestReloadCommandIsKilledWithItsChildren(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		defer w.Close()
		fmt.Fprint(w, errors.Unwrap(runReloadCommand(ctx, "(echo; sleep 60; echo survived) & wait", w)))
	}()
	_, _ = r.Read(make([]byte, 1)) // the child runs
	cancel()
	if rest, err := io.ReadAll(r); string(rest) != context.Canceled.Error() {
		t.Errorf("expected only the cancellation error, and no output of the child, found %q, %v", rest, err)
	}
}

// The command leaves a background process, which waits at a named pipe until the command has returned. What it prints after that must
// still arrive.
func TestReloadCommandKeepsOutputOpenForItsDaemon(t *testing.T) {
	fifo := filepath.Join(t.TempDir(), "fifo")
	if err := syscall.Mkfifo(fifo, 0o600); err != nil {
		t.Fatal(err)
	}
	r, w := io.Pipe()
	if err := errors.Join(runReloadCommand(t.Context(), "(read line <"+fifo+"; echo $line) &", w), os.WriteFile(fifo, []byte("alive\n"), 0o600)); err != nil {
		t.Fatal(err)
	}
	var output string
	_, err := fmt.Fscanln(r, &output)
	if output != "alive" {
		t.Errorf("expected \"alive\", found %q, %v", output, err)
	}
}
