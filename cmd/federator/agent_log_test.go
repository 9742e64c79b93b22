package main

import (
	"bufio"
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// When journald restarts, the pipe behind a service's stderr loses its reader. The agent must not die of SIGPIPE at its next log
// line, because systemd would not restart it.
func TestAgentSurvivesClosedLogPipe(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	args := initArgs(dir, filepath.Join(t.TempDir(), "key"), "--peer-address", unusedAddress(t), "--gossip-address", unusedAddress(t))
	if _, errOut, code := runCLI(t, noStdin, args...); code != exitOK {
		t.Fatal(errOut)
	}
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	log, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	// With asProgram as its first argument, the test binary runs as federator.
	agent := exec.CommandContext(ctx, program, asProgram, "agent", "--data-dir", dir, "--http", "off")
	agent.Stderr = writer
	err = agent.Start()
	_ = writer.Close()
	if err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(log)
	// Read until the agent has started, and then take the reader of its log away.
	for lines.Scan() && !strings.Contains(lines.Text(), "replica starts") {
	}
	_ = log.Close()
	if err := agent.Process.Signal(syscall.SIGTERM); err != nil { // the agent logs its shutdown
		t.Error(err)
	}
	if err := agent.Wait(); err != nil {
		t.Errorf("expected a clean exit after SIGTERM, found %v", err)
	}
}

// unusedAddress returns a local address on which nothing listens.
func unusedAddress(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}
