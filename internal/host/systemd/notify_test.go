package systemd

import (
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// listen opens a socket as a service manager has it, and returns what reads from it.
func listen(t *testing.T) (m *Manager, next func() string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "notify")
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return Of(func(name string) string { return map[string]string{"NOTIFY_SOCKET": path}[name] }), func() string {
		b := make([]byte, 4096)
		_ = conn.SetReadDeadline(time.Now().Add(time.Second)) // sending has ended before
		n, _ := conn.Read(b)
		return string(b[:n])
	}
}

func TestTheServiceManagerHearsHowFarTheServiceIs(t *testing.T) {
	m, next := listen(t)
	expect := func(what string, err error, want string) {
		t.Helper()
		if got := next(); err != nil || got != want {
			t.Errorf("%s: expected %q, found %q, %v", what, want, got, err)
		}
	}
	reads := 0
	if err := m.Reload(func() { reads++ }); err != nil || reads != 1 {
		t.Errorf("a reload during the start: found %d reads, %v", reads, err)
	}
	// Had the reload said anything, it would come first.
	expect("waiting", m.Waiting([]string{"its region\nREADY=1", "DNS"}), "STATUS=waiting for its region READY=1; DNS")
	expect("ready", m.Waiting(nil), "READY=1\nSTATUS=ready")
	err := m.Reload(func() {
		if got := next(); !strings.HasPrefix(got, "RELOADING=1\nMONOTONIC_USEC=") || strings.HasSuffix(got, "=0") {
			t.Errorf("before the configuration is read: found %q", got)
		}
	})
	expect("after a reload", err, "READY=1")
	expect("stopping", m.Stopping(), "STOPPING=1\nSTATUS=stopping")
	if err := m.Waiting([]string{strings.Repeat("ä", 5000)}); err != nil || len(next()) > maxStatus+20 {
		t.Errorf("a long status: expected a short one, found %v", err)
	}
}

func TestWithoutAServiceManagerNothingIsSaid(t *testing.T) {
	m := Of(func(string) string { return "" })
	if err := m.Waiting(nil); err != nil {
		t.Error(err)
	}
	if err := m.Stopping(); err != nil {
		t.Error(err)
	}
}
