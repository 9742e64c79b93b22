//go:build e2e

package world_test

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/federator/federator/test/internal/world"
)

// launchServer starts a process that listens on port 80, and returns an open connection to it.
func launchServer(w *world.World, client, server *world.Machine) (*world.Process, net.Conn) {
	w.Helper()
	p := server.Launch("server", server.Command(world.Self(echoRole)...))
	var conn net.Conn
	p.Await("a connection", func() (err error) {
		conn, err = client.DialContext(w.Context(), "tcp", server.Address()+":80")
		return err
	})
	w.Cleanup(func() { _ = conn.Close() })
	fmt.Fprint(conn, "x")
	w.Must(read(conn, w.Patience))
	return p, conn
}

var echoRole = world.Role{Name: "echo", Run: func([]string) error {
	l, err := net.Listen("tcp", ":80")
	if err == nil {
		accept(l, func(conn io.ReadWriter) { _, _ = io.Copy(conn, conn) })
	}
	return err
}}

func read(conn net.Conn, limit time.Duration) error {
	_ = conn.SetReadDeadline(time.Now().Add(limit))
	_, err := conn.Read(make([]byte, 1))
	return err
}

func TestAMachineLosesItsPowerInSilence(t *testing.T) {
	t.Parallel()
	w := world.New(t, "west")
	client := w.Machine("west", "client")
	server := w.Machine("west", "server")

	killed, conn := launchServer(w, client, server)
	killed.Kill()
	if err := read(conn, w.Patience); !errors.Is(err, io.EOF) {
		t.Fatalf("expected a killed server to close its connection, found %v", err)
	}

	p, conn := launchServer(w, client, server)
	orphan := startOrphan(w, server)
	server.PowerOff()
	p.AwaitExit("signal: killed")
	if runs(orphan) || server.Exec("true").Code == 0 {
		t.Errorf("a process runs or starts without power")
	}
	if err := server.Connect(client.Address()+":80", time.Second); err == nil || errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("a packet has left the machine: %v", err)
	}

	// No FIN comes late either. Only the next packet finds that the connection is gone.
	server.PowerOn()
	if err := read(conn, 2*time.Second); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("expected silence, found %v", err)
	}
	fmt.Fprint(conn, "x")
	if err := read(conn, w.Patience); !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("expected a reset from the booted machine, found %v", err)
	}
	p.Restart()
	p.Await("the server to return", func() error { return client.Connect(server.Address()+":80", time.Second) })
}

func TestAMachineGetsAnotherAddress(t *testing.T) {
	t.Parallel()
	w := world.New(t, "west", "east")
	near := w.Machine("west", "near")
	far := w.Machine("east", "far")
	server := w.Machine("west", "server")
	heir := w.Machine("west", "heir")
	_, conn := launchServer(w, near, server)

	old := server.ChangeAddress()
	for _, client := range []*world.Machine{near, far} {
		w.Must(client.Connect(server.Address()+":80", w.Patience))
		if client.Connect(old.String()+":80", 500*time.Millisecond) == nil {
			t.Errorf("%v still reaches the old address", client)
		}
	}
	fmt.Fprint(conn, "x")
	if err := read(conn, 500*time.Millisecond); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("expected the old connection to hang, found %v", err)
	}

	if heir.Host().TakeAddress(server.IP()) == nil {
		t.Error("two machines have one address")
	}
	heir.TakeAddress(old)
	heir.ServeText(80, "heir")
	for _, client := range []*world.Machine{near, far} {
		w.Must(world.Expect(client.Get("http://"+old.String()), "heir"))
	}
}

func TestAWorldLeavesNoProcessAndNoSidecarBehind(t *testing.T) {
	var orphan string
	var leftovers []string
	t.Run("world", func(t *testing.T) {
		w := world.Start(t, world.Region{Name: "west"})
		m := w.NewMachine("west")
		orphan = startOrphan(w, m)
		m.AsCaller("shop/frontend").Program("--mesh").Kill()
		slot := fmt.Sprint(m.Host().NamespaceID(), "-0")
		found := m.Exec("find", "/run/federator-mesh", "/sys/fs/cgroup", "-name", slot, "-o", "-name", "federator-mesh-"+slot)
		leftovers = strings.Fields(found.Out)
		if len(leftovers) != 2 {
			t.Fatalf("expected the directory and the cgroup of the killed sidecar, found %v", leftovers)
		}
	})
	if runs(orphan) {
		t.Error("a process has outlived the world")
	}
	for _, path := range leftovers {
		if _, err := os.Stat(path); err == nil {
			t.Errorf("%s is left", path)
		}
	}
}
