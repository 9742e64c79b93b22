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
	listener, err := listenForBeacons()
	if err != nil {
		return err
	}
	defer listener.Close()
	for !isRedirected(ctx, beacon, listener) {
		if !wait.For(ctx, 100*time.Millisecond) {
			return fmt.Errorf("traffic capture is not in place: %w", context.Cause(ctx))
		}
	}
	return nil
}

func listenForBeacons() (net.Listener, error) {
	listener, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("listening on loopback to detect traffic capture: %w", err)
	}
	return listener, nil
}

// isRedirected reports whether a connection to a beacon reaches the listener.
func isRedirected(ctx context.Context, address netip.Addr, listener net.Listener) bool {
	target := netip.AddrPortFrom(address, listener.Addr().(*net.TCPAddr).AddrPort().Port())
	conn, err := (&net.Dialer{Timeout: time.Second}).DialContext(ctx, "tcp4", target.String())
	return err == nil && conn.Close() == nil
}
