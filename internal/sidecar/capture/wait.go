package capture

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/federator/federator/internal/wait"
)

// beacon is a loopback address that the table redirects to 127.0.0.1. That is how a process without privileges
// sees the table, and no packet leaves the namespace.
var beacon = netip.AddrFrom4([4]byte{127, 47, 44, 3})

// Wait returns once the caller's network namespace is captured, or when ctx ends. It needs no privileges.
func Wait(ctx context.Context) error {
	listener, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return fmt.Errorf("listening on loopback to detect traffic capture: %w", err)
	}
	defer listener.Close()
	target := netip.AddrPortFrom(beacon, listener.Addr().(*net.TCPAddr).AddrPort().Port())
	dialer := net.Dialer{Timeout: time.Second}
	for {
		if conn, err := dialer.DialContext(ctx, "tcp4", target.String()); err == nil {
			return conn.Close()
		}
		if !wait.For(ctx, 100*time.Millisecond) {
			return fmt.Errorf("traffic capture is not in place: %w", context.Cause(ctx))
		}
	}
}
