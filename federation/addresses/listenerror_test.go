package addresses

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"syscall"
	"testing"

	"github.com/federator/federator/internal/host/interfaces"
)

// When a server cannot listen, the message must name the address, the cause, and the flag that selects another address.
func TestObstacleExplainsListenErrors(t *testing.T) {
	findHolder := func(netip.AddrPort) (interfaces.Holder, bool) {
		return interfaces.Holder{Address: netip.MustParseAddr("127.0.0.53"), User: "systemd-resolve"}, true
	}
	for err, want := range map[error][]string{
		syscall.EADDRINUSE:       {"taken by a process of user systemd-resolve, at 127.0.0.53", "stop that server", "--dns"},
		syscall.EACCES:           {"may not open port 53", "CAP_NET_BIND_SERVICE", "--dns"},
		syscall.EADDRNOTAVAIL:    {"does not have that address", "--dns"},
		errors.New("no sockets"): {"no sockets", "--dns"},
	} {
		got := Obstacle("DNS", "10.0.0.5:53", "give it another with --dns", fmt.Errorf("listen: %w", err), findHolder)
		for _, w := range append(want, "DNS to listen at 10.0.0.5:53: ") {
			if !strings.Contains(got, w) {
				t.Errorf("%v: expected %q, found %q", err, w, got)
			}
		}
	}
}
