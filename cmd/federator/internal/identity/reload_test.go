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

	"github.com/federator/federator/test/support/must"
)

// Only the first line of a PID file counts. 0 and -1 would signal groups of processes, 1 is init, and 4294967295 would wrap to -1.
func TestProcessIDAcceptsOnlyAnotherProcess(t *testing.T) {
	const want = 5000000 // above the largest PID of Linux, so never the PID of this test
	for _, text := range []string{"5000000", "\ufeff 5000000 \r\n", "5000000\n/var/lib/postgresql\n5432\n"} {
		if got, err := processID(text); got != want || err != nil {
			t.Errorf("%q: expected %d, found %d, %v", text, want, got, err)
		}
	}
	for _, text := range []string{"", "0", "1", "-1", "4294967295", "nginx", fmt.Sprint(os.Getpid())} {
		if got, err := processID(text); got != 0 || err == nil {
			t.Errorf("%q: expected an error, found %d, %v", text, got, err)
		}
	}
}

func TestHangUpSignalsTheProcessInThePIDFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pid")
	if err := hangUp(path); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("expected an error about the missing file, found %v", err)
	}
	// Under nohup, SIGHUP is ignored, and the child would inherit that. With a handler here, the child gets the default action.
	_, stop := signal.NotifyContext(t.Context(), syscall.SIGHUP)
	defer stop()
	server := exec.CommandContext(t.Context(), "sleep", "60")
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	must.OK(t, os.WriteFile(path, fmt.Appendln(nil, server.Process.Pid), 0o600))
	must.OK(t, hangUp(path))
	if err := server.Wait(); fmt.Sprint(err) != "signal: hangup" {
		t.Errorf("expected a hangup, found %v", err)
	}
}

func TestReloadCommandFailureIsReported(t *testing.T) {
	var output strings.Builder
	err := runReloadCommand(t.Context(), "echo no such unit >&2; exit 3", &output)
	if !strings.Contains(fmt.Sprint(err), "exit status 3") || output.String() != "no such unit\n" {
		t.Errorf("expected the exit status and the output, found %v and %q", err, &output)
	}
}

// The command starts a child, and is then canceled. The child's output and the command's error go to the same pipe. A child that
// outlived the command would keep the pipe open, and print "survived".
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
	_, _ = r.Read(make([]byte, 1)) // the empty line shows that the child has started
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
	if err := runReloadCommand(t.Context(), "(read line <"+fifo+"; echo $line) &", w); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(fifo, []byte("alive\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	var output string
	_, err := fmt.Fscanln(r, &output)
	if output != "alive" {
		t.Errorf("expected \"alive\", found %q, %v", output, err)
	}
}
