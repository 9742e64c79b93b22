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

// When journald restarts, nobody reads the log of a service any more. systemd does not start
// one again that has ended by SIGPIPE.
func TestAnAgentOutlivesTheReaderOfItsLog(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	if _, errOut, code := runCLI(t, "", initArgs(dir, filepath.Join(t.TempDir(), "key"), "--peer-address", vacant(t), "--gossip-address", vacant(t))...); code != exitOK {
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
	agent := exec.CommandContext(ctx, program, asProgram, "agent", "--data-dir", dir, "--http", "off")
	agent.Stderr = writer
	err = agent.Start()
	_ = writer.Close()
	if err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(log)
	for lines.Scan() && !strings.Contains(lines.Text(), "replica starts") {
	}
	_ = log.Close()
	if err := agent.Process.Signal(syscall.SIGTERM); err != nil { // it says that it stops
		t.Error(err)
	}
	if err := agent.Wait(); err != nil {
		t.Errorf("expected the agent to end as it was told to, found %v", err)
	}
}

// vacant is an address of this machine at which nobody listens.
func vacant(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}
