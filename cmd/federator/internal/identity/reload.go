package identity

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/federator/federator/internal/textfile"
)

const (
	shellPath       = "/bin/sh"
	reloadTimeout   = time.Minute
	maxPIDFileBytes = 64
)

// runReloadCommand runs the shell command of --reload after a new certificate. A timeout kills it with its children.
func runReloadCommand(ctx context.Context, line string, output io.Writer) error {
	ctx, cancel := context.WithTimeoutCause(ctx, reloadTimeout, fmt.Errorf("expected it to finish within %s", reloadTimeout))
	defer cancel()
	cmd := exec.CommandContext(ctx, shellPath, "-c", line)
	file, flush, err := asFile(output)
	if err != nil {
		return fmt.Errorf("command %q: %w", line, err)
	}
	defer flush()
	cmd.Stdout, cmd.Stderr = file, file
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("command %q: %w", line, cmp.Or(context.Cause(ctx), err))
	}
	return nil
}

// asFile returns output if it is a file, and otherwise a pipe that is copied to output. A daemon that the reload command starts
// inherits the pipe, and would die of SIGPIPE without a reader. So copying continues until every process has closed the pipe.
// flush closes this process's end, and waits at most a second for the copying to finish.
func asFile(output io.Writer) (file *os.File, flush func(), err error) {
	if file, ok := output.(*os.File); ok {
		return file, func() {}, nil
	}
	r, w, err := os.Pipe()
	if err != nil {
		return nil, nil, err
	}
	copied := make(chan struct{})
	go func() {
		defer close(copied)
		defer r.Close()
		_, _ = io.Copy(output, r)
	}()
	return w, func() {
		_ = w.Close()
		select {
		case <-copied:
		case <-time.After(time.Second):
		}
	}, nil
}

// hangUp sends SIGHUP to the process whose id is the first line of a file. A missing file is an
// error: a server that does not run yet cannot be told from a wrong path.
func hangUp(path string) error {
	f, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // without O_NONBLOCK, opening a named pipe would block
	if err != nil {
		return fmt.Errorf("%w; this is harmless if the server has not started yet; otherwise check where the server writes its process id", err)
	}
	defer f.Close()
	start := make([]byte, maxPIDFileBytes)
	n, err := f.ReadAt(start, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("%w; expected a file with a process id", err)
	}
	pid, err := processID(string(start[:n]))
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	if err := syscall.Kill(pid, syscall.SIGHUP); err != nil {
		return fmt.Errorf("signal process %d of %s: %w; check that the server is running, that this process is root or the same user, and that a pod sets shareProcessNamespace", pid, path, err)
	}
	return nil
}

// processID parses a PID file. It rejects IDs that would signal the wrong process: 0 and below are
// process groups, and 1 is init, or this program in a container with its own PID namespace.
func processID(text string) (int, error) {
	line, _, _ := strings.Cut(string(textfile.Decode([]byte(text))), "\n")
	pid, err := strconv.ParseInt(strings.TrimSpace(line), 10, 32)
	if err != nil {
		return 0, fmt.Errorf("expected a process id in the first line, found %.12q", line)
	}
	if pid <= 1 || int(pid) == os.Getpid() {
		return 0, fmt.Errorf("expected the id of a process other than init and this one, found %d; in a pod, set shareProcessNamespace", pid)
	}
	return int(pid), nil
}
