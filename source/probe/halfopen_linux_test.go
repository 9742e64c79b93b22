package probe

import (
	"errors"
	"net"
	"net/netip"
	"os/exec"
	"runtime"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/federator/federator/catalog"
	"github.com/federator/federator/test/support/must"
)

// A database counts each connection that it accepts and that sends nothing, and blocks the address after 100.
func TestTCPCheckNeverReachesTheProgram(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must.OK(t, err)
	defer listener.Close()
	target := Target{Address: listener.Addr().String(), Check: catalog.Check{Kind: catalog.CheckTCP, Timeout: time.Minute}}
	const checks = 100
	for range checks {
		must.OK(t, NewChecker().Once(t.Context(), target))
	}
	client, err := net.Dial("tcp", target.Address)
	must.OK(t, err)
	defer client.Close()
	seen := 0
	for ; ; seen++ {
		conn, err := listener.Accept()
		must.OK(t, err)
		_ = conn.Close()
		if conn.RemoteAddr().String() == client.LocalAddr().String() {
			break
		}
	}
	// The kernel completes the handshake after all if this process is paused for 200 ms in the middle of a check.
	if seen > checks/10 {
		t.Errorf("the program accepted the connections of %d of %d checks", seen, checks)
	}
	must.OK(t, listener.Close())
	if NewChecker().Once(t.Context(), target) == nil {
		t.Error("the check of a closed port passed")
	}
}

func TestDefaultCheckTellsAFirewallFromAClosedPort(t *testing.T) {
	runtime.LockOSThread() // the thread gets a network namespace of its own, and ends with the test
	if _, err := exec.LookPath("nft"); err != nil || unix.Unshare(unix.CLONE_NEWNET) != nil {
		t.Skip("this requires root and nft")
	}
	must.OK(t, exec.Command("ip", "link", "set", "lo", "up").Run())
	must.OK(t, exec.Command("nft", "table inet t { chain c { type filter hook input priority 0; tcp dport 81 reject; }; }").Run())
	for port, wantRejected := range map[uint16]bool{80: false, 81: true} {
		set := &catalog.EndpointSet{Ports: []catalog.Port{{Protocol: catalog.TCP, Number: port}}}
		err := NewChecker().Once(t.Context(), DefaultTarget(set, &catalog.Endpoint{Address: netip.MustParseAddr("127.0.0.1")}))
		if !errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, ErrRejected) != wantRejected {
			t.Errorf("port %d: got %v, want a refusal, by a firewall: %v", port, err, wantRejected)
		}
	}
}
