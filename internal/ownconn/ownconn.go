// Package ownconn marks the connections of federator's own health checks and test requests, so that a machine does not report
// them as the calls of a client.
//
// An address cannot tell them apart, because a client may run on the same machine as a replica or a server. The mark is an unusual
// maximum segment size, which the handshake carries to the server's kernel. If a proxy removes it, the connection counts as a call.
package ownconn

import (
	"context"
	"syscall"
)

const (
	// segmentSize is below that of any path on which IPv6 works, so that no router lowers it.
	segmentSize = 1199
	// timestampSize is what TCP timestamps take from each segment.
	timestampSize = 12
)

// Mark is a [net.Dialer.ControlContext].
func Mark(_ context.Context, _, _ string, socket syscall.RawConn) error {
	return socket.Control(func(fd uintptr) {
		_ = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG, segmentSize) // a check must work without it
	})
}

// IsMarked takes the size of the segments that a server sends on a connection.
func IsMarked(size uint32) bool { return size == segmentSize || size == segmentSize-timestampSize }
