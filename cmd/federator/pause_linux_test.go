package main

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/sys/unix"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/suite"
)

// The agent sends keepalive pings, and is then paused for longer than their timeout. The acknowledgements arrive during the
// pause, so the agent must keep the connections. When it resumes, each connection's expired timer races with its reader; many
// connections make a lost race likely. The Unix socket has the same gRPC server as the peer port.
func TestPausedAgentKeepsConnectionsWhosePingsWereAcknowledged(t *testing.T) {
	suite.Full.Require(t)
	t.Parallel()
	const connections, pause = 20, 11 * time.Second
	agent, socket := startAgentProcess(t)
	var clients []*http2.Framer
	for range connections {
		clients = append(clients, dialHTTP2(t, socket))
	}
	var pings [][8]byte
	for _, client := range clients {
		ping, err := nextPing(client)
		if err != nil {
			t.Fatal("waiting for a keepalive ping:", err)
		}
		pings = append(pings, ping)
	}

	if err := agent.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	if err := unix.Waitid(unix.P_PID, agent.Process.Pid, new(unix.Siginfo), unix.WSTOPPED, nil); err != nil {
		t.Fatal(err)
	}
	for i, client := range clients {
		const ack = true
		if err := client.WritePing(ack, pings[i]); err != nil {
			t.Fatal(err)
		}
	}
	time.Sleep(pause)
	if err := agent.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}

	// The agent pings again only on a connection that it has kept.
	var lost []error
	for i, client := range clients {
		if _, err := nextPing(client); err != nil {
			lost = append(lost, fmt.Errorf("connection %d: %w", i, err))
		}
	}
	if len(lost) > 0 {
		t.Errorf("the agent closed %d of %d connections:\n%v", len(lost), connections, errors.Join(lost...))
	}
}

// startAgentProcess runs the only replica of a new federation, and returns its process and its socket.
func startAgentProcess(t *testing.T) (agent *exec.Cmd, socket string) {
	short, err := os.MkdirTemp("", "agent") // the path of t.TempDir is too long for a Unix socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(short) })
	dir := filepath.Join(t.TempDir(), "data")
	args := initArgs(dir, filepath.Join(t.TempDir(), "key"), "--peer-address", unusedAddress(t), "--gossip-address", unusedAddress(t))
	if _, errOut, code := runCLI(t, noStdin, args...); code != exitOK {
		t.Fatal(errOut)
	}
	socket = filepath.Join(short, "s")
	agent = exec.CommandContext(t.Context(), "/proc/self/exe", asProgram, "agent", "--data-dir", dir, "--socket", socket, "--http", "off")
	if err := agent.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = agent.Wait() })
	await.Until(t, time.Minute, "the agent to answer", func() error {
		if _, errOut, code := runCLI(t, noStdin, "members", "--socket", socket); code != exitOK {
			return errors.New(errOut)
		}
		return nil
	})
	return agent, socket
}

// dialHTTP2 opens a connection that acknowledges nothing by itself.
func dialHTTP2(t *testing.T, socket string) *http2.Framer {
	conn, err := net.Dial("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	if err := conn.SetDeadline(time.Now().Add(2 * time.Minute)); err != nil {
		t.Fatal(err)
	}
	if _, err := io.WriteString(conn, http2.ClientPreface); err != nil {
		t.Fatal(err)
	}
	framer := http2.NewFramer(conn, conn)
	if err := framer.WriteSettings(); err != nil {
		t.Fatal(err)
	}
	return framer
}

// nextPing reads frames up to the next ping, and returns its data.
func nextPing(client *http2.Framer) ([8]byte, error) {
	for {
		frame, err := client.ReadFrame()
		if err != nil {
			return [8]byte{}, err
		}
		if ping, ok := frame.(*http2.PingFrame); ok {
			return ping.Data, nil
		}
	}
}
