//go:build e2e

package e2e

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/test/support/await"
	"github.com/federator/federator/test/support/fleet"
)

// serviceManager is the socket at which systemd listens to the services it started.
type serviceManager struct {
	conn     *net.UnixConn
	messages []string
}

// newServiceManager has the agents that are started from now on tell it how far they are.
func newServiceManager(t *testing.T) *serviceManager {
	t.Helper()
	dir, err := os.MkdirTemp("", "fed-") // not t.TempDir: the path may have some 100 bytes
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	path := filepath.Join(dir, "notify")
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	t.Setenv("NOTIFY_SOCKET", path)
	return &serviceManager{conn: conn}
}

// hears waits until an agent says something that begins so.
func (m *serviceManager) hears(f *fleet.Fleet, beginning string) {
	f.Helper()
	b := make([]byte, 4096)
	_ = m.conn.SetReadDeadline(time.Now().Add(60 * time.Second))
	for {
		n, err := m.conn.Read(b)
		if err != nil {
			f.Fatalf("expected an agent to say %s, found %v; it said %q", beginning, err, m.messages)
		}
		m.messages = append(m.messages, string(b[:n]))
		if strings.HasPrefix(string(b[:n]), beginning) {
			return
		}
	}
}

func TestSIGHUPHasAnAgentReadItsConfigurationAndServeOn(t *testing.T) {
	manager := newServiceManager(t)
	f := quickFleet(t)
	endpoints := f.Endpoints(1)
	f.Serve("west", fleet.ServicesFile(checkout, endpoints...))
	f.Config = f.Write("agent.yaml", "log: {level: info}\n")
	west := f.Init("west")
	manager.hears(f, "READY=1")
	pid := west.PID()
	hangup := func(messages ...string) {
		t.Helper()
		before := len(west.Log(0))
		if err := syscall.Kill(pid, syscall.SIGHUP); err != nil {
			t.Fatal(err)
		}
		manager.hears(f, "RELOADING=1\nMONOTONIC_USEC=")
		manager.hears(f, "READY=1")
		await.Until(f, 10*time.Second, "the log to say what was read", func() error {
			log := west.Log(0)[before:]
			for _, s := range messages {
				if !strings.Contains(log, s) {
					return fmt.Errorf("expected %q, found %q", s, log)
				}
			}
			return nil
		})
	}
	f.Write("agent.yaml", "log: {level: debug}\ndns: {ttl: 7s, resolvers: [127.9.0.0/28]}\n")
	hangup("SIGHUP: read again", `changed="[dns.resolvers log.level]"`, "needsRestart=[dns.ttl]")
	f.Write("agent.yaml", "log: {level: loud}\n")
	hangup("the new configuration is invalid", "log.level: expected debug, info, warn or error")
	f.Write("agent.yaml", "log: {level: warn}\ndns: {ttl: 7s}\n")
	hangup(`changed="[dns.resolvers log.level]"`, "needsRestart=[dns.ttl]") // still

	f.AnswersAll(10*time.Second, []*fleet.Replica{west}, checkout, "west", endpoints...)
	if !west.Running() || west.PID() != pid {
		t.Error("the agent does not run on")
	}
	west.Stop()
	manager.hears(f, "STOPPING=1")
	if strings.Contains(west.Log(0), "replica stops") {
		t.Error("it went on to log at level info")
	}
}
